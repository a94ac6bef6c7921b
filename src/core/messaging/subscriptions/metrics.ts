// Metrics of subscriptions.
import type { Counts } from '../../../base/telemetry/define-event.js';
import {
  counter,
  gauge,
  histogram,
  many,
  type Now,
  readingFrom,
  USUAL,
} from '../../../base/telemetry/define-metric.js';
import type { SubscriptionState } from './contract.js';
import type { subscriptionEvents } from './events.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface SubscriptionSources {
  subscriptions?(): Now<readonly Pick<SubscriptionState, 'name' | 'backlog'>[]>;
}

const read = readingFrom<SubscriptionSources>();

export const eventsHandled = counter('muster_events_handled_total', 'Calls of the handlers of subscriptions.', {
  subscription: many,
  status: ['completed', 'retrying', 'dead'],
});
export const eventHandleSeconds = histogram(
  'muster_event_handle_seconds',
  'Duration of a call of the handler of a subscription.',
  USUAL,
  { subscription: many },
);
export const subscriptionBacklog = gauge(
  'muster_subscription_backlog',
  'Events that wait for a subscriber of a durable subscription, or in the queue of the trigger `trigger.NAME`.',
  { subscription: many },
  read('subscriptions', (all) =>
    all.flatMap(({ name, backlog }) => (backlog === undefined ? [] : [[{ subscription: name }, backlog] as const])),
  ),
);

export const counts: Counts<typeof subscriptionEvents> = {
  'subscription.handled': ({ subscription, status, duration_ms }, m) => {
    m.add(eventsHandled, { subscription, status });
    m.observeMs(eventHandleSeconds, { subscription }, duration_ms);
  },
};
