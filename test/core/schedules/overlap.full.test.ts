// The overlap policy applies to all unfinished trees of a schedule. Runs on virtual time.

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
    children.push((await context.client.submit('child', {}, input as { detached?: boolean })).id);
  });
  await agent('ann', fanOut).start(world.client);
});
afterEach(() => world.close());

async function add(overlap: ScheduleSpec['overlap'], parameters = {}, every_ms = EVERY): Promise<void> {
  const task = { capability: 'fan-out', parameters };
  await world.until(world.client.schedules.add({ name: 'crawl', every_ms, overlap, task }));
  await world.advance(every_ms + 2000);
}
const states = () => world.until(Promise.all(children.map(async (id) => (await world.client.task(id))?.status)));
const cancel = (id: string) => world.until(world.client.cancel(id));

it.each(['skip', 'queue'] as const)('%s waits for the children of finished tasks, manual or not', async (overlap) => {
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

it('cancel_previous cancels a child whose root has expired', async () => {
  const days = 2 * 86_400_000;
  await add('cancel_previous', {}, days);
  await world.advance(days);
  expect((await states()).map((state) => state === 'cancelled')).toEqual([true, false]);
});

it.each(['skip', 'cancel_previous'] as const)('%s ignores detached children', async (overlap) => {
  await add(overlap, { detached: true });
  await world.advance(EVERY);
  expect((await states()).map((state) => state === 'cancelled')).toEqual([false, false]);
});

it.each([0, 1])('skip waits for a replayed child of task %i, scheduled or manual', async (n) => {
  await add('skip');
  await world.until(world.client.schedules.run('crawl'));
  await world.advance(1000);
  const { instance } = world.client;
  for (const id of children) await world.until(instance.taskCommands.cancel(id, { reason: 'deadline' }));
  await world.advance(EVERY);
  await cancel(children[2]!);
  const desk = await DeadLetters.of(instance, 'ann');
  expect(await world.until(desk.replay({ filter: { task: children[n]! } }))).toMatchObject({ redriven: 1 });
  await world.advance(2 * EVERY);
  expect(children).toHaveLength(3);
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
