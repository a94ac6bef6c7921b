// State that must not accumulate, or get lost at high volume.
import { getEventListeners } from 'node:events';
import { agent } from '../../src/app/agent/define.js';
import { COPY_HEADER } from '../../src/base/bus/names.js';
import { capabilityTopology, inboxQueue, taskQueue } from '../../src/base/bus/topology.js';
import type { ReadyTask } from '../../src/core/queue/task/store-types.js';
import { capability } from '../../src/core/worker/capability.js';
import { ManualWorld } from '../../src/interfaces/testing/index.js';

let world: ManualWorld;
beforeEach(async () => {
  world = await ManualWorld.open();
});
afterEach(() => world.close());

it('a relay marks its copies as duplicates even when it sends many together', async () => {
  const { ports, dispatcher, config } = world.client.instance;
  const prefix = config.MUSTER_PREFIX;
  await world.until(ports.bus.declare(capabilityTopology(prefix, 'busy')));
  const task = (n: number): ReadyTask => ({
    id: `task-${n}`,
    capability: 'busy',
    priority: 2,
    attempt: 1,
    body: '{}',
    traceparent: '',
    root: `task-${n}`,
    hops: 0,
  });
  const sent = Array.from({ length: 1500 }, (_, n) => task(n));
  // As the relay does, since the broker may already have each of them.
  dispatcher.dispatch(sent, 4);
  await world.until(dispatcher.flushed());
  let marked = 0;
  for (let got = await ports.bus.get(taskQueue(prefix, 'busy', 2)); got;) {
    if (got.message.headers[COPY_HEADER] !== undefined) marked += 1;
    got.ack();
    got = await ports.bus.get(taskQueue(prefix, 'busy', 2));
  }
  expect(marked).toBe(sent.length);
});

it('a signal that outlives many waits has one listener for all of them', async () => {
  const { signal } = new AbortController();
  const { client } = world;
  const run = await world.until(client.run({ tasks: [{ capability: 'nobody' }] }));
  const waits = [client.outcome(run.tasks[0]!, signal), client.runOutcome(run.id, signal)];
  await world.until(client.cancel(run.tasks[0]!));
  await world.until(Promise.all(waits));
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
});

describe('[describe] the queues of a capability that no agent offers', () => {
  const queuesOf = async (name: string): Promise<(number | undefined)[]> => {
    const { ports, config } = world.client.instance;
    const { queues } = capabilityTopology(config.MUSTER_PREFIX, name);
    return Promise.all(queues.map(async (queue) => (await ports.bus.inspect(queue.name))?.messages));
  };
  const GONE = [undefined, undefined, undefined, undefined, undefined];

  it('are deleted when its last agent leaves, and declared again by the next', async () => {
    const review = capability('review-pr-17').handle(() => 'fine');
    const first = await world.until(agent('ann', review).start(world.client));
    await world.until(first.stop());
    await world.advance(20_000);
    expect(await queuesOf('review-pr-17')).toEqual(GONE);
    const { ports, config } = world.client.instance;
    expect(await ports.bus.inspect(inboxQueue(config.MUSTER_PREFIX, 'ann'))).toBeUndefined();
    const task = await world.until(world.client.submit('review-pr-17', {}));
    await world.until(agent('bob', review).start(world.client));
    expect(await world.until(world.client.result(task))).toBe('fine');
  });

  it('are kept while they hold tasks, and deleted once those are cancelled', async () => {
    const tasks = await Promise.all([1, 2, 3].map((n) => world.until(world.client.submit('nobody', { n }))));
    await world.advance(60_000);
    expect((await queuesOf('nobody'))[2]).toBe(3);
    for (const task of tasks) await world.until(world.client.cancel(task));
    await world.advance(60_000);
    expect(await queuesOf('nobody')).toEqual(GONE);
  });
});
