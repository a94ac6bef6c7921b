// The schemas of durable subscriptions.
import { z } from 'zod';
import { retryPolicy } from '../../../base/async/retry.js';

/** The name that the SDK gives, `<agent>.<name>` of an HTTP agent, or `trigger.<name>.<id>`. */
export const subscriptionName = z.string().regex(/^[a-z0-9][a-z0-9_/-]{0,62}(\.[a-z0-9_-]{1,63}){0,2}$/, {
  error: "use a name from 'muster subscription list'",
});

/** Every failure of an event counts as an attempt, and no limit applies to it. */
export const eventRetryPolicy = retryPolicy
  .pick({ max_attempts: true, base_ms: true, factor: true, cap_ms: true, never_retry: true })
  .extend({
    max_attempts: retryPolicy.shape.max_attempts.meta({
      description: 'Maximum number of attempts, including the first. Default 20.',
    }),
    base_ms: retryPolicy.shape.base_ms.meta({ description: 'Backoff before the second attempt. Default 200.' }),
    cap_ms: retryPolicy.shape.cap_ms.meta({ description: 'Maximum backoff. Default 60000.' }),
    never_retry: retryPolicy.shape.never_retry.meta({ description: 'Error codes that are never retried.' }),
  });
/** How a durable subscription retries an event. See docs/guides/events.md. */
export type EventRetryPolicy = z.infer<typeof eventRetryPolicy>;

export const subscriptionFailure = z.strictObject({
  at: z.string(),
  attempt: z.int(),
  code: z.string(),
  message: z.string().optional().meta({ description: "Absent for a tenant's event." }),
  retry_at: z.string().meta({ description: 'When the event is due again.' }),
});
export type SubscriptionFailure = z.infer<typeof subscriptionFailure>;

export const subscriptionState = z.strictObject({
  name: z.string(),
  patterns: z.array(z.string()),
  backlog: z.int().optional().meta({
    description:
      'The events that wait for a subscriber, without those that are running or wait for a retry. Absent if RabbitMQ is unavailable.',
  }),
  attended: z.boolean().optional().meta({ description: 'Whether a subscriber is connected. Absent like `backlog`.' }),
  failure: subscriptionFailure.optional().meta({ description: 'Set while an event waits for its retry.' }),
});
export type SubscriptionState = z.infer<typeof subscriptionState>;
