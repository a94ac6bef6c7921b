// Retries whose message waits in the delay ladder, or has returned from it. Redis has a timer and a pick-list entry for each.
import type { SubmitOptions } from 'muster';
import { eventually } from '../../support/eventually.js';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import { DOWNTIME_MS, ENDS_IN_DOWNTIME_MS, type Scenario } from './scenario.js';

/** Jitter and the steps of the ladder lengthen this delay until it ends about 30 s after the upgrade. */
const ENDS_AFTER_UPGRADE_MS = 1_126_500;
const HOURS_MS = 3 * 3_600_000;

const failsOnce =
  (retryAfterMs: number, options: SubmitOptions = {}) =>
  async (s: BeforeUpgrade): Promise<void> => {
    const job = { ...s.job('retried'), before: 'fails', retryAfterMs };
    s.notes.id = (await s.client.submit('work', job, options)).id;
    await s.untilStatus('retrying');
  };

/** Waits for a task that follows the retry's message in its queue, so that an agent has read that message. */
async function untilNextCompleted(s: AfterUpgrade, exchange: 'task' | 'agent' = 'task'): Promise<void> {
  const id = `after-${s.id}`;
  const key = exchange === 'task' ? 'task.work.p2' : 'main';
  await s.publish(exchange, key, { id, capability: 'work', parameters: s.job('next') });
  await s.untilStatus('completed', id);
}

async function runsOnce(s: AfterUpgrade, exchange?: 'agent'): Promise<void> {
  expect(await s.result()).toBe('retried done');
  await untilNextCompleted(s, exchange);
  expect(s.effects).toEqual(['retried', 'next']);
  expect(await s.client.task(s.id)).toMatchObject({ status: 'completed', attempt: 2 });
}

export const retries: Scenario[] = [
  {
    name: 'a retry whose message has returned from the delay ladder',
    since: '0.7.0',
    arrange: failsOnce(ENDS_IN_DOWNTIME_MS),
    whileDown: (s) => s.expireInLadder(),
    check: (s) => runsOnce(s),
  },
  {
    name: 'an overdue retry in the delay ladder',
    since: '0.7.0',
    arrange: failsOnce(ENDS_IN_DOWNTIME_MS),
    check: (s) => runsOnce(s),
  },
  {
    name: 'an overdue retry of an addressed task in the delay ladder',
    since: '0.7.0',
    arrange: failsOnce(ENDS_IN_DOWNTIME_MS, { assignedTo: 'main' }),
    check: (s) => runsOnce(s, 'agent'),
  },
  {
    name: 'a retry in the delay ladder that is due after the upgrade',
    since: '0.7.0',
    isLast: true,
    arrange: failsOnce(ENDS_AFTER_UPGRADE_MS),
    async check(s) {
      await eventually(
        () => s.client.task(s.id),
        (task) => task?.status !== 'retrying',
        { withinMs: 90_000 },
      );
      await s.expireInLadder();
      await runsOnce(s);
      const { submitted_at, started_at } = (await s.client.task(s.id))!;
      expect(Date.parse(started_at!) - Date.parse(submitted_at)).toBeGreaterThanOrEqual(DOWNTIME_MS + 28_000);
    },
  },
  {
    name: 'a retry in the delay ladder that an operator starts early',
    since: '0.7.0',
    arrange: failsOnce(HOURS_MS, { labels: { retry: 'early' } }),
    async check(s) {
      expect([(await s.client.task(s.id))?.status, s.effects]).toEqual(['retrying', []]);
      await s.client.backlog.runNow({ labels: { retry: 'early' } });
      await s.result();
      await s.expireInLadder();
      await runsOnce(s);
    },
  },
  {
    name: 'a retry in the delay ladder that is cancelled after the upgrade',
    since: '0.7.0',
    arrange: failsOnce(HOURS_MS),
    async check(s) {
      await s.client.cancel(s.id);
      await s.expireInLadder();
      await untilNextCompleted(s);
      expect([(await s.client.task(s.id))?.status, s.effects]).toEqual(['cancelled', ['next']]);
    },
  },
];
