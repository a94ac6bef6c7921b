// Tasks that were published before any agent offered their capability.

import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { baseTopology, exchangeName, taskKey, taskQueue, unroutedQueue } from '../../../src/base/bus/topology.js';
import { createEmitter } from '../../../src/core/emitter.js';
import { ParkedTasks } from '../../../src/core/queue/deliver/parked-tasks.js';

const PREFIX = 'parked';

it('declares a queue once for all tasks that are parked for it', async () => {
  const ports = portsOf(new MemoryWorld());
  const { bus, clock } = ports;
  await bus.declare(baseTopology(PREFIX));
  const message = { exchange: exchangeName(PREFIX, 'task'), routingKey: taskKey('build', 2), body: Buffer.from('{}') };
  await Promise.all(Array.from({ length: 50 }, (_, i) => bus.publish({ ...message, messageId: `t-${i}` })));

  const declare = jest.spyOn(bus, 'declare');
  const emitter = createEmitter('m-1', clock);
  const parked = new ParkedTasks({ ...ports, prefix: PREFIX, emitter, isOffered: () => true, isLazy: () => false });
  const deliveries = await Promise.all(Array.from({ length: 50 }, () => bus.get(unroutedQueue(PREFIX))));
  await Promise.all(deliveries.map((delivery) => parked.take(delivery!)));
  expect(declare).toHaveBeenCalledTimes(1);
  expect(await bus.inspect(taskQueue(PREFIX, 'build', 2))).toMatchObject({ messages: 50 });
  parked.stop();
  await ports.close();
});
