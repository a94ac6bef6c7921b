// An installation with three partitions, on one node of a real cluster. test/faults/redis-cluster.full.test.ts has them on several nodes.
// `MUSTER_TEST_PARTITIONS=3 npx jest test/core/worker` gives partitions to other tests.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { keysFor } from '../../../../src/app/catalog.js';
import { connect } from '../../../../src/app/client/connect.js';
import { isSpread, partitionOf } from '../../../../src/base/partitions.js';
import { isStoreFull } from '../../../../src/base/redis/memory.js';
import { partitionPrefix, taggedPrefix } from '../../../../src/base/redis/slot.js';
import { Blobs } from '../../../../src/core/data/blobs/blobs.js';
import { BlobIndex } from '../../../../src/core/data/blobs/redis-store.js';
import { CHECK_INTERVAL_MS } from '../../../../src/core/data/blobs/store.js';
import { sweepBlobs } from '../../../../src/core/data/blobs/sweeper.js';
import { closeBreaker, openBreaker } from '../../../../src/core/policies/breakers/manage.js';
import { EPOCH } from '../../../../src/core/queue/task/keys.js';
import { setPaused } from '../../../../src/core/tasks/views/queues.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { entriesWithCuts, outline } from '../../../core/data/output/reading.js';
import { theApproval } from '../../../core/policies/budgets/fleet.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { RedisCluster } from '../../../support/redis-cluster.js';
import { sharedRedisUrl } from '../../../support/shared-servers.js';
import { step, type World, world } from '../../../support/world.js';
import * as payments from '../../tenancy/tenants/payments.js';

let cluster: RedisCluster;
let w: World;
beforeAll(async () => {
  cluster = await RedisCluster.open();
}, 120_000);
afterAll(() => cluster?.stop());
beforeEach(async () => {
  w = await world({ redisUrl: cluster.url(), settings: { MUSTER_PARTITIONS: 3, MUSTER_SPREAD: '*' } });
  await w.manager();
});
afterEach(() => w.close());

/** Submits tasks until each partition has at least four. */
async function everywhere(name: string, input: unknown, options = {}): Promise<string[]> {
  const ids: string[] = [];
  const counts = [0, 0, 0];
  while (Math.min(...counts) < 4) {
    const { id } = await w.client.submit(name, input, options);
    ids.push(id);
    counts[partitionOf(id)]! += 1;
  }
  return ids;
}

it('gives new tasks to the current release after a partition has lost the order of the releases', async () => {
  const offer = (release: string) => capability('which').handle(() => release);
  for (const release of ['r1', 'r2']) await w.join(release, offer(release), { release });
  // As if the agents had joined an empty partition in the other order.
  const { releases } = keysFor(taggedPrefix(partitionPrefix(w.prefix, 1)));
  const { r1, r2 } = await w.redis.hgetall(releases);
  await w.redis.hset(releases, { r1: r2, r2: r1 });
  const first = await w.redis.hgetall(keysFor(w.keyPrefix).releases);
  await eventually(
    () => w.redis.hgetall(releases),
    (stored) => stored.r1 === first.r1 && stored.r2 === first.r2,
  );
  const results = await Promise.all((await everywhere('which', {})).map((id) => w.client.result(id)));
  expect(new Set(results)).toEqual(new Set(['r2']));
});

it('keeps the ends of tasks for a durable subscription in every partition', async () => {
  const heard: unknown[] = [];
  await w.client.subscribe('task.cancelled', ({ task }) => void heard.push(task), { durable: 'books' });
  const ids = await everywhere('nobody', {});
  // The store alone publishes nothing, like a process that crashes after the change.
  for (const id of ids) await w.client.instance.ports.tasks.cancel(id, { state: 'cancelled', reason: 'refused' });
  await eventually(
    () => heard.length,
    (count) => count === ids.length,
  );
  expect(heard.sort()).toEqual(ids.sort());
});

it('lists the tasks of all partitions in one order, page by page', async () => {
  const ids = await everywhere('nobody', {});
  const { tasks } = w.client.instance.ports;
  const read: string[] = [];
  for (let from: Parameters<typeof tasks.page>[1] | 'first' = 'first'; from !== undefined;) {
    const page = await tasks.page({ limit: 3 }, from === 'first' ? undefined : from);
    read.push(...page.tasks.map(({ id }) => id));
    from = page.next;
  }
  expect(read).toEqual([...ids].reverse());
  const runs = await tasks.runs({ limit: ids.length });
  expect(runs.runs.map(({ run }) => run.id)).toEqual([...ids].reverse());
  const one = ids.find((id) => partitionOf(id) === 2)!;
  expect((await json(['task', 'show', one], environmentOf(w))).document).toMatchObject({ id: one });
  expect((await muster(['status'], environmentOf(w))).out).toMatch(new RegExp(`${ids.length} tasks`));
});

it('withholds tasks in every partition during a pause and behind a breaker, also if an earlier version ends them', async () => {
  const { instance } = w.client;
  await w.join(
    'ann',
    ['paused', 'broken'].map((name) => capability(name).handle(() => name)),
  );
  await setPaused(instance, 'paused', true);
  await openBreaker(instance, 'capability:broken', { by: 'ann', reason: 'maintenance' });
  const [paused, broken] = [await everywhere('paused', {}), await everywhere('broken', {})];
  await instance.dispatcher.flushed();
  expect([...w.seen('task.dispatched'), ...w.seen('task.started')]).toEqual([]);
  await closeBreaker(instance, 'capability:broken', { by: 'ann', reason: 'done' });
  for (const id of broken) expect(await w.client.result(id)).toBe('broken');
  // An earlier version changes only partition 0.
  await w.redis.srem(keysFor(w.keyPrefix).paused, 'paused');
  await w.join(
    'ben',
    capability('paused').handle(() => 'paused'),
  );
  for (const id of paused) expect(await w.client.result(id)).toBe('paused');
});

it('refuses declared limits for spread tasks, which they could not restrain', async () => {
  const ran: string[] = [];
  const ask = capability('ask', { limits: ['api'] }).handle((_, { id }) => ran.push(id));
  await expect(w.join('ann', ask)).rejects.toThrow('MUSTER_SPREAD');
  await w.join('bob', ask, {}, { MUSTER_SPREAD: '' });
  const ids = await everywhere('ask', {});
  const ends = await Promise.all(ids.map((id) => w.client.result(id).catch((error: Error) => error.message)));
  expect(ran.sort()).toEqual(ids.filter((id) => partitionOf(id) === 0).sort());
  expect(ends.filter((end) => String(end).includes('MUSTER_SPREAD'))).toHaveLength(ids.length - ran.length);
});

it('keeps ordered and debounced tasks in partition 0, and refuses them below a spread task', async () => {
  const ran: unknown[] = [];
  const ordering = capability('ordering').handle((_, { subtask }) =>
    subtask('one', 'note', 0, { orderKey: 'chat {1}' }).catch((error) => error.code),
  );
  const ids: string[] = [];
  for (const n of [1, 2, 3]) ids.push((await w.client.submit('note', n, { orderKey: 'chat {1}' })).id);
  const debounced = { orderKey: 'chat {1}', unique: { key: 'k', debounceMs: 1 } };
  for (const n of [4, 5]) ids.push((await w.client.submit('note', n, debounced)).id);
  expect(ids.filter(isSpread)).toEqual([]);
  await w.join('ann', [capability('note').handle((n) => void ran.push(n)), ordering], { concurrency: 4 });
  await w.client.result(ids.at(-1)!);
  expect(ran).toEqual([1, 2, 3, 5]);
  expect(await w.client.result(await w.client.submit('ordering'))).toBe('INVALID_INPUT');
});

it('a handler submits into its own partition, and can wait for a task in another', async () => {
  const slow = capability('slow').handle(async () => {
    // This delay is under test: longer than a handler waits in memory.
    await new Promise((resolve) => setTimeout(resolve, 1500));
    return 'slow';
  });
  const asking = capability('asking').handle((_, { subtask }) => subtask('one', 'slow'));
  const other = capability('other').handle((task, { result }) => result(task as string));
  await w.join('ann', [slow, asking, other], { concurrency: 20 });
  const ids = await everywhere('asking', {});
  expect(await Promise.all(ids.map((id) => w.client.result(id)))).toEqual(ids.map(() => 'slow'));
  const subtasks = (await w.client.tasks({ limit: 500 })).filter((task) => task.capability === 'slow');
  expect(subtasks.map(({ id }) => partitionOf(id)).sort()).toEqual(ids.map(partitionOf).sort());

  const { id: late } = await w.client.submit('slow');
  const waiting = await everywhere('other', late);
  expect(await Promise.all(waiting.map((id) => w.client.result(id)))).toEqual(waiting.map(() => 'slow'));
}, 120_000);

it("a tenant's budget and limit cover all partitions", async () => {
  const { pay, payAll, tenant } = payments;
  const { client } = w;
  await client.tenants.create({ name: tenant, budget: { usd: 31 } });
  for (const id of ['ann', 'bob']) await w.join(id, pay, { concurrency: 20 });
  const paid = await payAll(w, 50);
  expect(paid).toHaveLength(30);
  expect(new Set(paid.map(partitionOf)).size).toBeGreaterThan(1);

  await client.tenants.set(tenant, { on_budget_spent: 'wait' });
  const waiting = await everywhere('pay', {}, { tenant });
  for (const task of waiting) await w.until('task.suspended', { task });
  await client.tenants.set(tenant, { budget: { usd: 1000 } });
  // Sooner than such a task checks for itself.
  for (const id of waiting) await client.result(id, { timeoutMs: 20_000 });

  await client.tenants.set(tenant, { concurrency: 2 });
  expect(new Set((await payAll(w, 10)).map(partitionOf))).toEqual(new Set([0]));
});

it('a budget stops and resumes tasks outside the partition of their root', async () => {
  const { client } = w;
  const pay = capability('pay').handle(async (_, context) => (await context.reserve({ usd: 1 })).settle());
  const plan = capability('plan').handle(async (_, context) => {
    if (partitionOf(context.id) === 0) return [];
    // A task with an idempotency key is in partition 0.
    const options = [{ idempotencyKey: 'a' }, { idempotencyKey: 'b' }, { idempotencyKey: 'c' }, {}, {}, {}];
    return Promise.all(options.map(async (each) => (await context.client.submit('pay', {}, each)).id));
  });
  await w.join('ann', [plan, pay], { concurrency: 6 });
  const submit = async () =>
    (await client.result(await client.submit('plan', {}, { budget: { usd: 1 }, onBudgetSpent: 'ask' }))) as string[];
  const ids = await eventually(submit, (some) => some.length > 0);
  expect(new Set(ids.map(partitionOf)).size).toBe(2);
  await eventually(
    () => Promise.all(ids.map((id) => client.task(id))),
    (tasks) => tasks.filter((task) => task?.status === 'suspended').length === 5,
  );
  await client.approve((await theApproval(client)).task, { data: { usd: 6 } });
  // Sooner than such a task checks for itself.
  for (const id of ids) await client.result(id, { timeoutMs: 20_000 });
  expect((await client.budgets.get(ids[0]!)).spent).toEqual({ usd: 6 });
});

it('runs that need limits, locks or unique keys are not spread, and spread runs cannot have them', async () => {
  const submit = (options = {}) => w.client.submit('nobody', {}, options);
  const needs = [{ limits: ['few'] }, { locks: ['env:main'] }, { unique: { key: 'a' } }, { idempotencyKey: 'a' }];
  for (const need of needs) expect(isSpread((await submit(need)).id)).toBe(false);
  const replacing = () => w.client.run({ unique: { key: 'a', replace: true }, tasks: [{ capability: 'nobody' }] });
  const [older, newer] = [await replacing(), await replacing()];
  expect(await w.client.runState(older)).toMatchObject({ status: 'failed', replaced_by: newer.id });
  const { id } = await w.client.run({ tasks: [{ key: 'first', capability: 'nobody' }] });
  expect(isSpread(id)).toBe(true);
  await expect(submit({ after: [`${id}.first`], locks: ['env:main'] })).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    message: expect.stringMatching(
      /it has 'locks', which has no effect because run .* remove that run's capability from MUSTER_SPREAD/,
    ),
  });
});

it("a user-chosen key creates one task, regardless of the handler's partition", async () => {
  const paid: string[] = [];
  const pay = capability('pay').handle((_, { id }) => void paid.push(id));
  const order = capability('order').handle(async (_, { client }) => {
    await client.submit('pay', {}, { idempotencyKey: 'invoice-17' });
  });
  await w.join('ann', [pay, order]);
  for (const id of await everywhere('order', {})) await w.client.result(id);
  const { id } = await w.client.submit('pay', {}, { idempotencyKey: 'invoice-17' });
  await w.client.result(id);
  expect(paid).toEqual([id]);
});

it("a handler's submissions count towards its root, even in another partition", async () => {
  const codes: unknown[] = [];
  const start = capability('start').handle(async (_, { client, id }) => {
    // Otherwise it would use up the keys before a root in another partition runs.
    if (partitionOf(id) === 0) return;
    // The second 'one' is the same task, and does not count.
    for (const idempotencyKey of ['one', 'one', 'two', 'three'])
      await client.submit('nobody', {}, { idempotencyKey }).catch(({ code }) => codes.push(code));
  });
  await w.join('ann', start, {}, { MUSTER_MAX_DESCENDANTS: 2 });
  let id = '';
  while (partitionOf(id) === 0) {
    ({ id } = await w.client.submit('start'));
    await w.client.result(id);
  }
  expect(codes).toEqual(['TOO_MANY_DESCENDANTS']);
});

it('a handler that waits for a task in another partition runs once', async () => {
  const later = capability('later').handle(() => 'done');
  let runs = 0;
  const waiter = capability('waiter').handle(async (_, context) => {
    if (partitionOf(context.id) === 0) return null;
    runs += 1;
    // An idempotency key places a task in the first partition. The delay outlasts one poll.
    const task = await w.client.submit('later', {}, { idempotencyKey: 'later', delayMs: 7000 });
    return context.result(task.id);
  });
  await w.join('ann', [later, waiter]);
  let result: unknown = null;
  while (result === null) result = await w.client.result(await w.client.submit('waiter'));
  expect([result, runs]).toEqual(['done', 1]);
});

it("another agent takes over a killed agent's tasks in every partition", async () => {
  const ann = await w.spawnAgent('ann', { options: { concurrency: 100 } });
  const ids = await everywhere('work', step({ untilStopped: true, say: 'done' }));
  for (const task of ids) await w.until('task.started', { task });
  await ann.kill();
  const again = await eventually(
    () => w.client.tasks({ limit: 500, states: ['ready', 'dispatched'] }),
    (tasks) => tasks.length === ids.length,
  );
  expect(again.map(({ id }) => id).sort()).toEqual([...ids].sort());
  expect(await audit(w.client.instance)).toMatchObject({ drift: 0 });
});

it('dead letters of all partitions are listed in one order, and replayed together', async () => {
  let isMended = false;
  // No breaker, because it would keep the last tasks from failing.
  const work = capability('work', { breaker: false }).handle(() => {
    if (!isMended) throw Object.assign(new Error('no'), { retryable: false });
    return 'repaired';
  });
  await w.join('ann', work);
  const ids = await everywhere('work', {});
  for (const id of ids) await w.until('letter.kept', { letter: `${id}:1` });
  const letters: string[] = [];
  for await (const page of w.client.instance.ports.letters.all()) letters.push(...page.map(({ died_at }) => died_at));
  expect(letters).toHaveLength(ids.length);
  expect(letters).toEqual([...letters].sort().reverse());
  isMended = true;
  const desk = await DeadLetters.of(w.client.instance, 'ann@desk');
  expect(await desk.replay({ filter: {} })).toMatchObject({ redriven: ids.length });
  expect(await Promise.all(ids.map((id) => w.client.result(id)))).toEqual(ids.map(() => 'repaired'));
});

it('streams the chunks and log lines of a tree that spans partitions', async () => {
  const top = capability('top').handle(async (_, { id, emit, once, client, log }) => {
    await once('first', () => emit('top'));
    log.info('top');
    // A run with an id of its own is in partition 0.
    await client.runOutcome(
      await client.run({ id: `of-${id.slice(0, 20)}`, tasks: [{ key: 'a', capability: 'leaf' }] }),
    );
    await emit('top again');
    return null;
  });
  const leaf = capability('leaf').handle((_, { emit, log }) => emit('leaf').then(() => log.info('leaf')));
  await w.join('ann', [top, leaf]);
  const id = (await everywhere('top', {})).find((each) => partitionOf(each) === 2);
  expect(outline(await entriesWithCuts(w.client, id, { tree: true }))).toEqual(['top', 'leaf', 'top again', 'END']);
  expect(outline(await entriesWithCuts(w.client, id))).toEqual(['top', 'top again', 'END']);
  const logs = async (...words: string[]): Promise<{ message: string; cursor: string }[]> => {
    const { out } = await muster(['task', 'logs', id!, '--tree', '--json', ...words], environmentOf(w));
    return JSON.parse(`[${out.trim().split('\n')}]`);
  };
  const lines = await logs('--follow');
  expect(lines.map(({ message }) => message).sort()).toEqual(['leaf', 'top']);
  expect(await logs('--after', lines[0]!.cursor)).toEqual([lines[1]]);
});

it('new partitions are used once all agents know them', async () => {
  const small = await world({ redisUrl: cluster.url() });
  try {
    const work = capability('work').handle(() => 'done');
    const old = await small.join('old', work);
    const all = { MUSTER_PARTITIONS: 2, MUSTER_SPREAD: '*' };
    const { partitions } = (await small.connect('client', all)).instance.ports;
    await partitions!.extend();
    expect([partitions!.count, partitions!.used]).toEqual([2, 1]);
    const doctor = await muster(['doctor'], { ...environmentOf(small), MUSTER_PARTITIONS: '2' });
    expect(doctor.out).toMatch(/'?old-\w+'? started without MUSTER_PARTITIONS=2/);
    await old.stop();
    await small.join('new', work, {}, all);
    await partitions!.extend();
    expect(partitions!.used).toBe(2);
    // A process that starts now needs no setting.
    expect((await small.connect('later')).instance.ports.partitions).toMatchObject({ count: 2, used: 2 });
  } finally {
    await small.close();
  }
});

it('an agent that does not know a partition leaves its tasks to others, and reports that', async () => {
  const small = await world({ redisUrl: cluster.url() });
  try {
    const ran: string[] = [];
    const work = capability('work').handle((_, { id, agent }) => void ran.push(`${id} ${agent}`));
    await small.join('old', work);
    const all = { MUSTER_PARTITIONS: 2, MUSTER_SPREAD: '*' };
    // The agent registers just after a manager's check.
    await small.redis.hset(`${small.keyPrefix}:epoch`, EPOCH.partitions.stored, 2);
    const client = await small.connect('client', all);
    let id = '';
    while (partitionOf(id) === 0) id = (await client.submit('work')).id;
    await small.until('loop.failed', ({ error }) =>
      error.includes(`Task '${id}' is in a partition that this process does not know`),
    );
    await small.join('new', work, {}, all);
    await client.result(id);
    expect(ran.filter((line) => line.startsWith(id))).toEqual([`${id} new`]);
  } finally {
    await small.close();
  }
});

it('are rejected if Redis is not a cluster', async () => {
  const settings = { ...w.settings, REDIS_URL: sharedRedisUrl() };
  await expect(connect({ settings })).rejects.toMatchObject({
    code: 'INVALID_CONFIG',
    message: expect.stringMatching(/MUSTER_PARTITIONS is 3, but Redis is not a cluster/),
  });
  const environment = { ...environmentOf(w), REDIS_URL: settings.REDIS_URL };
  expect((await muster(['doctor'], environment)).out).toMatch(/unset MUSTER_PARTITIONS/);
});

it('keeps the blobs of a tree whose only task is in another partition', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-blobs-'));
  try {
    const { ports, config, emitter } = w.client.instance;
    let now = Date.now();
    const blobIndex = new BlobIndex(w.redis, keysFor(w.keyPrefix), () => now);
    const blobs = new Blobs({ blobIndex }, { ...config, MUSTER_BLOBS: pathToFileURL(folder).href });
    const parent = `${'a'.repeat(20)}-_2`;
    const below = w.client.onBehalfOf({
      traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`,
      root: parent,
      parent,
      hops: 1,
    });
    expect(partitionOf((await below.submit('nobody', {}, { idempotencyKey: 'a' })).id)).toBe(0);
    const [kept, orphan] = [await blobs.put(parent, 'a'), await blobs.put(`${'b'.repeat(20)}-_1.step`, 'a')];
    for (let checks = 0; checks < 2; checks++) {
      now += CHECK_INTERVAL_MS;
      await sweepBlobs({ ports: { ...ports, blobIndex }, emitter, blobs });
    }
    expect(String(await blobs.read(kept))).toBe('a');
    await expect(blobs.read(orphan)).rejects.toMatchObject({ code: 'BLOB_MISSING' });
  } finally {
    rmSync(folder, { recursive: true });
  }
});

it('refuses the runs of a full node, and all runs if it holds the first partition', async () => {
  const [first, other] = [cluster.ports[0]!, cluster.ports[1]!];
  const limit = (port: number, bytes: number) => cluster.ask(port, (redis) => redis.config('SET', 'maxmemory', bytes));
  await cluster.move(partitionPrefix(w.prefix, 1), other);
  await eventually(() => everywhere('nobody', {}).catch(() => undefined), Boolean);
  /** The partitions that accept a run, and 'refused' if one does not. */
  const outcomes = async (): Promise<string[]> => {
    const client = await w.connect();
    const submit = () =>
      client.submit('nobody').then(
        ({ id }) => String(partitionOf(id)),
        (error) => (isStoreFull(error) ? 'refused' : String(error)),
      );
    return [...new Set(await Promise.all(Array.from({ length: 60 }, submit)))].sort();
  };
  try {
    await limit(other, 1);
    expect(await outcomes()).toEqual(['0', '2', 'refused']);
    expect((await muster(['status'], environmentOf(w))).out).toMatch(/partition 1 is out of memory/);
    await Promise.all([limit(other, 0), limit(first, 1)]);
    expect(await outcomes()).toEqual(['refused']);
  } finally {
    await Promise.all([limit(other, 0), limit(first, 0)]);
    await cluster.move(partitionPrefix(w.prefix, 1), first);
  }
});
