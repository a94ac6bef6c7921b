// Errors of topic subscriptions.
import { defineError } from '../../../base/errors/muster-error.js';

export const SubscriptionNotFound = defineError(
  'SUBSCRIPTION_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string, next: string) => `The subscription '${name}' does not exist, or has expired. ${next}.`,
);
export const SubscriptionInUse = defineError(
  'SUBSCRIPTION_IN_USE',
  { status: 409, retryable: false },
  (name: string, why: string, next: string) => `The subscription '${name}' was not deleted: ${why}. Next: ${next}.`,
);
export const SubscriptionAbandoned = defineError(
  'SUBSCRIPTION_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string, days: number) =>
    `The subscription '${name}' was deleted after ${days} days without a subscriber. Start a subscriber with that name, and replay the dead letter.`,
);
