// Every way of cancelling a task also cancels what it has started.

import { agent, capability, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';

let world: ManualWorld;
let effects: string[];

const order = workflow('order', async (_, flow) => {
  await flow.step('reserve', () => null, { undo: () => void effects.push('released') });
  await flow.step('audit', async () => (await flow.context.client.submit('audit', {}, { detached: true })).id);
  return flow.task('pay', 'charge', {});
});
const recording = (name: string) => capability(name).handle(() => effects.push(name));

beforeEach(async () => {
  world = await ManualWorld.open();
  effects = [];
  await agent('shop', [order]).start(world.client);
});
afterEach(() => world.close());

async function waitingOrder(options = {}): Promise<string> {
  const { id } = await world.client.submit(order, {}, options);
  await world.advance(5000);
  return id;
}

async function effectsOnceOffered(): Promise<string[]> {
  await agent('bank', [recording('charge'), recording('audit')]).start(world.client);
  await world.advance(60_000);
  return effects.toSorted();
}

it('cancels the queued task of a cancelled workflow', async () => {
  const answer = await world.until(world.client.cancel(await waitingOrder()));
  expect(answer).toEqual({ cancelled: true, state: 'cancelled', descendants: 1 });
  expect(await effectsOnceOffered()).toEqual(['audit', 'released']);
});

it('cancels the tasks of the workflows that a filter selects', async () => {
  await waitingOrder();
  await waitingOrder();
  const report = await world.until(world.client.backlog.cancel({ capability: 'order', states: ['suspended'] }));
  expect(report).toMatchObject({ changed: 2, refused: 0 });
  expect(await effectsOnceOffered()).toEqual(['audit', 'audit', 'released', 'released']);
});

it('cancels the task of a workflow that misses its deadline', async () => {
  const id = await waitingOrder({ deadlineMs: 10_000 });
  await world.advance(10_000);
  expect(await world.client.task(id)).toMatchObject({ status: 'dead', reason: 'deadline' });
  expect(await effectsOnceOffered()).toEqual(['audit', 'released']);
});

it('submits that task again in a replay of all dead letters', async () => {
  const pay = workflow('pay', (_, flow) => flow.task('pay', 'charge', {}));
  await agent('till', [pay]).start(world.client);
  const { id } = await world.client.submit(pay, {}, { deadlineMs: 10_000 });
  await world.advance(20_000);
  await world.until(world.client.deadLetters.replay({ all: true }));
  expect(await effectsOnceOffered()).toEqual(['charge']);
  expect((await world.client.task(id))?.status).toBe('completed');
});

it('cancels the children of a task whose retry would miss its deadline', async () => {
  const flaky = capability('flaky').handle(async (_, { client }) => {
    await client.submit('charge');
    throw new Error('Try again.');
  });
  await agent('flaky', [flaky]).start(world.client);
  await world.client.submit('flaky', {}, { deadlineMs: 500, retry: { max_attempts: 3, base_ms: 600_000 } });
  await world.advance(100);
  expect(await effectsOnceOffered()).toEqual([]);
});

it('grants no further attempt to an undoable task that it has let finish its attempt', async () => {
  const slow = capability('slow').handle(async () => {
    effects.push('attempt');
    await new Promise<void>((resolve) => world.client.instance.ports.clock.after(20_000, resolve));
    throw new Error('Try again.');
  });
  const trip = workflow('trip', async (_, flow) => {
    await flow.step('book', () => null, { undo: () => void effects.push('released') });
    await flow.task('pay', 'slow', {}, { undo: () => void effects.push('refunded') });
  });
  await agent('travel', [slow, trip]).start(world.client);
  const { id } = await world.client.submit(trip, {});
  await world.advance(1000);
  await world.until(world.client.cancel(id));
  await world.advance(120_000);
  expect(effects).toEqual(['attempt', 'released']);
});

it('cancels a child that a program has submitted for a task that has never run', async () => {
  const parent = await world.client.submit('unoffered');
  await world.client.submit('charge', {}, { parent: parent.id });
  expect(await world.until(world.client.cancel(parent))).toMatchObject({ descendants: 1 });
});

it('stores nothing for a task that has never run', async () => {
  const { id } = await world.client.submit('charge');
  await world.until(world.client.cancel(id));
  expect(await world.client.instance.ports.tasks.marks(id)).toEqual([]);
});

it('refuses to spare the descendants', async () => {
  await expect(world.client.cancel(await waitingOrder(), { tree: false })).rejects.toThrow('{ detached: true }');
});
