// The event collector on a real broker: one publisher cannot suppress another's events, and each event is stored once
// even if the store's response is lost.
import type { Channel } from 'amqplib';
import { exchangeName } from '../../../../src/base/bus/topology.js';
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import { overlay } from '../../../../src/base/overlay.js';
import { FeedCollector } from '../../../../src/core/messaging/events/collector.js';
import { EVENT_NUMBER } from '../../../../src/core/messaging/events/publish.js';
import type { FeedStore } from '../../../../src/core/messaging/events/redis-store.js';
import { FIRST_NUMBER } from '../../../../src/core/messaging/events/topics.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

let w: World;
let channel: Channel;
let collector: FeedCollector;
beforeEach(async () => {
  w = await world();
  channel = await (await w.amqp()).createChannel();
});
afterEach(async () => {
  await collector.stop();
  await w.close();
});

async function collect(into: (feed: FeedStore) => FeedStore = (feed) => feed): Promise<void> {
  const { ports, emitter } = w.client.instance;
  const { bus, clock, feed } = ports;
  collector = new FeedCollector({ bus, clock, emitter, feed: into(feed), prefix: w.prefix, maxPayload: 2 ** 20 });
  await collector.start();
}
/** Publishes as an authenticated user who ignores the protocol. */
function announce(event: string, said: object, headers: object = {}): void {
  channel.publish(exchangeName(w.prefix, 'event'), `event.${event}`, Buffer.from(JSON.stringify(said)), { headers });
}
async function kept(event: string): Promise<string[]> {
  const seen = async () => {
    const entries = await w.client.instance.ports.feed.read('0', 1000);
    return entries === 'lost' ? [] : entries.map((entry) => entry.event).filter((name) => /^(my\.|gap$)/.test(name));
  };
  return eventually(seen, (names) => names.includes(event));
}

it.each([1, 500, 1_000_000])(
  'a forged sequence number %d ahead suppresses no events and creates no gap',
  async (ahead) => {
    await collect();
    const source = w.client.instance.id;
    await w.client.publish('my.first', null);
    await kept('my.first');
    const number = FIRST_NUMBER + 1 + ahead;
    announce('my.forged', { event: 'my.forged', source }, { [EVENT_NUMBER]: number });
    await kept('my.forged');
    await w.client.publish('my.last', null);
    expect(await kept('my.last')).toEqual(['my.first', 'my.forged', 'my.last']);
  },
);

it("publishers cannot forge the feed's own events", async () => {
  await collect();
  for (const word of ['gap', 'ended', 'error']) announce(word, { event: word });
  announce('my.last', {});
  expect(await kept('my.last')).toEqual(['my.last']);
  for (const word of ['gap', 'ended', 'error'])
    await expect(async () => w.client.publish(word, null)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
});

it("stores an event once when the store's response is lost", async () => {
  let lost = 0;
  await collect((feed) =>
    overlay(feed, {
      async append(events) {
        await feed.append(events);
        lost += 1;
        if (lost <= 2) throw StoreUnavailable('the answer was lost');
      },
    }),
  );
  announce('my.stranger', { n: 1 });
  await w.client.publish('my.own', null);
  await eventually(
    () => lost,
    (times) => times > 2,
  );
  announce('my.last', {});
  expect((await kept('my.last')).sort()).toEqual(['my.last', 'my.own', 'my.stranger']);
});
