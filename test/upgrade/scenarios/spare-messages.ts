// Addressed tasks that their agent has started ahead of their message, which is still in its inbox.
import { capability } from 'muster';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

/** The task `waiting` asks for approval. `ran` gets the name of each task whose handler has run to its end. */
const join = (s: Stage, agent: string, ran: string[] = []) =>
  s.join(
    agent,
    capability('picked').handle(async (input, context) => {
      const { name } = input as { name: string };
      if (name === 'waiting') await context.approval('continue');
      ran.push(name);
    }),
    { concurrency: 1 },
  );

const publish = (s: Stage, agent: string, id: string) =>
  s.publish('agent', agent, { id, capability: 'picked', parameters: s.job(id) });

/** By scenario: stops its agent, and returns the withheld message to the inbox. */
const releases = new Map<string, () => Promise<void>>();

/** Withholds the message of the main task from its agent, and waits until the task has this status. */
async function startAhead(s: BeforeUpgrade, agent: string, status: 'completed' | 'suspended'): Promise<void> {
  await s.untilStatus('dispatched');
  const requeue = await s.withhold(`inbox.${agent}`);
  const running = await join(s, agent);
  await s.untilStatus(status);
  releases.set(s.scenario, async () => {
    await running.stop();
    await requeue();
  });
}

/** The agent runs until the manager is gone, because a manager removes the inbox of an agent that has left. */
const whileDown: NonNullable<Scenario['whileDown']> = (s) => releases.get(s.scenario)!();

/** Starts the agent, and waits for a task that follows the spare message. Resolves to what the agent runs. */
async function readInbox(s: AfterUpgrade, agent: string): Promise<string[]> {
  const ran: string[] = [];
  await join(s, agent, ran);
  await s.untilEmpty(`inbox.${agent}`);
  await publish(s, agent, `next-${agent}`);
  await s.untilStatus('completed', `next-${agent}`);
  return ran;
}

export const spareMessages: Scenario[] = [
  {
    name: 'the spare message of a completed task',
    since: '0.7.0',
    async arrange(s) {
      await (await join(s, 'finisher')).stop();
      s.notes.id = (await s.client.submit('picked', s.job('completed'), { assignedTo: 'finisher' })).id;
      await startAhead(s, 'finisher', 'completed');
    },
    whileDown,
    async check(s) {
      expect(await readInbox(s, 'finisher')).toEqual(['next-finisher']);
      expect(await s.client.task(s.id)).toMatchObject({ status: 'completed', attempt: 1 });
    },
  },
  {
    name: 'the spare message of a suspended task',
    since: '0.7.0',
    async arrange(s) {
      await (await join(s, 'waiter')).stop();
      s.notes.id = (await s.client.submit('picked', s.job('waiting'), { assignedTo: 'waiter' })).id;
      await startAhead(s, 'waiter', 'suspended');
    },
    whileDown,
    async check(s) {
      const ran = await readInbox(s, 'waiter');
      expect(await s.client.approve(s.id)).toBe(true);
      await s.result();
      expect(ran).toEqual(['next-waiter', 'waiting']);
    },
  },
  {
    name: 'the spare message of a published task that was purged',
    since: '0.7.0',
    isFirst: true,
    async arrange(s) {
      await (await join(s, 'purger')).stop();
      s.notes.id = 'purged';
      await publish(s, 'purger', s.id);
      await startAhead(s, 'purger', 'completed');
      await s.http.ask('POST /api/v1/purge', { body: { before: 'now' } });
    },
    whileDown,
    async check(s) {
      expect(await readInbox(s, 'purger')).toEqual(['next-purger']);
      expect((await s.client.tasks({ capability: 'picked' })).map(({ id }) => id)).not.toContain(s.id);
    },
  },
];
