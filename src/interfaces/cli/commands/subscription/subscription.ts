// `muster subscription list|unbind|delete`: manages durable subscriptions.

import { count } from '../../../../base/wording.js';
import { deleteSubscription, listSubscriptions, unbindPattern } from '../../../operations/subscriptions.js';
import { performs } from '../../program/performs.js';
import { subscriptionTable } from './table.js';

export const subscriptionList = performs(listSubscriptions, ({ output, answer: { items: all } }) => {
  output.result(all, () => (all.length === 0 ? 'No durable subscriptions.' : subscriptionTable(all)));
});

export const subscriptionUnbind = performs(unbindPattern, ({ output, answer: state }) => {
  output.result(state, () => subscriptionTable([state]));
});

export const subscriptionDelete = performs(deleteSubscription, ({ output, answer: deleted, given: { name } }) => {
  output.result(deleted, () => `Deleted the subscription ${name} with ${count(deleted.deleted_events, 'event')}.`);
});
