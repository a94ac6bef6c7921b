// Errors of notifications.
import { defineError } from '../../../base/errors/muster-error.js';

export const NotificationRuleNotFound = defineError(
  'NOTIFICATION_RULE_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string) => `No notification rule '${name}' is stored. 'muster notification list' lists the rules.`,
);
export const NotificationFailed = defineError(
  'NOTIFICATION_FAILED',
  { status: 502, retryable: true },
  (name: string, problem: string) =>
    `A notification was not delivered: ${problem}. Check the rule with 'muster notification test ${name}'.`,
);
