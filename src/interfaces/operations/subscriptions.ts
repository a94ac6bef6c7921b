// Operations on durable subscriptions: list them, remove a pattern, and delete one.
import { z } from 'zod';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { subscriptionName, subscriptionState } from '../../core/messaging/subscriptions/contract.js';
import * as subscriptions from '../../core/messaging/subscriptions/operate.js';
import type { Change } from './journaled.js';
import { operation } from './operation.js';

const state = gives('Subscription', subscriptionState);
const params = z.strictObject({ name: subscriptionName });

const changed = (action: string, name: string): Change => ({
  action,
  object: name,
  async state(stores) {
    const found = (await stores.subscriptions.list()).find((one) => one.name === name);
    return found && { patterns: found.patterns };
  },
});

export const listSubscriptions = operation({
  id: 'listSubscriptions',
  path: 'GET /api/v1/subscriptions',
  command: 'subscription list',
  role: 'viewer',
  summary: 'Durable subscriptions, with their patterns, backlog and current failure',
  input: z.strictObject(pageQuery),
  output: page('SubscriptionPage', state),
  answer: 'A page of subscriptions, sorted by name.',
  errors: ['BROKER_UNAVAILABLE'],
  run: async ({ client }, at) =>
    pageByKey('subscriptions', await subscriptions.listSubscriptions(client.instance), ({ name }) => name, at),
});

export const unbindPattern = operation({
  id: 'unbindPattern',
  path: 'POST /api/v1/subscriptions/{name}/unbind',
  command: 'subscription unbind',
  role: 'operator',
  summary: 'Remove a pattern from a subscription; the events in its backlog stay',
  params,
  input: takes(
    'PatternRemoval',
    z.strictObject({ pattern: z.string().meta({ description: 'The pattern to remove.' }) }),
  ),
  output: state,
  answer: 'The subscription.',
  errors: ['SUBSCRIPTION_NOT_FOUND', 'BROKER_UNAVAILABLE', 'NOT_SUPPORTED'],
  changes: ({ name }) => changed('subscription.unbind', name),
  run: ({ client }, { name, pattern }) => subscriptions.unbindPattern(client.instance, name, pattern),
});

export const deleteSubscription = operation({
  id: 'deleteSubscription',
  path: 'DELETE /api/v1/subscriptions/{name}',
  command: 'subscription delete',
  role: 'operator',
  summary: 'Delete a subscription whose subscribers have stopped',
  params,
  input: takes(
    'SubscriptionDeletion',
    z.strictObject({
      force: z.boolean().default(false).meta({ description: 'Also delete the events in its backlog.' }),
    }),
  ),
  output: gives('DeletedSubscription', z.strictObject({ name: z.string(), deleted_events: z.int() })),
  answer: 'The subscription was deleted. Its dead letters stay.',
  errors: ['SUBSCRIPTION_NOT_FOUND', 'SUBSCRIPTION_IN_USE', 'BROKER_UNAVAILABLE'],
  changes: ({ name }) => changed('subscription.delete', name),
  run: async ({ client }, { name, force }) => ({
    name,
    deleted_events: await subscriptions.deleteSubscription(client.instance, name, force),
  }),
});

export const operations = [listSubscriptions, unbindPattern, deleteSubscription];
