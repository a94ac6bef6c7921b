// Invariant: the work of a step is done once, in whichever order its dead letter and that of its workflow are replayed.
import { deadLetterQueue } from '../../src/base/bus/topology.js';
import { agent, capability, workflow } from '../../src/index.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';

const DAY = 86_400_000;

let world: ManualWorld;
let worker: { stop(): Promise<unknown> };
let letters: DeadLetters;
let isBroken: boolean;
let charges: number;

beforeEach(async () => {
  world = await ManualWorld.open();
  letters = await DeadLetters.of(world.client.instance, 'ann');
  isBroken = true;
  charges = 0;
  const charge = capability('charge').handle(() => {
    if (isBroken) throw Object.assign(new Error('down'), { retryable: false });
    return ++charges;
  });
  const order = workflow('order', async (_, flow) => {
    await flow.step('reserve', () => 1);
    return flow.task('charge', 'charge', {});
  });
  worker = await agent('shop', [charge, order]).start(world.client);
});
afterEach(async () => {
  await world.until(worker.stop());
  await world.close();
});

const replay = (id: string) => world.until(letters.replay({ filter: { ids: [id] } }));

describe('TaskCommands.retire', () => {
  it.each([
    ['before', 0],
    ['after', 5000],
  ])('removes the dead letter permanently %s it is published', async (_, delayMs) => {
    const { client } = world;
    const { taskCommands, ports, config } = client.instance;
    const { id } = await client.submit('charge');
    await world.until(client.outcome(id));
    await world.advance(delayMs);
    expect(await ports.letters.count()).toBe(delayMs === 0 ? 0 : 1);
    isBroken = false;
    expect(await taskCommands.retire(id, 'order-1')).toBe('retired');
    expect(await replay(id)).toMatchObject({
      redriven: 0,
      left: 0,
      refused: [{ code: 'RETIRED', why: expect.stringContaining("'order-1'") }],
    });
    await world.advance(2 * DAY);
    expect(await client.task(id)).toBeUndefined();
    expect(await ports.letters.count()).toBe(0);
    expect((await ports.bus.inspect(deadLetterQueue(config.MUSTER_PREFIX, 'charge')))?.messages ?? 0).toBe(0);
    expect(charges).toBe(0);
  });

  it('reports a task that was replayed first', async () => {
    const { id } = await world.client.submit('charge');
    await world.advance(1000);
    isBroken = false;
    await replay(id);
    expect(await world.client.instance.taskCommands.retire(id, 'order-1')).toBe('replayed');
    expect(await world.until(world.client.result(id))).toBe(1);
  });
});

describe('a workflow whose step died', () => {
  let order: string;
  let step: string;
  beforeEach(async () => {
    order = (await world.client.submit('order', {})).id;
    await world.until(world.client.outcome(order));
    await world.advance(1000);
    step = (await world.client.tasks({ capability: 'charge' }))[0]!.id;
    isBroken = false;
  });
  afterEach(async () => {
    await world.advance(5000);
    expect(await world.client.result(order)).toBe(1);
    expect(charges).toBe(1);
    expect(await letters.select({})).toEqual([]);
  });

  it.each([0, 1, 2, 3, 1000])('runs the step once if the step is replayed %i ms after the workflow', async (ms) => {
    await replay(order);
    await world.advance(ms);
    await replay(step);
  });

  it('takes the result of the step if that is replayed first', async () => {
    await replay(step);
    await replay(order);
  });

  it('retires the step when it is restored to an earlier one', async () => {
    await world.until(world.client.workflows.restoreCheckpoint(order, 'reserve'));
    expect(await replay(step)).toMatchObject({ refused: [{ code: 'RETIRED' }] });
  });
});
