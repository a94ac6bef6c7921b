// Invariant: a full backlog refuses new roots, and nothing else. What a publisher has sent is never lost.
import type { Client } from '../../../../src/app/client/client.js';
import { storeReader } from '../../../../src/app/stores.js';
import { sleep } from '../../../../src/base/time/clock.js';
import { agent, capability } from '../../../../src/index.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';

export interface Stage {
  readonly operator: Client;
  readonly app: Client;
  /** For the agent 'ann', which offers 'parent' and 'job'. */
  readonly worker: Client;
  run(story: Promise<void>): Promise<void>;
  close(): Promise<unknown>;
}

const ACME = { tenant: 'acme' };
const LATER = { ...ACME, delayMs: 3_600_000 };

async function check({ operator, app, worker }: Stage, name: string): Promise<void> {
  const { tasks, clock } = operator.instance.ports;
  const ran: unknown[] = [];
  const job = capability('job', { retry: { base_ms: 100 } }).handle((input, { attempt }) => {
    if (attempt === 1) throw new Error('the first attempt fails');
    ran.push((input as { by: string }).by);
  });
  const parent = capability('parent').handle((_, context) => context.subtask('child', 'job', { by: 'child' }));
  const ann = await agent('ann', [job, parent]).start(worker);
  const asking = await app.submit('parent', {}, { ...ACME, requiresApproval: true });
  const keyed = await app.submit('job', {}, { ...LATER, idempotencyKey: 'first' });
  const unique = await app.submit('job', {}, { ...ACME, requiresApproval: true, unique: { key: 'one' } });

  // Tasks from before the cap count, and concurrent submissions cannot exceed it.
  await tasks.setCap(name, 5);
  const tried = await Promise.allSettled(Array.from({ length: 10 }, () => app.submit('job', {}, LATER)));
  expect(tried.filter(({ status }) => status === 'fulfilled')).toHaveLength(name === 'tenant:acme' ? 2 : 3);
  expect(await tasks.capStates()).toEqual([{ name, max: 5, waiting: 5 }]);
  await tasks.setCap(name, 2);

  const refusal = { code: 'BACKLOG_FULL', retryable: true, details: { cap: name, max: 2 } };
  await expect(app.submit('job', {}, ACME)).rejects.toMatchObject(refusal);
  const run = {
    tasks: [
      { key: 'a', capability: 'parent' },
      { key: 'b', capability: 'job', ...ACME },
    ],
  };
  await expect(app.run(run)).rejects.toMatchObject(refusal);
  await expect(app.run({ ...run, id: 'costly', budget: { usd: 1 } })).rejects.toMatchObject(refusal);
  expect(await operator.instance.ports.budgets.find('costly')).toBeUndefined();
  await operator.schedules.add({ name: 'daily', every_ms: 86_400_000, task: { capability: 'job', ...ACME } });
  await expect(operator.schedules.run('daily')).rejects.toMatchObject(refusal);
  const { needs } = overviewOf(await new FleetReader().read(storeReader(operator.instance)));
  expect(needs).toContainEqual(
    expect.objectContaining({ kind: 'backlog_full', count: 5, command: `muster queue cap ${name} 10` }),
  );

  expect((await app.submit('job', {}, { ...LATER, idempotencyKey: 'first' })).id).toBe(keyed.id);
  expect((await app.submit('job', {}, { ...ACME, unique: { key: 'one' } })).id).toBe(unique.id);
  await app.submit('parent', {}, { ...LATER, tenant: 'other' });
  const publish = (id: string, more = {}) =>
    app.instance.ports.bus.publish({
      exchange: `${app.instance.config.MUSTER_PREFIX}.task`,
      routingKey: 'task.job.p2',
      messageId: id,
      body: Buffer.from(JSON.stringify({ capability: 'job', parameters: { by: id }, ...ACME, ...more })),
    });
  const hasRun = async (by: string): Promise<void> => {
    while (!ran.includes(by)) await sleep(clock, 20);
  };
  await publish('published');
  await publish('ordered', { order_key: 'key' });
  await hasRun('ordered');
  await operator.approve(asking);
  await app.result(asking);
  expect([ran, await app.task('published')]).toEqual([['ordered', 'child'], undefined]);

  await tasks.setCap(name, undefined);
  await hasRun('published');
  await ann.stop();
}

export function capsSuite(open: () => Promise<Stage>): void {
  it.each(['capability:job', 'tenant:acme'])(
    'a cap on %s refuses only new roots',
    async (name) => {
      const stage = await open();
      try {
        await stage.run(check(stage, name));
      } finally {
        await stage.close();
      }
    },
    90_000,
  );
}
