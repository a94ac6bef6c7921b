// The position and the expected wait of a queued task, compared with when it really starts.
import * as fc from 'fast-check';
import { storeReader } from '../../../../src/app/stores.js';
import { PRIORITIES } from '../../../../src/base/priority.js';
import { sleep } from '../../../../src/base/time/clock.js';
import { agent, capability } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { caseCount } from '../../../support/seeds.js';

const MS = { a: 2000, b: 7000 };
let world: ManualWorld;
let starts: { readonly id: string; readonly at: number }[];
afterEach(() => world.close());

async function open(slots: readonly number[], reserveP0 = 0): Promise<void> {
  await world?.close();
  world = await ManualWorld.open();
  starts = [];
  const offers = Object.entries(MS).map(([name, ms]) =>
    capability(name).handle(async (input, { id }) => {
      starts.push({ id, at: world.clock.now() });
      await sleep(world.clock, (input as { ms?: number }).ms ?? ms);
    }),
  );
  for (const [n, concurrency] of slots.entries())
    await world.until(agent(`w${n}`, offers, { concurrency, reserveP0 }).start(world.client));
}

const submit = async (name: string, count: number, options = {}, input = {}): Promise<string[]> => {
  const tasks = Array.from({ length: count }, () => world.client.submit(name, input, options));
  return (await world.until(Promise.all(tasks))).map(({ id }) => id);
};
const finish = (ids: readonly string[]) => world.until(Promise.all(ids.map((id) => world.client.result(id))));
const why = (id: string) => world.until(explain(storeReader(world.client.instance), id));

it('predicts the position and the wait for any mix of classes and capabilities', async () => {
  const group = fc.record({
    name: fc.constantFrom('a', 'b'),
    count: fc.integer({ min: 8, max: 30 }),
    priority: fc.constantFrom(...PRIORITIES),
  });
  const fleets = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 1, maxLength: 2 });
  const property = fc.property(fleets, fc.array(group, { minLength: 1, maxLength: 4 }), async (slots, groups) => {
    await open(slots);
    await finish([...(await submit('a', 3)), ...(await submit('b', 3))]);
    const ids: string[] = [];
    for (const { name, count, priority } of groups) {
      ids.push(...(await submit(name, count, { priority })));
      await world.advance(10);
    }
    const id = ids.at(-1)!;
    const { queue } = await why(id);
    const [askedAt, before] = [world.clock.now(), starts.length];
    await finish([id]);
    const position = starts.findIndex((start) => start.id === id) - before + 1;
    const waitMs = starts.find((start) => start.id === id)!.at - askedAt;
    expect(Math.abs(queue!.position - position)).toBeLessThanOrEqual(2 + position / 4);
    expect(Math.abs(queue!.expected_wait_ms! - waitMs)).toBeLessThanOrEqual(2 * MS.b + waitMs / 4);
  });
  await fc.assert(property, { numRuns: caseCount(40) });
});

it('states the position and the wait in the sentence', async () => {
  await open([2]);
  await finish(await submit('b', 3));
  const ids = await submit('b', 13);
  await world.advance(1000);
  expect((await why(ids.at(-1)!)).sentence).toMatch(/; position about 11, expected wait about 41 s\.$/);
});

it('does not count the slots that are reserved for P0', async () => {
  await open([4], 3);
  await finish(await submit('a', 3));
  const ids = await submit('a', 11);
  await world.advance(100);
  expect((await why(ids.at(-1)!)).sentence).toMatch(/expected wait about 20 s\.$/);
});

it('uses recent durations although an old task is still queued', async () => {
  await open([1]);
  await finish(await submit('a', 3, {}, { ms: 10 }));
  await submit('a', 1, { assignedTo: 'absent' });
  await world.advance(100);
  await finish(await submit('a', 40));
  const ids = await submit('a', 11);
  await world.advance(100);
  expect((await why(ids.at(-1)!)).sentence).toMatch(/expected wait about 20 s\.$/);
});

it('counts only the tasks of its own agent for an addressed task', async () => {
  await open([1, 1]);
  await submit('b', 10, { assignedTo: 'w1' });
  const ids = await submit('b', 4, { assignedTo: 'w0' });
  await world.advance(100);
  expect((await why(ids.at(-1)!)).queue).toMatchObject({ position: 3 });
});

it.each([
  ["too few tasks of 'a' have completed in one attempt", [1], 0],
  ['no agent can start it now', [], 0],
  ['the running tasks are taking much longer than usual', [1], 3],
])('says that the wait is unknown if %s', async (reason, slots, completed) => {
  await open(slots);
  await finish(await submit('a', completed));
  const ids = await submit('a', 3, {}, { ms: 120_000 });
  await world.advance(60_000);
  expect((await why(ids.at(-1)!)).queue).toMatchObject({ expected_wait_ms: null, unknown_because: reason });
});

it('counts the tasks ahead of it in a long queue, by class', async () => {
  await open([]);
  await submit('a', 30, { priority: 'P1' });
  await submit('a', 300);
  await submit('b', 40);
  await world.advance(10);
  const [id] = await submit('a', 1);
  await world.advance(10);
  await submit('a', 200);
  await submit('a', 5, { priority: 'P3' });
  expect((await why(id!)).queue).toMatchObject({ position: 331 });
  expect((await why(id!)).facts).toMatchObject({
    ahead: { P0: 0, P1: 30, P2: 300, P3: 0 },
    ahead_is_lower_bound: false,
  });
});
