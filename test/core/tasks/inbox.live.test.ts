// The inbox of an agent that left, in memory and on RabbitMQ: no message is lost, even if emptying it fails or repeats.

import { MemoryBroker } from '../../../src/base/bus/memory/broker.js';
import type { Bus } from '../../../src/base/bus/port.js';
import { baseTopology, exchangeName, inboxQueue, inboxTopology, rescueQueue } from '../../../src/base/bus/topology.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { emptyInbox } from '../../../src/core/queue/deliver/copy.js';
import { eventually } from '../../support/eventually.js';
import { world } from '../../support/world.js';

const opened = {
  'in memory': async () => {
    const broker = new MemoryBroker();
    return { bus: broker.connect(), prefix: 'test', close: async () => broker.close() };
  },
  'on RabbitMQ': async () => {
    const w = await world();
    return { bus: w.client.instance.ports.bus, prefix: w.prefix, close: () => w.close() };
  },
};

describe.each(Object.entries(opened))('an inbox %s whose agent left', (_, open) => {
  let bus: Bus;
  let prefix: string;
  let close: () => Promise<void>;
  beforeEach(async () => {
    ({ bus, prefix, close } = await open());
    await bus.declare(baseTopology(prefix));
    await bus.declare(inboxTopology(prefix, 'gone'));
  });
  afterEach(() => close());

  const place = (task: object) =>
    bus.publish({
      exchange: exchangeName(prefix, 'agent'),
      routingKey: 'gone',
      body: Buffer.from(JSON.stringify(task)),
    });
  const holds = (queue: string, messages: number) =>
    eventually(
      () => bus.inspect(queue),
      (seen) => seen?.messages === messages,
      { withinMs: 15_000 },
    );

  it('keeps addressed tasks across any number of checks, and releases the rest', async () => {
    await place({ assigned_to: 'gone' });
    await place({});
    // RabbitMQ would drop a message that was requeued more than twenty times.
    for (let look = 0; look < 26; look++) await emptyInbox({ bus, prefix }, 'gone');
    await holds(inboxQueue(prefix, 'gone'), 1);
    await holds(rescueQueue(prefix), 1);
    const kept = await bus.get(inboxQueue(prefix, 'gone'));
    expect(kept?.message.body.toString()).toBe('{"assigned_to":"gone"}');
    kept!.ack();
  });
});

it('reports an inbox that is deleted during the check as missing', async () => {
  const prefix = 'test';
  const broker = new MemoryBroker({ clock: new ManualClock() });
  const [manager, agent] = [broker.connect(), broker.connect()];
  await agent.declare(baseTopology(prefix));
  await agent.declare(inboxTopology(prefix, 'gone'));
  const emptied = emptyInbox({ bus: manager, prefix }, 'gone');
  await agent.removeQueue(inboxQueue(prefix, 'gone'));
  expect(await emptied).toBe(false);
});

it('requeues a message that cannot be moved, for the next check', async () => {
  const prefix = 'test';
  const bus = new MemoryBroker({ clock: new ManualClock() }).connect();
  await bus.declare(baseTopology(prefix));
  const inbox = inboxTopology(prefix, 'gone');
  // Unbound, so that nothing can be republished to it.
  await bus.declare({ ...inbox, bindings: [] });
  const queue = inboxQueue(prefix, 'gone');
  await bus.publish({ exchange: '', routingKey: queue, body: Buffer.from('{"assigned_to":"gone"}') });
  await expect(emptyInbox({ bus, prefix }, 'gone')).rejects.toMatchObject({ code: 'UNROUTABLE' });
  expect(await bus.inspect(queue)).toMatchObject({ messages: 1 });
});
