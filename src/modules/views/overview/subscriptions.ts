// The durable subscriptions in the overview, and those that need attention.

import { MusterError } from '../../../base/errors/muster-error.js';
import { count } from '../../../base/wording.js';
import type { SubscriptionState } from '../../../core/messaging/subscriptions/contract.js';
import { statesOf } from '../../../core/messaging/subscriptions/operate.js';
import { errorLine } from '../../../core/tasks/rules/error-line.js';
import type { Need } from './contract.js';
import type { OverviewReader } from './ports.js';

const MAX_SUBSCRIPTIONS = 200;

/** Without backlogs while RabbitMQ is unavailable, or does not show them to this user. */
export async function readSubscriptions(stores: OverviewReader, nowMs: number, hasBroker: boolean) {
  const stored = (await stores.subscriptions.list()).slice(0, MAX_SUBSCRIPTIONS);
  const prefix = stores.config.MUSTER_PREFIX;
  return statesOf(stored, prefix, nowMs, hasBroker ? stores.inspectQueues : undefined).catch((error) => {
    if (!(error instanceof MusterError && error.code.startsWith('BROKER_'))) throw error;
    return statesOf(stored, prefix, nowMs, undefined);
  });
}

export function subscriptionNeeds({ name, backlog = 0, attended, failure }: SubscriptionState): Need[] {
  const waiting = `${count(backlog, 'event')} ${backlog === 1 ? 'is' : 'are'} waiting`;
  const common = { subscription: name, command: 'muster subscription list' };
  if (attended === false && backlog > 0)
    return [
      {
        kind: 'no_subscriber',
        title: `Subscription ${name} has no subscriber, ${waiting}`,
        note: `Start a subscriber. If the subscription is no longer needed, run 'muster subscription delete ${name} --force'.`,
        count: backlog,
        ...common,
      },
    ];
  if (failure === undefined) return [];
  return [
    {
      kind: 'subscription_failing',
      title: `Subscription ${name} is retrying an event${backlog > 0 ? `, ${waiting}` : ''}`,
      detail: failure.message === undefined ? failure.code : errorLine(failure.message),
      note: `Attempt ${failure.attempt} has failed. The event becomes a dead letter if its last attempt fails.`,
      last_at: failure.at,
      count: backlog + 1,
      ...common,
    },
  ];
}
