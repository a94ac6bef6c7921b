// A deployment that changes the patterns of a durable subscription neither loses nor misdirects an event.
import * as fc from 'fast-check';
import { z } from 'zod';
import { subscriptionTopology } from '../../../../src/base/bus/topology.js';
import { matchesTopic } from '../../../../src/core/messaging/events/rules.js';
import { listSubscriptions } from '../../../../src/core/messaging/subscriptions/operate.js';
import { type Client, type SubscribeOptions, topic } from '../../../../src/index.js';
import { caseCount } from '../../../support/seeds.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

let fleet: VirtualFleet;
let client: Client;
let heard: { data: unknown; isOwn: boolean }[];
async function reset(): Promise<void> {
  fleet = new VirtualFleet();
  client = await fleet.connect();
  heard = [];
}
beforeEach(reset);

const deadEvents = () => fleet.broker.messagesIn('muster.dlq.unknown').map(({ body }) => JSON.parse(String(body)).data);

async function replica(patterns: readonly string[], options: SubscribeOptions, topology = 'create'): Promise<Client> {
  const subscriber = await fleet.connect('billing', { MUSTER_TOPOLOGY: topology });
  await subscriber.subscribe(
    patterns,
    ({ event, data }) => void heard.push({ data, isOwn: patterns.some((pattern) => matchesTopic(pattern, event)) }),
    { durable: 'billing', retry: { max_attempts: 1 }, ...options },
  );
  return subscriber;
}

const deployments = fc.record({
  next: fc.constantFrom(['order.*'], ['order.paid', 'order.refunded']),
  options: fc.record({ replace: fc.boolean(), concurrency: fc.constantFrom(1, 4) }),
  topology: fc.constantFrom('create', 'check'),
  oldReplicas: fc.integer({ min: 1, max: 3 }),
  restartsOld: fc.boolean(),
  stopsOld: fc.boolean(),
  topics: fc.array(fc.constantFrom('order.paid', 'order.refunded'), { minLength: 1, maxLength: 8 }),
});

it('gives each event once to a handler that has subscribed to it, and spends no attempt', () =>
  fc.assert(
    fc.property(deployments, async ({ next, options, topology, oldReplicas, restartsOld, stopsOld, topics }) => {
      await reset();
      const old: Client[] = [];
      while (old.length < oldReplicas) old.push(await replica(['order.paid'], options, topology));
      await replica(next, options, topology);
      if (restartsOld) old.push(await replica(['order.paid'], options, topology));
      for (const [n, topic] of topics.entries()) await client.publish(topic, n);
      await fleet.pass(1000);
      if (stopsOld || options.concurrency > 1) for (const one of old) await fleet.until(one.close());
      await fleet.until(() => heard.length + deadEvents().length >= topics.length);
      if (options.concurrency > 1) heard.sort((a, b) => Number(a.data) - Number(b.data));
      expect(heard).toEqual(topics.map((_, data) => ({ data, isOwn: true })));
    }),
    { numRuns: caseCount(100) },
  ));

it('removes the new pattern after a rollback, and keeps its events as dead letters', async () => {
  const options = { replace: true };
  await fleet.until((await replica(['order.paid'], options)).close());
  const next = await replica(['order.*'], options);
  await replica(['order.paid'], options);
  await fleet.until(next.close());
  await client.publish('order.refunded', 1);
  await fleet.until(() => deadEvents().length > 0, 200_000);
  expect([heard, await listSubscriptions(client.instance)]).toMatchObject([[], [{ patterns: ['order.paid'] }]]);
});

it('still shares the events of subscribers that only add their own patterns', async () => {
  await replica(['order.paid'], {});
  await fleet.until((await replica(['order.refunded'], {})).close());
  await client.publish('order.refunded', 1);
  await fleet.until(() => heard.length > 0);
  expect(heard).toEqual([{ data: 1, isOwn: false }]);
});

it('still gives the waiting events of a replaced pattern to the new release', async () => {
  await fleet.until((await replica(['order.paid'], {})).close());
  await client.publish('order.paid', 1);
  await replica(['payment.received'], { replace: true });
  await fleet.until(() => heard.length > 0);
  expect(heard).toEqual([{ data: 1, isOwn: false }]);
});

it('keeps the pattern of a standby of the next release when the active replica restarts', async () => {
  const options = { replace: true, concurrency: 1 };
  const active = await replica(['order.paid'], options);
  await replica(['order.paid', 'order.refunded'], options);
  await fleet.until(active.close());
  await replica(['order.paid'], options);
  await client.publish('order.refunded', 1);
  await fleet.until(() => heard.length > 0);
  expect(heard).toEqual([{ data: 1, isOwn: true }]);
});

it('binds a replaced pattern again when the release that replaced it is withdrawn', async () => {
  await replica(['order.paid', 'order.sent'], {});
  await fleet.until((await replica(['order.paid', 'order.refunded'], { replace: true })).close());
  await fleet.until(fleet.sleep(160_000), 170_000);
  await client.publish('order.sent', 1);
  await fleet.until(() => heard.length > 0);
  expect(heard).toEqual([{ data: 1, isOwn: true }]);
});

it('lets no event of a withdrawn release block an ordered subscription', async () => {
  await replica(['order.paid'], { concurrency: 1 });
  await fleet.until((await replica(['order.*'], { concurrency: 1 })).close());
  for (const [n, topic] of ['order.refunded', 'order.refunded', 'order.paid'].entries()) await client.publish(topic, n);
  await fleet.until(() => heard.length > 0, 140_000);
  expect([heard, deadEvents()]).toEqual([[{ data: 2, isOwn: true }], [0, 1]]);
});

it.each(['4.2', '4.3'] as const)(
  'on RabbitMQ %s, lets no event of a pattern without recorded use block an ordered subscription',
  async (version) => {
    fleet = new VirtualFleet(version);
    client = await fleet.connect();
    // As release 0.4.0 leaves a subscription.
    const { bus, subscriptions } = client.instance.ports;
    await bus.declare(subscriptionTopology('muster', 'billing', ['order.refunded']), 'once');
    await subscriptions.change('billing', { bound: ['order.refunded'] });
    const paid = topic('order.paid', { data: z.number() });
    await client.subscribe(paid, ({ data }) => void heard.push({ data, isOwn: true }), {
      durable: 'billing',
      concurrency: 1,
    });
    for (const [n, name] of ['order.refunded', 'order.paid'].entries()) await client.publish(name, n);
    for (let minutes = 0; minutes < 30 && heard.length === 0; minutes++)
      for (let step = 0; step < 60; step++) {
        fleet.clock.advance(1000);
        await fleet.pass(0);
      }
    expect([heard, deadEvents()]).toEqual([[{ data: 1, isOwn: true }], [0]]);
  },
);
