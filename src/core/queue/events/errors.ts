// Errors of topic subscriptions.
import { defineError } from '../../../base/errors/muster-error.js';

export const SubscriptionNotFound = defineError(
  'SUBSCRIPTION_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string) => `The subscription '${name}' does not exist, or has expired. Create it again.`,
);
