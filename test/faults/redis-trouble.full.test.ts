// A Redis that is reachable but faulty (full, paused, without its scripts, or demoted to a replica), and a fleet
// without a manager. It uses a private Redis, since the shared one must not be disturbed.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { environmentOf, json } from '../interfaces/cli/terminal.js';
import { expectAllDoneOnce } from '../support/at-rest.js';
import { eventually } from '../support/eventually.js';
import { countingWork } from '../support/load.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(240_000);

/**
 * The lease of agents in tests whose Redis fault outlasts it. A busy machine may stall a process for several seconds.
 */
const LEASE_MS = 6000;

let services: Services;
let w: World;
beforeAll(async () => {
  services = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-redis-')), rabbitmq: false });
}, 120_000);
afterAll(async () => services.stop());
beforeEach(async () => {
  w = await world({ redisUrl: services.redisUrl });
});
afterEach(() => w.close(), 60_000);

const submitSome = async (count: number) =>
  (await Promise.all(Array.from({ length: count }, () => w.client.submit('work')))).map(({ id }) => id);

it('that is full rejects submissions promptly with a reason, stores none of them, and loses no data', async () => {
  const { offer, executions } = countingWork(300);
  await w.manager();
  await w.join('hand', offer, { concurrency: 4 });
  const tasks = await submitSome(8);
  await w.until('task.started');
  await w.redis.config('SET', 'maxmemory', '1');
  const began = performance.now();
  const key = `${w.prefix}-full`;
  const refused = w.client.submit('work', {}, { idempotencyKey: key });
  await expect(refused).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retryable: true });
  await expect(refused).rejects.toThrow(/OOM/);
  expect(performance.now() - began).toBeLessThan(60_000);
  expect((await w.client.tasks({ limit: 100 })).map(({ id }) => id).sort()).toEqual([...tasks].sort());
  await w.redis.config('SET', 'maxmemory', '0');
  const accepted = await w.client.submit('work', {}, { idempotencyKey: key });
  await expectAllDoneOnce(w, [...tasks, accepted.id]);
  expect(executions.size).toBe(9);
});

it('that is full for longer than a lease lets running tasks finish on their agents', async () => {
  const short = await world({ redisUrl: services.redisUrl, settings: { MUSTER_LEASE_MS: LEASE_MS } });
  try {
    const { offer, executions } = countingWork(LEASE_MS * 1.5);
    await short.manager();
    await short.join('hand', offer, { concurrency: 1 });
    const { id } = await short.client.submit('work');
    await short.until('task.started');
    await short.redis.config('SET', 'maxmemory', '1');
    await short.until('task.completed', { task: id }, 60_000);
    await short.redis.config('SET', 'maxmemory', '0');
    expect(short.seen('agent.left')).toEqual([]);
    expect([...executions.values()]).toEqual([1]);
  } finally {
    await short.redis.config('SET', 'maxmemory', '0');
    await short.close();
  }
});

it('that rejects writes for longer than a lease stays readable, and running tasks stay on their agents', async () => {
  const short = await world({ redisUrl: services.redisUrl, settings: { MUSTER_LEASE_MS: LEASE_MS } });
  try {
    const { offer, executions } = countingWork(LEASE_MS * 1.5);
    await short.manager();
    await short.join('hand', offer, { concurrency: 1 });
    const { id } = await short.client.submit('work');
    await short.until('task.started');
    await short.redis.config('SET', 'min-replicas-to-write', '1');
    const { letters, breakers, audits } = short.client.instance.ports;
    expect(await short.client.agents({ capabilities: ['work'] })).toHaveLength(1);
    expect(await short.client.tasks()).toMatchObject([{ id, status: 'running' }]);
    expect([await letters.find('none'), await breakers.list()]).toEqual([undefined, []]);
    expect(await audits.readTasks([{ task: id }])).toHaveLength(1);
    const outcome = short.client.outcome(id);
    await expect(short.client.submit('work')).rejects.toThrow(
      /Redis is not accepting writes: .*min-replicas-to-write.*Nothing was changed/,
    );
    const { document } = await json(['doctor'], environmentOf(short));
    expect(document.findings).toContainEqual(
      expect.objectContaining({ check: 'store changes', level: 'warning', next: expect.stringContaining('-u') }),
    );
    // The handler is done.
    await short.until('loop.failed', { loop: 'settle' }, 60_000);
    await short.redis.config('SET', 'min-replicas-to-write', '0');
    expect(await outcome).toMatchObject({ status: 'completed', attempt: 1 });
    expect([short.seen('agent.left'), short.seen('task.rescued')]).toEqual([[], []]);
    expect([...executions.values()]).toEqual([1]);
  } finally {
    await short.redis.config('SET', 'min-replicas-to-write', '0');
    await short.close();
  }
});

it('that is unresponsive for three seconds causes no agent to be declared dead and no task to run twice', async () => {
  const { offer, executions } = countingWork(50);
  await w.manager();
  await w.join('one', offer, { concurrency: 2, fetchMode: 'push' });
  await w.join('two', offer, { concurrency: 2, fetchMode: 'pull' });
  const tasks = await submitSome(40);
  await w.until('task.completed');
  await w.redis.client('PAUSE', 3000, 'ALL');
  await expectAllDoneOnce(w, tasks);
  expect(w.seen('agent.stale')).toEqual([]);
  expect([...executions.values()].filter((n) => n !== 1)).toEqual([]);
});

it('that repeatedly loses its scripts under load has them reloaded transparently', async () => {
  const { offer, executions } = countingWork(5);
  await w.manager();
  await w.join('hand', offer, { concurrency: 4 });
  const tasks: string[] = [];
  for (let i = 0; i < 10; i++) {
    tasks.push(...(await submitSome(4)));
    await w.redis.script('FLUSH');
  }
  await expectAllDoneOnce(w, tasks);
  expect([...executions.values()].filter((n) => n !== 1)).toEqual([]);
});

it('that is demoted to a replica rejects writes, and work resumes when it is promoted again', async () => {
  const { offer } = countingWork(100);
  await w.manager();
  await w.join('hand', offer, { concurrency: 2 });
  const tasks = await submitSome(8);
  await w.until('task.started');
  await w.redis.replicaof('127.0.0.1', '1');
  const refused = w.client.submit('work');
  await expect(refused).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retryable: true });
  await expect(refused).rejects.toThrow(/READONLY/);
  await w.redis.replicaof('NO', 'ONE');
  await expectAllDoneOnce(w, tasks);
});

it('without a manager, agents keep running ready tasks, and a new manager handles the rest', async () => {
  const { offer } = countingWork(5);
  // A task that is already assigned to an agent is not ready; see assigned-lost.full.test.ts.
  await w.join('hand', offer, { concurrency: 4 }, { MUSTER_ASSIGN: 'off' });
  const tasks = await submitSome(10);
  await Promise.all(tasks.map((task) => w.client.outcome(task)));
  const hurried = await w.connect('hurried');
  hurried.instance.dispatcher.dispatch = () => {};
  const stranded = await hurried.submit('work');
  const { counts } = { counts: () => w.client.instance.ports.tasks.counts() };
  await eventually(counts, ({ ready }) => ready.reduce((sum, n) => sum + n, 0) === 1, { withinMs: 60_000 });
  await w.manager();
  await expectAllDoneOnce(w, [...tasks, stranded.id]);
});
