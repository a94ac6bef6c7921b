// Runs that are part-way through.
import type { AfterUpgrade } from './after-upgrade.js';
import { ENDS_IN_DOWNTIME_MS, type Job, type Scenario } from './scenario.js';
import type { Stage } from './stage.js';

const ONCE = { max_attempts: 1 };

const work = (s: Stage, key: string, job: Partial<Job> = {}) => ({
  key,
  capability: 'work',
  parameters: { ...s.job(key), ...job },
});

/** The task that runs the handler of the scenario. */
const report = ({ scenario }: Stage) => ({ key: 'report', capability: 'handler', parameters: { scenario } });

const reportsDependencies: Scenario['handler'] = (context, { effect }) => {
  effect('report');
  return context.dependencies();
};

const submitFan = (s: Stage) =>
  s.client.run({
    idempotency_key: 'fan',
    tasks: [
      work(s, 'first'),
      { ...work(s, 'completed'), after: ['first'] },
      { ...work(s, 'killed', { before: 'hangs' }), after: ['first'] },
      { ...work(s, 'retried', { before: 'fails', retryAfterMs: ENDS_IN_DOWNTIME_MS }), after: ['first'] },
      { ...work(s, 'queued'), capability: 'queued', after: ['first'], priority: 'P1' },
      { ...report(s), after: ['completed', 'killed', 'retried', 'queued'] },
    ],
  });

async function statesOf(s: AfterUpgrade): Promise<Record<string, string>> {
  return Object.fromEntries((await s.client.tasks({ run: s.notes.run! })).map(({ key, status }) => [key, status]));
}

export const runs: Scenario[] = [
  {
    name: 'a run whose fan-in waits for a killed, a retrying and a queued task',
    since: '0.7.0',
    handler: reportsDependencies,
    async arrange(s) {
      const { id } = await submitFan(s);
      s.notes.run = id;
      await s.untilStatus('completed', `${id}.completed`);
      await s.untilEffect('killed');
      await s.untilStatus('retrying', `${id}.retried`);
      await s.untilStatus('dispatched', `${id}.queued`);
    },
    async check(s) {
      const run = s.notes.run!;
      expect(await s.result(`${run}.report`)).toEqual({
        completed: 'completed done',
        killed: 'killed done',
        retried: 'retried done',
        queued: 'queued done',
      });
      expect(await s.client.runOutcome(run)).toMatchObject({ status: 'completed' });
      expect((await submitFan(s)).id).toBe(run);
      expect(s.effects.toSorted()).toEqual(['killed', 'queued', 'report', 'retried']);
    },
  },
  {
    name: 'a run with a dead task, whose dependents have each failure rule',
    since: '0.7.0',
    handler: reportsDependencies,
    async arrange(s) {
      const { id } = await s.client.run({
        tasks: [
          { ...work(s, 'broken', { before: 'fails' }), retry: ONCE },
          { ...work(s, 'gated'), constraints: { requires_approval: true } },
          { ...work(s, 'failed'), after: ['broken'] },
          { ...work(s, 'skipped'), after: ['broken'], on_failure: 'skip' },
          { ...report(s), after: ['broken', 'gated'], on_failure: 'continue' },
        ],
      });
      s.notes.run = id;
      await s.untilDead(`${id}.broken`);
      await s.untilStatus('cancelled', `${id}.skipped`);
    },
    async check(s) {
      const run = s.notes.run!;
      expect(await s.client.approve(`${run}.gated`)).toBe(true);
      expect(await s.result(`${run}.report`)).toEqual({ gated: 'gated done' });
      expect(await s.client.runOutcome(run)).toMatchObject({ status: 'failed' });
      expect(await statesOf(s)).toEqual({
        broken: 'dead',
        gated: 'completed',
        failed: 'dead',
        skipped: 'cancelled',
        report: 'completed',
      });
      expect(s.effects).toEqual(['gated', 'report']);
    },
  },
  {
    name: 'a run that is cancelled after the upgrade',
    since: '0.7.0',
    async arrange(s) {
      const { id } = await s.client.run({
        tasks: [
          work(s, 'first'),
          { ...work(s, 'gated'), after: ['first'], constraints: { requires_approval: true } },
          { ...work(s, 'last'), after: ['gated'] },
        ],
      });
      s.notes.run = id;
      await s.untilStatus('completed', `${id}.first`);
    },
    async check(s) {
      await s.client.cancelRun(s.notes.run!);
      await s.client.runOutcome(s.notes.run!);
      expect(await statesOf(s)).toEqual({ first: 'completed', gated: 'cancelled', last: 'cancelled' });
      expect((await s.client.approvals()).map(({ task }) => task)).not.toContain(`${s.notes.run}.gated`);
      expect(s.effects).toEqual([]);
    },
  },
];
