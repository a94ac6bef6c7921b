// A task that has completed blocks nothing through the tasks that it has submitted, and one tree's end spares the work
// that others rely on.

import { sleep } from '../../../src/base/time/clock.js';
import { agent, type Context, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';

const MINUTE = 60_000;

let world: ManualWorld;
let running: { stop(): Promise<unknown> };
let seen: unknown[];

beforeEach(async () => {
  world = await ManualWorld.open();
  seen = [];
});

afterEach(async () => {
  await world.until(running.stop());
  await world.close();
});

async function start(handler: (context: Context, input: { n: number }) => unknown): Promise<void> {
  const offers = [
    capability('work').handle((input, context) => handler(context, input as { n: number })),
    capability('build').handle((_, context) => context.sleep('compile', MINUTE).then(() => seen.push('built'))),
  ];
  running = await agent('ann', offers, { concurrency: 4 }).start(world.client);
}

const outcomeOf = (task: Parameters<typeof world.client.outcome>[0]) => world.until(world.client.outcome(task));

it.each(['skip', 'cancel_previous'] as const)('a schedule with %s leaves the follow-ups alone', async (overlap) => {
  await start(({ client }) => client.submit('build'));
  await world.client.schedules.add({ name: 'often', every_ms: 20_000, overlap, task: { capability: 'work' } });
  await world.advance(MINUTE + 10_000);
  await world.client.schedules.remove('often');
  await world.advance(2 * MINUTE);
  expect(seen).toEqual(['built', 'built', 'built']);
});

it('a chain of successors may be longer than MUSTER_MAX_HOPS', async () => {
  await start(({ client }, { n }) => (n < 70 ? client.submit('work', { n: n + 1 }) : seen.push(n)));
  await world.client.submit('work', { n: 0 });
  await world.advance(10_000);
  expect(seen).toEqual([70]);
});

it('a recursion of waiting tasks may not', async () => {
  await start((context, { n }) =>
    context.subtask('next', 'work', { n: n + 1 }).catch((error) => seen.push([n, error.code])),
  );
  await outcomeOf(await world.client.submit('work', { n: 0 }));
  expect(seen).toEqual([[32, 'INVALID_INPUT']]);
});

describe.each([{ unique: { key: 'main' } }, { idempotencyKey: 'main' }])('a task shared by %j', (options) => {
  const submitTwo = async () => {
    await start(async (context) => context.result(await context.client.submit('build', {}, options)));
    const first = await world.client.submit('work');
    await world.advance(2000);
    const second = await world.client.submit('work');
    await world.advance(2000);
    return [first, second] as const;
  };

  it('survives the cancellation of the tree that has created it', async () => {
    const [first, second] = await submitTwo();
    await world.client.cancel(first);
    expect(await world.until(world.client.result(second))).toBe(1);
  });

  it('is cancelled with the last tree that needs it', async () => {
    const [first, second] = await submitTwo();
    await world.client.cancel(second);
    await world.client.cancel(first);
    await world.advance(2 * MINUTE);
    expect(seen).toEqual([]);
  });
});

it('a replay submits again what the deadline has cancelled', async () => {
  await start(async ({ client, attempt }) => {
    const build = await client.submit('build');
    if (attempt === 1) await sleep(world.clock, 20_000);
    return client.result(build);
  });
  const task = await world.client.submit('work', {}, { deadlineMs: 5000 });
  await world.advance(MINUTE);
  const letters = await world.until(DeadLetters.of(world.client.instance));
  await world.until(letters.replay({ filter: { task: task.id } }));
  expect(await outcomeOf(task)).toMatchObject({ status: 'completed' });
  expect(seen).toEqual(['built']);
});
