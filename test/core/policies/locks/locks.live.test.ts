// Locks on RabbitMQ and Redis: a killed, paused or partitioned process loses its locks, and is notified before they are
// granted to others.
import { eventually } from '../../../support/eventually.js';
import { TcpProxy } from '../../../support/tcp-proxy.js';
import { step, type World, world } from '../../../support/world.js';
import { FencedStore } from './fenced-store.js';

jest.setTimeout(120_000);

let w: World;
let store: FencedStore;
const open = async (leaseMs: number): Promise<void> => {
  [w, store] = await Promise.all([world({ settings: { MUSTER_LEASE_MS: leaseMs } }), FencedStore.open()]);
  await w.manager();
};
afterEach(() => Promise.all([w.close(), store.close()]));

it('releases the lock of a killed process long before its lease expires', async () => {
  await open(600_000);
  const ann = await w.spawnAgent('ann');
  const task = await w.client.submit('work', step({ holds: { lock: 'env:production' } }));
  const held = await w.until('lock.acquired', { lock: 'env:production' });
  expect(held).toMatchObject({ task: String(task), holder: expect.stringMatching(/^ann-/) });
  const next = w.client.locks.acquire('env:production');
  await eventually(
    () => w.client.locks.get('env:production'),
    (lock) => lock?.waiting === 1,
  );
  const other = await w.client.submit('work', step({ holds: { lock: 'env:production' } }));
  await eventually(
    () => w.client.task(String(other)),
    (seen) => seen?.progress?.note === 'waits for lock env:production',
  );
  await ann.kill();
  const lock = await next;
  expect(lock.token).toBeGreaterThan(held.token);
  expect(await w.until('lock.freed')).toMatchObject({ lock: 'env:production', cause: 'agent_gone' });
  await lock.release();
  await Promise.all([task, other].map((one) => w.client.cancel(one)));
});

it('a paused holder loses its lock when its lease expires, and its later writes are fenced off', async () => {
  await open(6000);
  const ann = await w.spawnAgent('ann');
  // It is paused for longer than it waits between its two writes.
  const task = await w.client.submit('work', step({ holds: { lock: 'env:production', port: store.port }, ms: 5000 }));
  const { token } = await w.until('lock.acquired', { lock: 'env:production' });
  await eventually(
    () => store.writes.length,
    (count) => count === 1,
  );
  ann.signal('SIGSTOP');
  const lock = await w.client.locks.acquire('env:production');
  expect(store.write(lock.token).status).toBe(200);
  ann.signal('SIGCONT');
  const writes = await eventually(
    () => store.writes,
    ({ length }) => length >= 3,
  );
  expect(writes[2]).toEqual({ token, status: 409 });
  expect((await w.until('lock.lost')).lock).toBe('env:production');
  await w.client.cancel(task);
  await lock.release();
});

describe('a holder with network faults', () => {
  let proxy: TcpProxy;
  beforeEach(async () => {
    await open(3000);
    proxy = await TcpProxy.start(String(w.settings.REDIS_URL));
  });
  afterEach(() => proxy.stop());

  it('keeps its lock across a reconnect', async () => {
    const far = await w.connect('far', { REDIS_URL: proxy.url, MUSTER_LEASE_MS: 15_000 });
    const lock = await far.locks.acquire('env:production');
    proxy.cut();
    // Longer than managers need to detect a dead process.
    await expect(w.client.locks.acquire('env:production', { waitMs: 5000 })).rejects.toMatchObject({
      code: 'LOCK_HELD',
      message: expect.stringContaining('far holds it'),
    });
    expect(lock.signal.aborted).toBe(false);
    await lock.release();
    expect(await w.client.locks.get('env:production')).toBeUndefined();
  });

  it.each([
    ['its connections break and do not come back', () => [proxy.refuse(true), proxy.cut()]],
    ['nothing passes any more', () => [proxy.freeze()]],
  ])('learns that it lost its lock before another process gets it: %s', async (_, disturb) => {
    const far = await w.connect('far', { REDIS_URL: proxy.url });
    const lock = await far.locks.acquire('env:production');
    const order: string[] = [];
    lock.signal.addEventListener('abort', () => order.push(lock.signal.reason.code));
    disturb();
    await w.client.locks.acquire('env:production', () => order.push('next'));
    expect(order).toEqual(['LOCK_LOST', 'next']);
    proxy.refuse(false);
    proxy.thaw();
  });
});
