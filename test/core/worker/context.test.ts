// The handler context: extending the timeout, and running an effect once across attempts.

import { capability } from '../../../src/core/worker/capability.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeAll(async () => {
  w = await VirtualWorld.open({ random: () => 0 });
  await w.manager();
});
afterAll(() => w.close());

const SOON = { retry: { max_attempts: 3, base_ms: 100 } };

it('has methods that work when destructured', async () => {
  const work = capability('unpack').handle(async (_, context) => {
    const { kind, dependencies, progress, extend, once, breaker, log } = context;
    const { info } = log;
    info('unpacked');
    await progress(0.5, 'half way');
    if (kind === 'task') await extend(1000);
    return [kind, await dependencies(), await once('effect', () => 1), await breaker('outside', () => 2)];
  });
  await w.join('unpacker', work);
  expect(await w.client.result(await w.client.submit('unpack', {}))).toEqual(['task', {}, 1, 2]);
  expect(await w.client.request('unpacker', 'unpack')).toEqual(['request', {}, 1, 2]);
});

describe('extend', () => {
  it('extends an attempt by exactly the requested time, any number of times', async () => {
    const work = capability('stretch').handle(async (input, context) => {
      const { steps, stepMs } = input as { steps: number; stepMs: number };
      for (let i = 0; i < steps; i++) {
        await context.extend(5000);
        await w.sleep(stepMs);
      }
      return 'done';
    });
    await w.join('stretcher', work);
    const once = { timeoutMs: 4000, retry: { max_attempts: 1 } };
    const [patient, late] = await Promise.all([
      w.client.submit('stretch', { steps: 5, stepMs: 1300 }, once),
      w.client.submit('stretch', { steps: 1, stepMs: 60_000 }, once),
    ]);
    // Longer than the timeout plus the manager's grace period, which shows that the store has the extension too.
    expect(await w.client.outcome(patient)).toMatchObject({ status: 'completed', attempt: 1 });
    expect(await w.client.outcome(late)).toMatchObject({
      status: 'dead',
      reason: 'timeout',
      error: { code: 'TIMED_OUT', message: expect.stringMatching(/timeout of [5-9]\d\d\d ms/) },
    });
  });

  it('never shortens the timeout, works without one, and rejects an invalid duration', async () => {
    const work = capability('bend').handle(async (_, context) => {
      await context.extend(1);
      await w.sleep(200);
      const refused = await Promise.all(
        [0, -1, Number.NaN, 1e12].map((ms) =>
          context.extend(ms).then(
            () => 'taken',
            (error) => error.code,
          ),
        ),
      );
      return refused;
    });
    await w.join('bender', work);
    for (const options of [{ timeoutMs: 30_000 }, {}])
      expect(await w.client.result(await w.client.submit('bend', {}, options))).toEqual(Array(4).fill('INVALID_INPUT'));
  });

  it('reports a lost task to an attempt that has ended', async () => {
    const codes: string[] = [];
    const work = capability('overstay').handle(async (_, context) => {
      await new Promise((resolve) => context.signal.addEventListener('abort', resolve));
      await context.extend(1000).catch((error) => codes.push(error.code));
      await context.once('late', () => codes.push('done')).catch((error) => codes.push(error.code));
    });
    await w.join('overstayer', work);
    const task = await w.client.submit('overstay', {});
    await w.until('task.started', { task: task.id });
    await w.client.cancel(task.id);
    await w.eventually(
      () => codes,
      (seen) => seen.length === 2,
    );
    expect(codes).toEqual(['LEASE_LOST', 'LEASE_LOST']);
  });
});

describe('once', () => {
  it('runs an effect in the first attempt that reaches it, and returns its result to later attempts', async () => {
    const ran: string[] = [];
    const got: unknown[] = [];
    const pay = capability('pay').handle(async (_, context) => {
      const receipt = await context.once('charge', (key) => {
        ran.push(key);
        return { at: new Date(0), n: context.attempt, nothing: undefined };
      });
      got.push(receipt);
      if (context.attempt < 3) throw new Error('after the effect');
      return receipt;
    });
    await w.join('payer', pay);
    const task = await w.client.submit('pay', {}, SOON);
    const receipt = { at: '1970-01-01T00:00:00.000Z', n: 1 };
    expect(await w.client.result(task)).toEqual(receipt);
    expect(ran).toEqual([`${task.id}/charge`]);
    expect(got).toEqual([receipt, receipt, receipt]);
    const other = await w.client.submit('pay', {}, SOON);
    await w.client.result(other);
    expect(ran).toEqual([`${task.id}/charge`, `${other.id}/charge`]);
  });

  it('does not record a failed effect, and runs it again', async () => {
    let ran = 0;
    const work = capability('insist').handle((_, context) =>
      context.once('effect', () => {
        ran += 1;
        if (ran < 3) throw new Error('not done');
      }),
    );
    await w.join('insister', work);
    expect(await w.client.result(await w.client.submit('insist', {}, SOON))).toBeNull();
    expect(ran).toBe(3);
  });

  it('rejects what cannot be recorded, and reports whether the effect ran', async () => {
    let ran = 0;
    const work = capability('hoard').handle(async (input, context) => {
      const { keys = 1, bytes = 1, name = 'k' } = input as { keys?: number; bytes?: number; name?: string };
      const effect = (): string => {
        ran += 1;
        return 'x'.repeat(bytes);
      };
      for (let i = 0; i < keys; i++) await context.once(keys === 1 ? name : `k${i}`, effect);
    });
    await w.join('hoarder', work);
    const fate = async (input: object) => (await w.client.outcome(await w.client.submit('hoard', input))).error;
    expect(await fate({ bytes: 65_534 })).toBeUndefined();
    expect(await fate({ bytes: 65_535 })).toMatchObject({
      code: 'NOT_SUPPORTED',
      message: expect.stringContaining("The effect 'k' of task"),
    });
    ran = 0;
    expect(await fate({ keys: 1001 })).toBeUndefined();
    expect(ran).toBe(1001);
    expect(await fate({ name: '' })).toMatchObject({ code: 'INVALID_INPUT' });
    expect(await fate({ name: '__proto__' })).toBeUndefined();
  });
});

it('in a request, once() just runs the effect and no extension is granted', async () => {
  const work = capability('quick').handle(async (_, context) => {
    const done = await context.once('effect', (key) => key.endsWith('/effect'));
    const code = await context.extend(1000).then(
      () => 'taken',
      (error) => error.code,
    );
    return { done, code };
  });
  await w.join('quicker', work);
  expect(await w.client.request('quicker', 'quick', {})).toEqual({ done: true, code: 'NOT_SUPPORTED' });
});
