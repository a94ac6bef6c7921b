// Events of subscriptions: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const subscriptionEvents = {
  /**
   * A call of a subscription's handler ended. `subscription`: its durable name, or else its pattern. `dead`: the event
   * became a dead letter, or without `durable`, is lost. Not published.
   */
  'subscription.handled': event<{
    readonly subscription: string;
    readonly status: 'completed' | 'retrying' | 'dead';
    readonly attempt: number;
    readonly duration_ms: number;
  }>({
    level: 'debug',
    message: (e) => `subscription ${e.subscription}, attempt ${e.attempt}: ${e.status} after ${e.duration_ms} ms`,
  }),
  /** A durable subscription made an event a dead letter. Muster's own events have no `id`. Not published. */
  'subscription.gave_up': event<{
    readonly subscription: string;
    readonly topic?: string | undefined;
    readonly id?: string | undefined;
    readonly attempts: number;
    readonly error: string;
  }>({
    level: 'error',
    message: ({ subscription, topic = 'without a topic', attempts, error }) =>
      `the event '${topic}' became a dead letter in attempt ${attempts}: ${error}. Next: muster dlq list --subscription ${subscription}`,
  }),
  /** The event of a replayed dead letter was handled, or with `error`, became a dead letter again. */
  'subscription.replayed': event<{ readonly subscription: string; readonly letter: string; readonly error?: string }>({
    level: 'debug',
    message: (e) => `the replay of ${e.letter} to ${e.subscription} ${e.error === undefined ? 'completed' : 'failed'}`,
  }),
};
