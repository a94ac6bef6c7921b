// Which unused queues are removed and which are kept. Runs on a manual clock.

import type { EventRecord } from '../../../src/app/catalog.js';
import { UnusedQueues } from '../../../src/app/manager/unused-queues.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import {
  baseTopology,
  capabilityTopology,
  exchangeName,
  malformedQueue,
  taskKey,
  taskQueue,
} from '../../../src/base/bus/topology.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../src/core/emitter.js';
import { StoredData } from '../../../src/interfaces/testing/stored-data.js';
import { eventually } from '../../support/eventually.js';
import { aContext, aTask, CANCEL } from '../../support/task-stage.js';
import { aCapability, aCard } from '../registry/store-world.js';

const PREFIX = 'unused';
const QUEUE = taskQueue(PREFIX, 'build', 2);

function stage(kept: readonly string[] = [], known = 'build') {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const ports = portsOf(world);
  const emitter = createEmitter('m-1', clock);
  const told: EventRecord[] = [];
  emitter.on((record) => told.push(record));
  const isOffered = (capability: string): boolean => new StoredData(world).isOffered(capability);
  const unused = new UnusedQueues({
    ...ports,
    emitter,
    isOffered,
    prefix: PREFIX,
    idleMs: 0,
    known: async () => [known],
    kept,
  }).service();
  /** Advances the clock until the condition holds. */
  const until = (holds: () => Promise<boolean> | boolean) =>
    eventually(
      () => {
        clock.advance(100);
        return holds();
      },
      (isSo) => isSo,
      { everyMs: 0 },
    );
  return { world, ports, unused, told, until };
}

it("keeps the queue of malformed messages when it removes those of the capability 'unknown'", async () => {
  const { ports, unused, told, until } = stage([], 'unknown');
  const { bus } = ports;
  await bus.declare(baseTopology(PREFIX));
  await bus.declare(capabilityTopology(PREFIX, 'unknown'));
  unused.start();
  await until(() => told.some(({ event }) => event === 'queue.removed'));
  await until(async () => (await bus.inspect(taskQueue(PREFIX, 'unknown', 3))) === undefined);
  await unused.stop();
  expect(await bus.inspect(malformedQueue(PREFIX))).toBeDefined();
});

it('requeues messages that it cannot republish, and keeps the queue', async () => {
  const { world, ports, unused, told, until } = stage();
  const { bus, tasks } = ports;
  // The task exchange was deleted, so nothing can be published to it.
  await bus.declare({ ...capabilityTopology(PREFIX, 'build'), bindings: [] });
  for (const id of ['ended', 'waits', 'waits-too']) {
    await tasks.submit(aTask(id), aContext(), 'd');
    await bus.publish({ exchange: '', routingKey: QUEUE, messageId: id, body: Buffer.from('{}') });
  }
  await tasks.cancel('ended', CANCEL);
  unused.start();
  await until(() => told.some(({ event }) => event === 'loop.failed'));
  expect(await bus.inspect(QUEUE)).toEqual({ messages: 2, consumers: 0 });
  expect(world.broker.messagesIn(QUEUE).map(({ messageId }) => messageId)).toEqual(['waits', 'waits-too']);
  await unused.stop();
});

it('republishes each message of an unfinished task once, in order', async () => {
  const { world, ports, unused, told, until } = stage();
  const { bus, tasks } = ports;
  await bus.declare(baseTopology(PREFIX));
  await bus.declare(capabilityTopology(PREFIX, 'build'));
  const ids = Array.from({ length: 450 }, (_, n) => `t${n}`);
  for (const id of ids) {
    await tasks.submit(aTask(id), aContext(), 'd');
    await bus.publish({ exchange: '', routingKey: QUEUE, messageId: id, body: Buffer.from('{}') });
  }
  for (const id of ids.slice(-50)) await tasks.cancel(id, CANCEL);
  const publish = jest.spyOn(bus, 'publish');
  unused.start();
  await until(() => told.filter(({ event }) => event === 'task.duplicate').length === 50);
  await unused.stop();
  expect(publish).toHaveBeenCalledTimes(400);
  expect(world.broker.messagesIn(QUEUE).map(({ messageId }) => messageId)).toEqual(ids.slice(0, 400));
});

it('lets a large cancellation finish before it sweeps, and so republishes none of its messages', async () => {
  const { ports, unused, until } = stage();
  const { bus, tasks, agents } = ports;
  await bus.declare(baseTopology(PREFIX));
  await bus.declare(capabilityTopology(PREFIX, 'build'));
  const ids = Array.from({ length: 3000 }, (_, n) => `t${n}`);
  for (const id of ids) {
    await tasks.submit(aTask(id), aContext(), 'd');
    await bus.publish({ exchange: '', routingKey: QUEUE, messageId: id, body: Buffer.from('{}') });
  }
  const [publish, checks] = [jest.spyOn(bus, 'publish'), jest.spyOn(agents, 'finishQueueCleanup')];
  unused.start();
  for (const check of [1, 2, 3]) {
    for (const id of ids.splice(-1000)) await tasks.cancel(id, CANCEL);
    await until(() => checks.mock.calls.length >= check);
  }
  await until(async () => (await bus.inspect(QUEUE)) === undefined);
  await unused.stop();
  expect(publish).not.toHaveBeenCalled();
});

it('keeps the queues of an agent that joined without reserving them, as after a lost lease', async () => {
  const { ports, unused, told, until } = stage();
  const { bus, agents } = ports;
  await bus.declare(baseTopology(PREFIX));
  await bus.declare(capabilityTopology(PREFIX, 'build'));
  unused.start();
  await until(async () => (await bus.inspect(QUEUE))?.consumers === 1);
  await agents.join(aCard('old', { capabilities: [aCapability('build')] }), 'old-1', 'full', 60_000);
  await until(async () => (await bus.inspect(QUEUE))?.consumers !== 1);
  await bus.publish({
    exchange: exchangeName(PREFIX, 'task'),
    routingKey: taskKey('build', 2),
    body: Buffer.from('{}'),
  });
  await unused.stop();
  expect(told.filter(({ event }) => event === 'queue.removed')).toEqual([]);
  expect(await bus.inspect(QUEUE)).toEqual({ messages: 1, consumers: 0 });
});

it('checks missing queues only once while a sibling queue has messages, and still removes them later', async () => {
  const { ports, unused, told, until } = stage();
  const { bus } = ports;
  const topology = capabilityTopology(PREFIX, 'build');
  await bus.declare(baseTopology(PREFIX));
  await bus.declare({
    ...topology,
    queues: topology.queues.filter(({ name }) => name === QUEUE),
    bindings: [],
    taps: [],
  });
  await bus.publish({ exchange: '', routingKey: QUEUE, body: Buffer.from('{}') });
  const inspect = jest.spyOn(bus, 'inspect');
  const asked = (queue: string): number => inspect.mock.calls.filter(([name]) => name === queue).length;
  const missing = taskQueue(PREFIX, 'build', 0);
  unused.start();
  await until(() => asked(QUEUE) >= 5);
  expect(asked(missing)).toBe(1);
  await bus.declare(topology);
  (await bus.get(QUEUE))!.ack();
  await until(() => told.some(({ event }) => event === 'queue.removed'));
  expect(await bus.inspect(missing)).toBeUndefined();
  await unused.stop();
});

it('keeps the queues of pools that scale to zero, and declares them if they are missing', async () => {
  const { ports, unused, told, until } = stage(['review', 'deploy']);
  const { bus } = ports;
  await bus.declare(baseTopology(PREFIX));
  for (const capability of ['build', 'review']) await bus.declare(capabilityTopology(PREFIX, capability));
  const kept = ['review', 'deploy'].flatMap((name) => ([0, 1, 2, 3] as const).map((p) => taskQueue(PREFIX, name, p)));
  unused.start();
  await until(() => told.some(({ event }) => event === 'queue.removed'));
  const later = ports.clock.now() + 3 * 60_000;
  await until(() => ports.clock.now() > later);
  await unused.stop();
  expect(told).toMatchObject([{ event: 'queue.removed', capability: 'build' }]);
  for (const queue of kept) expect([queue, await bus.inspect(queue)]).toEqual([queue, { messages: 0, consumers: 0 }]);
});
