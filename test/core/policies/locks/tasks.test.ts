// Tasks that need locks acquire all of them before dispatch, and hold none while they wait.

import { keysFor } from '../../../../src/app/catalog.js';
import { storeReader } from '../../../../src/app/stores.js';
import { TASK } from '../../../../src/core/policies/keys.js';
import { freeLeftLocks } from '../../../../src/core/policies/locks/sweeper.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { VirtualWorld } from '../../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
  await w.manager();
});
afterEach(() => w.close());

const stateOf = async (task: { readonly id: string }) => (await w.client.task(task.id))?.status;
const limited = (task: { readonly id: string }) =>
  w.eventually(
    () => stateOf(task),
    (state) => state === 'limited',
  );

it('run serially with increasing tokens, and use no agent slot while waiting', async () => {
  const tokens: number[] = [];
  let inside = 0;
  const move = capability('move').handle(async (_, { token, client, id }) => {
    inside += 1;
    tokens.push(token);
    expect((await client.locks.get('db:orders'))!.holders).toMatchObject([{ agent: 'ann', token }]);
    for (const query of [{ agent: 'ann' }, { task: id }])
      expect((await client.locks.list(query)).map(({ lock }) => lock)).toContain('db:orders');
    expect(inside).toBe(1);
    inside -= 1;
  });
  const look = capability('look').handle(() => 'seen');
  await w.join('ann', [move, look], { concurrency: 2 });
  const held = await w.client.locks.acquire('db:orders');
  const moves = await Promise.all([1, 2, 3, 4].map((n) => w.client.submit('move', { n }, { locks: ['db:orders'] })));
  await Promise.all(moves.map(limited));
  // Their agent has both slots free.
  expect(await w.client.result(await w.client.submit('look'))).toBe('seen');
  await held.release();
  await Promise.all(moves.map((task) => w.client.result(task)));
  expect(tokens).toHaveLength(4);
  expect([held.token, ...tokens]).toEqual([held.token, ...tokens].sort((a, b) => a - b));
  expect(await w.client.locks.list()).toEqual([]);
});

it('do not block a free lock while waiting for another lock', async () => {
  await w.join(
    'ann',
    capability('move').handle(() => 'moved'),
  );
  const held = await w.client.locks.acquire('db:stock');
  const both = { locks: ['db:orders', 'db:stock'] };
  const waiting = await Promise.all(Array.from({ length: 260 }, () => w.client.submit('move', {}, both)));
  await Promise.all(waiting.map(limited));
  const one = await w.client.submit('move', {}, { locks: ['db:orders'] });
  expect(await w.client.result(one)).toBe('moved');
  await held.release();
  await Promise.all(waiting.map((task) => w.client.result(task)));
});

it('acquire all locks or none, and report what they wait for', async () => {
  await w.join(
    'ann',
    capability('move').handle(() => 'moved'),
  );
  const held = await w.client.locks.acquire('db:orders');
  const task = await w.client.submit('move', {}, { locks: ['db:stock', 'db:orders'] });
  await limited(task);
  // The task does not reserve the free lock.
  expect(await w.client.locks.acquire('db:stock', () => 'free')).toBe('free');
  const { sentence } = await explain(storeReader(w.client.instance), task.id);
  expect(sentence).toMatch(/^Waiting to acquire 'db:stock' and 'db:orders': client has held 'db:orders' for /);
  expect(await w.client.tasks({ states: ['limited'] })).toMatchObject([
    { id: task.id, locks: ['db:stock', 'db:orders'] },
  ]);
  expect((await audit(w.client.instance)).findings).toEqual([]);
  await held.release();
  expect(await w.client.result(task)).toBe('moved');
});

it('release their locks on retry and on cancellation', async () => {
  const wait = capability('wait').handle(
    (_, { signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
  );
  const fail = capability('fail').handle(() => {
    throw new Error('no');
  });
  await w.join('ann', [wait, fail]);
  const retry = { base_ms: 3_600_000, max_attempts: 2 };
  const failing = await w.client.submit('fail', {}, { locks: ['db:orders'], retry });
  await w.until('task.retrying', { task: failing.id });
  const waiting = await w.client.submit('wait', {}, { locks: ['db:orders'] });
  await w.until('task.started', { task: waiting.id });
  const next = w.client.locks.acquire('db:orders', () => 'next');
  await w.client.cancel(waiting);
  expect(await next).toBe('next');
  await w.client.cancel(failing);
});

it('are included in deadlock detection with the locks that their handlers request', async () => {
  const again = capability('again').handle((_, context) => context.lock('db:orders', () => undefined));
  await w.join('ann', again);
  const task = await w.client.submit('again', {}, { locks: ['db:orders'], retry: { never_retry: ['DEADLOCK'] } });
  await expect(w.client.result(task)).rejects.toMatchObject({
    message: expect.stringContaining('already holds it'),
  });
});

it('lose their attempt after a forced release, and run again', async () => {
  const hang = capability('hang').handle(
    (_, context) => context.attempt > 1 || new Promise((resolve) => context.signal.addEventListener('abort', resolve)),
  );
  await w.join('ann', hang);
  const task = await w.client.submit('hang', {}, { locks: ['db:orders'], retry: { base_ms: 10 } });
  await w.until('task.started', { task: task.id });
  expect(await w.client.locks.free({ agent: 'ann' }, { reason: 'it hangs' })).toEqual(['db:orders']);
  expect(await w.until('task.retrying', { task: task.id })).toMatchObject({
    error: expect.stringContaining('it hangs'),
  });
  expect(await w.client.result(task)).toBe(true);
});

it('leave no lock behind when ended by an earlier version that does not release it', async () => {
  const task = await w.client.submit('nobody', {}, { locks: ['db:orders'] });
  const next = w.client.locks.acquire('db:orders', () => 'next');
  await freeLeftLocks(w.client.instance);
  expect((await w.client.locks.get('db:orders'))!.holders).toMatchObject([{ task: task.id }]);
  await w.redis.hset(keysFor(w.prefix).task(task.id), TASK.state.stored, 'completed');
  await freeLeftLocks(w.client.instance);
  expect(await next).toBe('next');
});

it('are rejected with a duplicate lock or an invalid lock name', async () => {
  for (const options of [{ locks: ['db:orders', 'db:orders'] }, { locks: ['orders'] }])
    await expect(w.client.submit('move', {}, options)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it('reject an invalid extension, and keep the lock', async () => {
  const held = await w.client.locks.acquire('db:orders', { ttlMs: 60_000 });
  for (const ms of [Number.NaN, -5, Number.POSITIVE_INFINITY])
    await expect(held.extend(ms)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  expect(await w.client.locks.get('db:orders')).toMatchObject({ holders: [{ token: held.token }] });
  await held.release();
});
