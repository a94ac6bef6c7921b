// Durable subscriptions: their patterns, backlogs, retries and dead letters.
import { deliveryOf, NonRetryableError, RetryAfterError, type SubscribeOptions } from 'muster';
import { eventually } from '../../support/eventually.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

/** Outlasts the snapshot. The restored message waits this long again. */
const RETRY_MS = 10_000;

/** Subscribes to the topics that begin with `name`, until `count` events have arrived. Each fails with `error`, if given. */
async function receive(s: Stage, name: string, count: number, options: SubscribeOptions = {}, error?: Error) {
  const received: { data: unknown; id: string; attempt: number }[] = [];
  const subscription = await s.client.subscribe(
    `${name}.*`,
    (event) => {
      const { id, attempt } = deliveryOf(event);
      received.push({ data: event.data, id, attempt });
      if (error !== undefined) throw error;
    },
    { durable: name, ...options },
  );
  await eventually(
    () => received.length,
    (length) => length >= count,
  );
  await subscription.cancel();
  return received;
}

export const createSubscription = (s: Stage, name: string, options?: SubscribeOptions) => receive(s, name, 0, options);
export const nextEvents = async (s: Stage, name: string, count: number, options?: SubscribeOptions) =>
  (await receive(s, name, count, options)).map(({ data }) => data);

async function failOnce(s: Stage, name: string, error: Error): Promise<void> {
  await s.client.publish(`${name}.due`, 'order 7');
  const [first] = await receive(s, name, 1, {}, error);
  s.notes.event = first!.id;
}

export const subscriptions: Scenario[] = [
  {
    name: 'an ordered subscription with a backlog',
    since: '0.4.0',
    async arrange(s) {
      await createSubscription(s, 'bookings', { concurrency: 1 });
      for (const number of [1, 2, 3]) await s.client.publish('bookings.made', number);
    },
    async check(s) {
      expect((await s.http.ask('GET /api/v1/subscriptions')).body.items).toContainEqual(
        expect.objectContaining({ name: 'bookings', patterns: ['bookings.*'], backlog: 3 }),
      );
      expect(await nextEvents(s, 'bookings', 3, { concurrency: 1 })).toEqual([1, 2, 3]);
    },
  },
  {
    name: 'the dead letter of an event',
    since: '0.4.0',
    async arrange(s) {
      await createSubscription(s, 'invoices');
      await failOnce(s, 'invoices', new NonRetryableError('The address is missing'));
    },
    async check(s) {
      const select = { subscription: 'invoices' };
      const { body } = await s.http.ask('POST /api/v1/dead-letters/replay', { body: { select } });
      expect(body).toMatchObject({ redriven: 1, refused: [] });
      expect(await receive(s, 'invoices', 1)).toEqual([{ data: 'order 7', id: s.notes.event, attempt: 1 }]);
    },
  },
  {
    name: 'an event that waits for its retry',
    since: '0.4.0',
    isLast: true,
    arrange: (s) => createSubscription(s, 'shipments'),
    whileDown: (s) => failOnce(s, 'shipments', new RetryAfterError('The carrier is busy', RETRY_MS)),
    async check(s) {
      expect(await receive(s, 'shipments', 1)).toEqual([{ data: 'order 7', id: s.notes.event, attempt: 2 }]);
    },
  },
];
