// In a burst of published tasks, the manager leaves the agents a head start. Tasks that wait are still stored in seconds.

import { HEAD_START_MS } from '../../../src/core/queue/deliver/arrival-order.js';
import { agent, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

const BURST = 600;
/** The head start while no agent keeps up. */
const SHORT_MS = 2000;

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
  expect(await ports().bus.inspect('muster.published')).toMatchObject({ messages: 0 });
});

it('tasks that are published one by one are stored immediately', async () => {
  await withoutAgent();
  for (let n = 1; n <= 300; n++) {
    await world.until(publish());
    await world.advance(50);
    expect(await world.until(world.client.task(`t${n - 1}`))).toBeDefined();
  }
});

it('without an agent, a task is stored within two seconds, however long the burst lasts', async () => {
  await withoutAgent();
  const stepMs = 500;
  const counts: number[] = [];
  for (let step = 0; step < 16; step++) {
    await publishBurst(150);
    await world.advance(stepMs - 100);
    counts.push(published);
    const due = counts.at(-1 - SHORT_MS / stepMs);
    if (due !== undefined) expect(await ports().tasks.missing([`t${due - 1}`])).toEqual([]);
  }
  expect(await stored()).toBeLessThan(published);
  await world.advance(SHORT_MS);
  expect(await stored()).toBe(published);
});

describe('in a burst with which an agent has kept up', () => {
  const STEP_MS = 500;
  const isStored = async (n: number) => (await ports().tasks.missing([`t${n}`])).length === 0;

  /** Resolves to the number of the last task. */
  async function publishFor(ms: number): Promise<number> {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      await publishBurst(300);
      await world.advance(STEP_MS - 100);
    }
    return published - 1;
  }

  it.each([3000, 3500, 6500])('tasks are left to it for longer, if it stops after %i ms', async (ms) => {
    const worker = await start();
    await publishFor(ms);
    await world.until(worker.stop());
    const first = await publishFor(STEP_MS);
    await publishFor(SHORT_MS);
    expect(await isStored(first)).toBe(false);
    await publishFor(HEAD_START_MS - SHORT_MS - STEP_MS);
    expect(await isStored(first)).toBe(true);

    await publishFor(2 * STEP_MS);
    const later = await publishFor(STEP_MS);
    await publishFor(SHORT_MS - STEP_MS);
    expect(await isStored(later)).toBe(true);
  });

  it('tasks with an order key start in their order, without waiting for the head start', async () => {
    const ran: unknown[] = [];
    const work = capability('work').handle((input) => void (typeof input === 'string' && ran.push(input)));
    for (const id of ['ann', 'bob']) await world.until(agent(id, work, { concurrency: 50 }).start(world.client));
    await publishFor(3000);
    const inputs = [...'abcdefghij'];
    for (const parameters of inputs) await world.until(publish({ parameters, order_key: 'k' }));
    await publishFor(STEP_MS);
    expect(ran).toEqual(inputs);
  });
});

it('a repair reaches a whole burst without waiting for the head start', async () => {
  await withoutAgent();
  await publishBurst();
  expect(await stored()).toBeLessThan(BURST);
  const began = world.clock.monotonic();
  const report = await world.until(world.client.backlog.cancel({ capability: 'work' }));
  expect(report).toMatchObject({ changed: BURST });
  expect(world.clock.monotonic() - began).toBeLessThan(SHORT_MS / 2);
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
