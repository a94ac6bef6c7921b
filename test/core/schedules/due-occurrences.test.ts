// A due occurrence runs, unless the schedule's own policy skips it. Runs on virtual time.
import type { ScheduleSpec } from '../../../src/core/schedules/contract.js';
import { agent, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const EVERY = 60_000;
let world: ManualWorld;
/** The occurrences that have run, in intervals since `anchorAt`. */
let ran: number[];
let anchorAt: number;

beforeEach(async () => {
  world = await ManualWorld.open();
  ran = [];
});
afterEach(() => world.close());

const specOf = (more: Partial<ScheduleSpec>) => ({ name: 's', every_ms: EVERY, task: { capability: 'bill' }, ...more });
const skipped = async () => (await world.client.schedules.get('s'))!.skipped;

/** Stores a schedule whose first `missed` occurrences have passed without a manager. */
async function add(more: Partial<ScheduleSpec>, missed = 0): Promise<void> {
  const { schedules } = world.client.instance.ports;
  anchorAt = Math.floor((await schedules.now()) / 1000) * 1000 - missed * EVERY;
  await schedules.put(specOf(more), { anchorAt, nextAt: anchorAt + EVERY }, false);
}

function startAgent(takesMs = 0) {
  const bill = capability('bill').handle(async (_, { client, id }) => {
    await new Promise<void>((resolve) => client.instance.ports.clock.after(takesMs, resolve));
    ran.push((Date.parse((await client.task(id))!.schedule!.at) - anchorAt) / EVERY);
  });
  return world.until(agent('ann', bill).start(world.client));
}

it.each([undefined, 'skip', 'queue'] as const)('catches up on all in order, with overlap %s', async (overlap) => {
  await startAgent(1000);
  await add({ catch_up: 'all', overlap }, 12);
  await world.advance(EVERY - 5000);
  expect([ran, await skipped()]).toEqual([Array.from({ length: 12 }, (_, i) => i + 1), 0]);
});

it('applies the overlap policy to an occurrence that becomes due while it catches up', async () => {
  await startAgent(25_000);
  await add({ catch_up: 'all' }, 3);
  await world.advance(2.5 * EVERY);
  expect([ran, await skipped()]).toEqual([[1, 2, 3, 5], 1]);
});

it.each([
  ['allow', [1, 2, 3]],
  ['skip', [1]],
  ['cancel_previous', [3]],
] as const)('holds occurrences at a cap, with overlap %s', async (overlap, expected) => {
  await world.until(world.client.submit('bill', {}, { delayMs: 100 * EVERY }));
  await world.until(world.client.instance.ports.tasks.setCap('capability:bill', 1));
  await startAgent();
  await add({ overlap });
  await world.advance(3.2 * EVERY);
  expect(ran).toEqual([]);
  await world.until(world.client.instance.ports.tasks.setCap('capability:bill', undefined));
  await world.advance(5000);
  expect([ran.sort(), await skipped()]).toEqual([expected, 3 - expected.length]);
});

it('runs a queued occurrence after the schedule has changed', async () => {
  await add({ overlap: 'queue' });
  await world.advance(2.2 * EVERY);
  await world.until(world.client.schedules.add(specOf({ every_ms: 100 * EVERY }), { replace: true }));
  await startAgent();
  await world.advance(5000);
  expect(ran).toEqual([1, 2]);
});

it.each(['a new interval', 'a pause'])('runs the occurrences that were due before %s', async (change) => {
  const { schedules } = world.client;
  await startAgent();
  await add({ catch_up: 'all' }, 3);
  if (change === 'a pause') await schedules.pause('s').then(() => schedules.resume('s'));
  else await schedules.add(specOf({ every_ms: 100 * EVERY }), { replace: true });
  await world.advance(10_000);
  expect(ran).toEqual([1, 2, 3]);
});
