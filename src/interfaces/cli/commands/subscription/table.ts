// The table of durable subscriptions, in `muster subscription list` and `muster status`.
import type { SubscriptionState } from '../../../../core/messaging/subscriptions/contract.js';
import { errorLine } from '../../../../core/tasks/rules/error-line.js';
import { table } from '../../output/output.js';

export function subscriptionTable(subscriptions: readonly SubscriptionState[]): string[] {
  return table(
    ['subscription', 'patterns', 'backlog', 'state'],
    subscriptions.map((one) => [one.name, one.patterns.join(' ') || '-', String(one.backlog ?? '-'), stateOf(one)]),
  );
}

function stateOf({ attended, failure }: SubscriptionState): string {
  if (attended === false) return 'no subscriber';
  if (failure === undefined) return attended ? 'active' : 'unknown';
  return `retrying after attempt ${failure.attempt}: ${errorLine(failure.message ?? failure.code)}`;
}
