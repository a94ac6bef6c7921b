// Redis restarts with an older state, as after a host crash or failover. Managers detect this, and the lost tasks still
// run.
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { keysFor } from '../../src/app/catalog.js';
import { capability } from '../../src/core/worker/capability.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';

const TASKS = 20;

let services: Services;
let directory: string;
let w: World;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'muster-rewound-'));
  services = await startServices({ directory, keepData: true, rabbitmq: false });
}, 120_000);
afterAll(async () => {
  await services.stop();
  rmSync(directory, { recursive: true, force: true });
}, 30_000);
beforeEach(async () => {
  w = await world({ redisUrl: services.redisUrl });
});
afterEach(() => w.close(), 60_000);

const counted = () => {
  const executions = new Map<string, number>();
  const work = capability('work').handle((_, context) => {
    executions.set(context.id, (executions.get(context.id) ?? 0) + 1);
    return 'done';
  });
  return { executions, work };
};

/** Accepted, confirmed by the broker, and recorded as confirmed. */
async function dispatched() {
  const tasks = await Promise.all(Array.from({ length: TASKS }, () => w.client.submit('work')));
  await eventually(
    () => w.client.tasks({ states: ['dispatched'], limit: 100 }),
    (found) => found.length === TASKS,
    { withinMs: 60_000 },
  );
  return tasks;
}

it('restoring an older copy of Redis is detected, and the lost tasks run', async () => {
  const manager = await w.manager();
  const { executions, work } = counted();
  // Its queue is declared; the tasks wait there.
  await (await w.join('early', work)).stop();
  const tasks = await dispatched();
  const data = join(directory, 'redis/appendonlydir');
  const copy = join(directory, 'copy');
  cpSync(data, copy, { recursive: true });
  await w.join('ann', work, { concurrency: 4 });
  await Promise.all(tasks.map((task) => w.client.result(task)));
  expect([...executions.values()]).toEqual(tasks.map(() => 1));
  // A manager heartbeat that the copy does not have.
  const pulse = keysFor(w.prefix).pulse(manager.instance.id);
  const before = Number(await w.redis.get(pulse));
  await eventually(
    async () => Number(await w.redis.get(pulse)),
    (now) => now > before + 1,
  );

  await services.redis!.kill();
  rmSync(data, { recursive: true });
  cpSync(copy, data, { recursive: true });
  await services.redis!.restart();
  const { epoch } = await w.until('store.rewound', { cause: 'rewound' }, 60_000);
  await w.until('store.reconciled', { epoch, dispatched: TASKS }, 60_000);
  // Their messages were consumed, and Redis had no record of their completion.
  const done = () => w.client.tasks({ states: ['completed'], limit: 100 });
  await eventually(done, (found) => found.length === TASKS, { withinMs: 60_000 });
  // The copy also lacks the agent's lease. Until the agent rejoins, a manager reclaims the tasks that it finds running
  // there.
  for (const { id } of tasks) {
    expect(executions.get(id)).toBeGreaterThanOrEqual(2);
    expect(executions.get(id)).toBeLessThanOrEqual(2 + w.seen('task.rescued', { task: id }).length);
  }
  // Its view of the queues may be some seconds old.
  await eventually(
    () => audit(w.client.instance),
    ({ findings, conserved }) => findings.length === 0 && conserved,
    { withinMs: 60_000, everyMs: 200 },
  );
}, 240_000);

it('a task that was stored again from its message still has its idempotency key', async () => {
  await w.manager();
  const { executions, work } = counted();
  await (await w.join('early', work)).stop();
  const submit = (card: string) => w.client.submit('work', { card }, { idempotencyKey: 'order-1' });
  const task = await submit('visa');
  await eventually(
    () => w.client.task(task),
    (found) => found?.status === 'dispatched',
  );
  await w.redis.flushall();
  await w.join('ann', work);
  await w.until('task.completed', { task: task.id });
  expect((await submit('visa')).id).toBe(task.id);
  await expect(submit('other')).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
  expect([...executions]).toEqual([[task.id, 1]]);
}, 240_000);

it('a restart without data loss loses no task, and one manager reports it', async () => {
  await Promise.all([w.manager(), w.manager()]);
  const { executions, work } = counted();
  await (await w.join('early', work)).stop();
  const tasks = await dispatched();
  await services.redis!.kill();
  await services.redis!.restart();
  await w.until('store.reconciled', { dispatched: TASKS }, 60_000);
  await w.join('ann', work, { concurrency: 4 });
  await Promise.all(tasks.map((task) => w.client.result(task)));
  // The duplicates were dropped when they were claimed.
  expect([...executions.values()]).toEqual(tasks.map(() => 1));
  expect(w.seen('store.rewound').map(({ cause }) => cause)).toEqual(['restarted']);
}, 240_000);

it('an agent that takes a task just after Redis was emptied keeps it', async () => {
  await w.close();
  w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_LEASE_MS: 24_000 } });
  const manager = await w.manager();
  await eventually(
    () => w.redis.get(keysFor(w.prefix).pulse(manager.instance.id)),
    (count) => Number(count) > 1,
  );
  const slow = capability('work').handle(() =>
    eventually(
      () => w.seen('agent.joined', { agent: 'ann' }).length,
      (joins) => joins > 1,
    ),
  );
  await w.join('ann', slow, { concurrency: 10 });
  await w.redis.flushall();
  await w.until('store.rewound', { cause: 'emptied' });
  const task = await w.client.submit('work');
  expect(await w.client.outcome(task)).toMatchObject({ status: 'completed', attempt: 1 });
}, 60_000);
