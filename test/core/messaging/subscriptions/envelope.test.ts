// Events that another program publishes, with or without Muster's envelope.
import type { TopicEvent } from '../../../../src/core/messaging/events/topics.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

it.each([
  [{ order: 7 }, { order: 7 }],
  [
    { event: 'paid', order: 7 },
    { event: 'paid', order: 7 },
  ],
  [
    [1, 2],
    [1, 2],
  ],
  [null, null],
  [{ event: 'order.paid', data: 7 }, 7],
])('the body %j gives the data %j, also in a retry', async (body, data) => {
  const fleet = new VirtualFleet();
  const client = await fleet.connect();
  const heard: TopicEvent[] = [];
  const failOnce = (event: TopicEvent): void => {
    if (heard.push(event) === 1) throw new Error('The ledger is down.');
  };
  await client.subscribe('order.*', failOnce, { durable: 'billing' });
  const message = { exchange: 'muster.event', routingKey: 'event.order.paid', messageId: 'one' };
  await fleet.until(client.instance.ports.bus.publish({ ...message, body: Buffer.from(JSON.stringify(body)) }));
  await fleet.until(() => heard[1]!);
  expect(heard).toMatchObject([
    { event: 'order.paid', data },
    { event: 'order.paid', data },
  ]);
});
