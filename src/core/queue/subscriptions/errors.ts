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
