// The overlap policy applies to all unfinished tasks of a schedule, but not to their follow-ups. Runs on virtual time.

import type { Json } from '../../../src/base/json/value.js';
import type { ScheduleSpec } from '../../../src/core/schedules/contract.js';
import { agent, capability, NonRetryableError } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';

const EVERY = 10_000;
let world: ManualWorld;
let children: string[];
let isBroken: boolean;

beforeEach(async () => {
  world = await ManualWorld.open();
  children = [];
  isBroken = false;
  // No agent offers 'child', so each child stays unfinished until it is cancelled.
  const fanOut = capability('fan-out').handle(async (input, context) => {
    if (isBroken) throw new NonRetryableError('broken');
    const child = await context.client.submit('child', {});
    children.push(child.id);
    if (input !== 'returns') await context.client.outcome(child);
  });
  await agent('ann', fanOut).start(world.client);
});
afterEach(() => world.close());

async function add(overlap: ScheduleSpec['overlap'], parameters: Json = {}): Promise<void> {
  const task = { capability: 'fan-out', parameters };
  await world.until(world.client.schedules.add({ name: 'crawl', every_ms: EVERY, overlap, task }));
  await world.advance(EVERY + 2000);
}
const states = () => world.until(Promise.all(children.map(async (id) => (await world.client.task(id))?.status)));
const cancel = (id: string) => world.until(world.client.cancel(id));

it.each(['skip', 'queue'] as const)('%s waits for tasks that await their children, manual or not', async (overlap) => {
  await add(overlap);
  await world.until(world.client.schedules.run('crawl'));
  await world.advance(EVERY);
  await cancel(children[1]!);
  await world.advance(EVERY);
  expect(children).toHaveLength(2);
  await cancel(children[0]!);
  await world.advance(EVERY);
  expect(children).toHaveLength(3);
});

it('cancel_previous cancels the children of all earlier tasks', async () => {
  await add('cancel_previous');
  await world.until(world.client.schedules.run('crawl'));
  await world.advance(EVERY);
  expect((await states()).map((state) => state === 'cancelled')).toEqual([true, true, false]);
});

it.each(['skip', 'cancel_previous'] as const)('%s ignores the follow-ups of completed tasks', async (overlap) => {
  await add(overlap, 'returns');
  await world.advance(EVERY);
  expect((await states()).map((state) => state === 'cancelled')).toEqual([false, false]);
});

it('skip waits for an earlier occurrence that was replayed', async () => {
  isBroken = true;
  await add('skip');
  await world.advance(EVERY);
  isBroken = false;
  const desk = await DeadLetters.of(world.client.instance, 'ann');
  expect(await world.until(desk.replay({ filter: {}, limit: 1 }))).toMatchObject({ redriven: 1 });
  await world.advance(2 * EVERY);
  expect(children).toHaveLength(1);
});
