// Which long attempts are reported as hung.
import { once } from 'node:events';
import { storeReader } from '../../../../src/app/stores.js';
import { sleep } from '../../../../src/base/time/clock.js';
import { agent, type Context, capability, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { FleetReader } from '../../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../../src/modules/views/overview/rules.js';

const MINUTE = 60_000;

interface Given {
  /** The duration of five earlier tasks. */
  readonly usualMs?: number;
  /** What the handler does every two minutes. */
  readonly does?: (context: Context, n: number) => unknown;
  readonly isWorkflow?: boolean;
  /** Nothing happens after the first seconds, although the handler does something. */
  readonly isIdle?: boolean;
  readonly offer?: { timeoutMs: number };
  readonly task?: { timeoutMs: number };
  readonly behind?: 'P0' | 'P2';
}

const FAST = { usualMs: 10, behind: 'P2' } as const;
const inAnHour = async ({ client }: Context) =>
  client.result(await client.submit('job', { ms: 0 }, { delayMs: 60 * MINUTE }));

it.each<[string, Given, minutes: number, isHung: boolean]>([
  ['holds up a fast capability', FAST, 4, false],
  ['holds up a fast capability', FAST, 6, true],
  ['holds up nothing', { usualMs: 10 }, 80, false],
  ['holds up nothing', { usualMs: 10 }, 91, true],
  ['is the first of its capability', { behind: 'P2' }, 80, false],
  ['is the first, and holds up urgent work', { behind: 'P0' }, 6, true],
  ['usually takes two minutes', { usualMs: 2 * MINUTE, behind: 'P0' }, 5.5, false],
  ['usually takes two minutes', { usualMs: 2 * MINUTE, behind: 'P2' }, 6.5, true],
  ['reports progress', { ...FAST, does: (context) => context.progress(0.5) }, 6, false],
  ['extends its time limit', { ...FAST, does: (context) => context.extend(1) }, 6, false],
  ['records effects', { ...FAST, does: (context, n) => context.once(`effect ${n}`, () => n) }, 6, false],
  ['runs steps', { ...FAST, isWorkflow: true }, 6, false],
  ['emits chunks', { ...FAST, does: (context) => context.emit('text') }, 6, false],
  ['waits for tasks', { usualMs: 10, does: inAnHour, isIdle: true }, 100, false],
  ['has a timeout', { ...FAST, task: { timeoutMs: 60 * MINUTE } }, 6, false],
  ["has its capability's timeout", { ...FAST, offer: { timeoutMs: 60 * MINUTE } }, 6, false],
])(
  'an attempt that %s, given %j, is hung after %d minutes: %s',
  async (_, given, minutes, isHung) => {
    const world = await ManualWorld.open();
    const { client, clock } = world;
    const pause = async (ms: number, { signal }: Context) =>
      void (await Promise.race([sleep(clock, ms), once(signal, 'abort')]));
    const job = capability('job', given.offer).handle(async (input, context) => {
      const { ms } = input as { ms?: number };
      if (ms !== undefined) return sleep(clock, ms);
      for (let n = 0; !context.signal.aborted; n++) {
        await given.does?.(context, n);
        await pause((given.does ? 2 : 1000) * MINUTE, context);
      }
    });
    const stepping = workflow('job', async (input, flow) => {
      for (let n = 0; !('ms' in (input as object)); n++)
        await flow.step(`step ${n}`, () => pause(2 * MINUTE, flow.context));
    });
    const worker = await agent('ann', given.isWorkflow ? stepping : job, { concurrency: 1 }).start(client);
    for (let n = 0; n < 5 && given.usualMs; n++)
      await world.until(client.result(await client.submit('job', { ms: given.usualMs })));
    const long = await client.submit('job', {}, given.task);
    await world.advance(1000);
    if (given.behind) await client.submit('job', { ms: 0 }, { priority: given.behind });
    // Simulating an hour with a running handler is slow, so the reader's clock is set ahead where nothing would happen.
    const passedMs = (given.does || given.isWorkflow) && !given.isIdle ? minutes * MINUTE : 5000;
    await world.advance(passedMs);
    const reader = { ...storeReader(client.instance), now: async () => clock.now() + minutes * MINUTE - passedMs };

    const { needs } = overviewOf(await new FleetReader().read(reader));
    expect(needs).toMatchObject(isHung ? [{ kind: 'hung', task: long.id, count: 1 }] : []);
    await client.cancel(long);
    await world.until(worker.stop());
    await world.close();
  },
  60_000,
);

it('a handler that has timed out, and keeps its order key by not returning, is hung', async () => {
  const world = await ManualWorld.open();
  const job = capability('job', { timeoutMs: 1000 }).handle(() => sleep(world.clock, 2 * MINUTE));
  const worker = await agent('ann', job).start(world.client);
  const { id } = await world.until(world.client.submit('job', {}, { orderKey: 'k', retry: { max_attempts: 1 } }));
  await world.advance(MINUTE);
  const { needs } = overviewOf(await new FleetReader().read(storeReader(world.client.instance)));
  expect(needs).toMatchObject([{ kind: 'hung', task: id, count: 1 }]);
  await world.until(worker.stop());
  await world.close();
});

it('shows that another capability occupies the slots for which a task waits', async () => {
  const world = await ManualWorld.open();
  const offers = ['first', 'second'].map((name) => capability(name).handle(() => sleep(world.clock, 10_000)));
  const worker = await agent('ann', offers, { concurrency: 1 }).start(world.client);
  for (const { name } of offers) await world.until(world.client.submit(name));
  await world.advance(6000);
  const { capabilities } = overviewOf(await new FleetReader().read(storeReader(world.client.instance)));
  expect(
    Object.fromEntries(capabilities.map((state) => [state.capability, [state.busy, state.busy_with_others]])),
  ).toEqual({ first: [1, undefined], second: [0, 1] });
  await world.until(worker.stop());
  await world.close();
});
