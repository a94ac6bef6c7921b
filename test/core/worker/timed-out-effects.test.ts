// Invariant: a retry does not repeat an effect or step that was in progress when its attempt timed out.
import { capability, type Offer, workflow } from 'muster';
import { GRACE_MS } from '../../../src/core/queue/attempt/grace.js';
import { delay, HOUR, offer, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

describe.each<[string, (send: () => Promise<number>) => Offer]>([
  ['once()', (send) => capability('mail').handle((_, context) => context.once('mail', send))],
  ['a step', (send) => workflow('mail', (_, flow) => flow.step('mail', send))],
])('%s that ignores its signal', (kind, offerOf) => {
  /** Only the first call is slow. The result is the number of the call that counts. */
  async function mail(firstMs: number) {
    const calls: number[] = [];
    const send = async () => {
      const number = calls.push(world.clock.now());
      await delay(number === 1 ? firstMs : 0);
      return number;
    };
    await offer(offerOf(send));
    const { id } = await world.client.submit('mail', {}, { timeoutMs: 1000 });
    return { calls, counted: await result(id) };
  }

  it('runs once if it ends soon after the timeout', async () => {
    const { calls, counted } = await mail(10_000);
    expect([counted, calls.length]).toEqual([1, 1]);
  });

  it('is repeated after the grace period only if it is a step', async () => {
    const { calls, counted } = await mail(HOUR / 6);
    if (kind === 'once()') return expect([counted, calls.length]).toEqual([1, 1]);
    expect(counted).toBe(2);
    expect(calls[1]! - calls[0]!).toBeGreaterThan(GRACE_MS);
    expect(calls[1]! - calls[0]!).toBeLessThan(2 * GRACE_MS);
  });
});

it.each([
  ['order key', { orderKey: 'k' }],
  ['limit', { limits: ['db'] }],
])('a cancelled handler keeps its %s until it returns', async (_, options) => {
  const seen: unknown[] = [];
  await offer(capability('write').handle((ms) => delay(Number(ms)).then(() => seen.push(ms))));
  await world.client.limits.set('db', { concurrency: 1 });
  const slow = await start('write', 200_000, options);
  const next = await start('write', 1, options);
  await world.client.cancel(slow);
  await result(next);
  expect(seen).toEqual([200_000, 1]);
});
