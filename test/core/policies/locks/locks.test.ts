// client.locks and context.lock, in memory.
import { z } from 'zod';
import type { MemoryPorts } from '../../../../src/app/memory-stores.js';
import { agent, type Client, capability, connect, type HeldLock } from '../../../../src/index.js';
import { eventually } from '../../../support/eventually.js';

/** A promise, and the function that fulfils it. */
function gate(): { readonly passed: Promise<void>; readonly open: () => void } {
  let open = (): void => undefined;
  const passed = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { passed, open };
}

let client: Client;
let count = 0;
beforeEach(async () => {
  count += 1;
  const settings = { MUSTER_PREFIX: `locks-${count}`, MUSTER_LOG_LEVEL: 'silent' };
  client = await connect({ memory: true, settings });
});
afterEach(() => client.close());

const waiting = (lock: string, many: number) =>
  eventually(
    () => client.locks.get(lock),
    (seen) => seen?.waiting === many,
  );

describe('client.locks', () => {
  it('runs functions serially with increasing tokens, and returns their results', async () => {
    const tokens: number[] = [];
    let inside = 0;
    const work = async ({ token }: HeldLock): Promise<number> => {
      inside += 1;
      expect(inside).toBe(1);
      await client.locks.get('env:production');
      inside -= 1;
      return tokens.push(token);
    };
    const all = Array.from({ length: 10 }, () => client.locks.acquire('env:production', work));
    expect((await Promise.all(all)).sort((a, b) => a - b)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    expect(await client.locks.get('env:production')).toBeUndefined();
  });

  it('releases the lock if the function throws', async () => {
    const failing = client.locks.acquire('env:production', () => {
      throw new Error('no');
    });
    await expect(failing).rejects.toThrow('no');
    expect(await client.locks.list()).toEqual([]);
  });

  it('rejects a nested request for the same lock, and queues concurrent requests', async () => {
    await client.locks.acquire('a:1', async () => {
      await expect(client.locks.acquire('a:1', () => undefined)).rejects.toMatchObject({
        code: 'DEADLOCK',
        message: expect.stringContaining('client already holds it'),
      });
      const beside = ['x', 'y'].map((name) => client.locks.acquire('a:2', () => name));
      expect(await Promise.all(beside)).toEqual(['x', 'y']);
    });
  });

  it('rejects one of two deadlocked callers, and the other continues', async () => {
    const both = gate();
    let inside = 0;
    const nested = (first: string, second: string) =>
      client.locks.acquire(first, async () => {
        inside += 1;
        if (inside === 2) both.open();
        await both.passed;
        return client.locks.acquire(second, () => second);
      });
    const ends = await Promise.allSettled([nested('a:1', 'a:2'), nested('a:2', 'a:1')]);
    expect(ends.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    const refused = ends.find((end) => end.status === 'rejected')!;
    expect(refused.reason).toMatchObject({ code: 'DEADLOCK', retryable: true });
  });

  it("serializes a server's requests with acquire() and release()", async () => {
    const held = [await client.locks.acquire('account:1'), await client.locks.acquire('account:2')];
    const waiting = ['account:1', 'account:2'].map((name) => client.locks.acquire(name));
    for (const lock of held) await lock.release();
    for (const [i, lock] of (await Promise.all(waiting)).entries()) {
      expect(lock.token).toBeGreaterThan(held[i]!.token);
      await lock.release();
    }
  });

  it('detects a deadlock between two programs that use acquire() and release()', async () => {
    const other = await connect({ memory: true, settings: client.instance.config });
    const cross = async ({ locks }: typeof client, held: { release(): Promise<void> }, wanted: string) =>
      locks.acquire(wanted, () => undefined).finally(() => held.release());
    const [a, b] = [await client.locks.acquire('a:1'), await other.locks.acquire('a:2')];
    const ends = await Promise.allSettled([cross(client, a, 'a:2'), cross(other, b, 'a:1')]);
    expect(ends.filter(({ status }) => status === 'rejected')).toMatchObject([{ reason: { code: 'DEADLOCK' } }]);
    await other.close();
  });

  it('waits up to its timeout', async () => {
    const lock = await client.locks.acquire('env:production');
    const other = await connect({ memory: true, settings: client.instance.config });
    for (const [waitMs, words] of [
      [0, 'did not wait'],
      [30, 'timed out after 30 ms'],
    ] as const) {
      await expect(other.locks.acquire('env:production', { waitMs })).rejects.toMatchObject({
        code: 'LOCK_HELD',
        message: expect.stringContaining(words),
      });
    }
    const signal = AbortSignal.timeout(20);
    await expect(other.locks.acquire('env:production', { signal })).rejects.toMatchObject({ name: 'TimeoutError' });
    expect((await client.locks.get('env:production'))!.waiting).toBe(0);
    await lock.release();
    await lock.release();
    const later = await other.locks.acquire('env:production', { waitMs: 0 });
    await expect(lock.extend(10)).rejects.toMatchObject({ code: 'LOCK_LOST' });
    expect(later.token).toBeGreaterThan(lock.token);
    // Closing releases all held locks.
    await other.close();
    expect(await client.locks.list()).toEqual([]);
  });

  it('extends a lock that the store has lost, and explains why no lock is being granted', async () => {
    const { world } = client.instance.ports as MemoryPorts;
    const goBack = world.server.save();
    const lock = await client.locks.acquire('env:production', { ttlMs: 5000 });
    goBack();
    await lock.extend(10_000);
    expect((await client.locks.get('env:production'))!.holders).toMatchObject([{ token: lock.token }]);
    await expect(client.locks.acquire('env:other', { waitMs: 0 })).rejects.toMatchObject({
      code: 'LOCK_HELD',
      message: expect.stringMatching(/Redis may have lost its holder, and grants no locks for another \d+ s/),
    });
    await lock.release();
  });

  it('aborts the signal of an expired lock before it is granted to another caller', async () => {
    const lock = await client.locks.acquire('env:production', { ttlMs: 50 });
    const order: string[] = [];
    lock.signal.addEventListener('abort', () => order.push(lock.signal.reason.code));
    const other = await connect({ memory: true, settings: client.instance.config });
    await other.locks.acquire('env:production', () => order.push('next'));
    expect(order).toEqual(['LOCK_LOST', 'next']);
    await other.close();
  });

  it('rejects if the lock was lost while the function ran', async () => {
    const work = async ({ signal, extend }: HeldLock): Promise<string> => {
      await extend(40);
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      return 'done all the same';
    };
    const lost = client.locks.acquire('env:production', work, { ttlMs: 1000 });
    await expect(lost).rejects.toMatchObject({ code: 'LOCK_LOST' });
  });

  it('a forced release gives the holder the reason, and is journaled', async () => {
    const other = await connect({ memory: true, settings: client.instance.config });
    const lock = await other.locks.acquire('env:production');
    const next = client.locks.acquire('env:production', () => 'next');
    await waiting('env:production', 1);
    expect(await client.locks.free('env:production', { reason: 'its host is gone' })).toEqual(['env:production']);
    expect(lock.signal.reason.message).toContain('its host is gone');
    expect(await next).toBe('next');
    const [entry] = await client.instance.ports.journal.read({ limit: 1 });
    expect(entry).toMatchObject({ action: 'lock.free', object: 'env:production', reason: 'its host is gone' });
    await expect(client.locks.free('env:production', { reason: 'x' })).rejects.toMatchObject({
      code: 'LOCK_NOT_FOUND',
    });
    await other.close();
  });

  it.each([
    ['production', {}, "'env:production'"],
    ['Env:production', {}, "'env:production'"],
    ['env:', {}, "'env:production'"],
    ['env:a\nb', {}, "'env:production'"],
    [`env:${'x'.repeat(201)}`, {}, '1 to 200 characters'],
    [7, {}, "'env:production'"],
    ['env:production', { mode: 'read' }, 'use exclusive or shared'],
    ['env:production', { waitMs: -1 }, 'waitMs'],
    ['env:production', { ttlMs: 0 }, 'ttlMs'],
    ['env:production', { waitMS: 5 }, 'waitMs'],
  ])('rejects %j with %j', async (lock, options, words) => {
    await expect(client.locks.acquire(lock as string, options as never)).rejects.toMatchObject({
      code: 'INVALID_INPUT',
      message: expect.stringContaining(words),
    });
  });
});

describe('context.lock', () => {
  it('holds a lock for a task, until its attempt ends', async () => {
    const deploy = capability('deploy').handle((_, context) =>
      context.lock('env:production', async ({ token }) => {
        const [lock] = await context.client.locks.list({ task: context.id });
        expect(lock).toMatchObject({ lock: 'env:production', holders: [{ agent: 'ann', token }] });
        // The handler does not release it.
        await context.client.locks.acquire('db:orders');
        return lock!.holders[0]!.task;
      }),
    );
    const ann = await agent('ann', deploy).start(client);
    const task = await client.submit('deploy');
    expect(await client.result(task)).toBe(String(task));
    await eventually(
      () => client.locks.list(),
      ({ length }) => length === 0,
    );
    await ann.stop();
  });

  it('defers the victim of a deadlock, and both tasks complete without a failed attempt', async () => {
    const both = gate();
    let inside = 0;
    const accounts = z.object({ from: z.string(), to: z.string() });
    const move = capability('move', { input: accounts }).handle(({ from, to }, context) =>
      context.lock(from, async () => {
        inside += 1;
        if (inside === 2) both.open();
        await both.passed;
        return context.lock(to, () => context.attempt);
      }),
    );
    const ann = await agent('ann', move).start(client);
    const moves = await Promise.all([
      client.submit('move', { from: 'account:1', to: 'account:2' }),
      client.submit('move', { from: 'account:2', to: 'account:1' }),
    ]);
    expect((await Promise.all(moves.map((task) => client.result(task)))).sort()).toEqual([1, 2]);
    const tasks = await Promise.all(moves.map((task) => client.task(String(task))));
    expect(tasks.map((task) => task!.failed_attempts)).toEqual([0, 0]);
    await ann.stop();
  });
});

it('does not retry forever a handler that requests a lock it already holds', async () => {
  const twice = capability('twice').handle((_, context) =>
    context.lock('env:production', () => context.lock('env:production', () => undefined)),
  );
  const ann = await agent('ann', twice).start(client);
  expect(await client.outcome(await client.submit('twice'), { timeoutMs: 10_000 })).toMatchObject({
    status: 'dead',
    reason: 'not_retryable',
    error: { code: 'DEADLOCK' },
  });
  await ann.stop();
});
