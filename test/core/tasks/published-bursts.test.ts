// In a burst of published tasks, the manager leaves the agents a head start. Tasks that wait are still stored in seconds.

import { HEAD_START_MS } from '../../../src/core/queue/deliver/arrival-order.js';
import { agent, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const BURST = 600;

let world: ManualWorld;
let published: number;
beforeEach(async () => {
  world = await ManualWorld.open();
  published = 0;
});
afterEach(() => world.close());

const ports = () => world.client.instance.ports;

function publish(fields: object = {}, messageId = `t${published}`): Promise<void> {
  const body = Buffer.from(JSON.stringify({ capability: 'work', parameters: published++, ...fields }));
  return ports().bus.publish({ exchange: 'muster.task', routingKey: 'task.work.p2', messageId, body });
}

async function publishBurst(count = BURST): Promise<void> {
  await world.until(Promise.all(Array.from({ length: count }, () => publish())));
  await world.advance(100);
}

async function start(ran: unknown[] = []) {
  const work = capability('work').handle((n) => void ran.push(n));
  return world.until(agent('ann', work, { concurrency: 50 }).start(world.client));
}

/** Declares the queues. */
const withoutAgent = async () => world.until((await start()).stop());
const stored = async () => (await world.until(world.client.tasks())).length;

it('an agent stores the tasks of a burst, and runs each once', async () => {
  const ran: number[] = [];
  await start(ran);
  await publishBurst();
  await world.advance(HEAD_START_MS + 1000);
  expect(ran.toSorted((a, b) => a - b)).toEqual(Array.from({ length: BURST }, (_, n) => n));
  expect(await world.until(world.client.tasks({ states: ['completed'] }))).toHaveLength(BURST);
  expect(await ports().bus.inspect('muster.ingest')).toMatchObject({ messages: 0 });
});

it('tasks that are published one by one are stored immediately', async () => {
  await withoutAgent();
  for (let n = 1; n <= 300; n++) {
    await world.until(publish());
    await world.advance(50);
    expect(await world.until(world.client.task(`t${n - 1}`))).toBeDefined();
  }
});

it('a waiting task is stored within the head start, however long the burst lasts', async () => {
  await withoutAgent();
  const stepMs = 500;
  const counts: number[] = [];
  for (let step = 0; step < 16; step++) {
    await publishBurst(150);
    await world.advance(stepMs - 100);
    counts.push(published);
    const due = counts.at(-1 - HEAD_START_MS / stepMs);
    if (due !== undefined) expect(await ports().tasks.missing([`t${due - 1}`])).toEqual([]);
  }
  expect(await stored()).toBeLessThan(published);
  await world.advance(HEAD_START_MS);
  expect(await stored()).toBe(published);
});

it('a repair reaches a whole burst without waiting for the head start', async () => {
  await withoutAgent();
  await publishBurst();
  expect(await stored()).toBeLessThan(BURST);
  const began = world.clock.monotonic();
  const report = await world.until(world.client.backlog.cancel({ capability: 'work' }));
  expect(report).toMatchObject({ changed: BURST });
  expect(world.clock.monotonic() - began).toBeLessThan(HEAD_START_MS / 2);
});

it('a change by id reaches a task of a burst that is not stored yet', async () => {
  await withoutAgent();
  await publishBurst();
  const last = `t${BURST - 1}`;
  expect(await ports().tasks.missing([last])).toEqual([last]);
  expect(await world.until(world.client.cancel(last))).toMatchObject({ cancelled: true });
  await expect(world.until(world.client.cancel('typo'))).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });

  const ran: number[] = [];
  await start(ran);
  await world.advance(HEAD_START_MS);
  expect(ran.toSorted((a, b) => a - b)).toEqual(Array.from({ length: BURST - 1 }, (_, n) => n));
});

it('tasks with an order key get no head start', async () => {
  await withoutAgent();
  await world.until(publish({ order_key: 'k' }));
  await world.advance(100);
  await publishBurst();
  expect(await stored()).toBe(BURST + 1);
});

it('a copy is not mistaken for that of another task with its message id', async () => {
  await withoutAgent();
  await world.until(publish({}, 'a'));
  await world.advance(100);
  await world.until(publish({ id: 'b' }, 'a'));
  await world.advance(100);
  expect((await world.until(world.client.tasks())).map(({ id }) => id).sort()).toEqual(['a', 'b']);
});
