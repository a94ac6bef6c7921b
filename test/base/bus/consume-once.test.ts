// How long a short-lived consumer waits for messages that the queue does not hold. bus.suite.ts tests what it returns.
import { setImmediate as turn } from 'node:timers/promises';
import { consumeOnce } from '../../../src/base/bus/consume-once.js';
import { MemoryBroker } from '../../../src/base/bus/memory/broker.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';

it.each([
  { subscribeMs: 0, waitMs: 50 },
  { subscribeMs: 25, waitMs: 50 },
  { subscribeMs: 80, waitMs: 160 },
  { subscribeMs: 2000, waitMs: 300 },
])('waits $waitMs ms for missing messages if subscribing took $subscribeMs ms', async ({ subscribeMs, waitMs }) => {
  const clock = new ManualClock();
  const bus = new MemoryBroker({ clock }).connect();
  await bus.declare({ exchanges: [], queues: [{ name: 'q', kind: 'quorum' }], bindings: [] });
  const publish = (body: string) => bus.publish({ exchange: '', routingKey: 'q', body: Buffer.from(body) });
  const advance = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await turn();
  };

  const fetching = consumeOnce(bus, clock, 'q', 3);
  await advance(subscribeMs);
  await advance(waitMs - 1);
  await publish('in time');
  await advance(0);
  await advance(1);
  await publish('late');
  await advance(0);

  expect((await fetching).map(({ message }) => message.body.toString())).toEqual(['in time']);
  expect(await bus.inspect('q')).toMatchObject({ messages: 1 });
});
