// `muster subscription list|unbind|delete`: manages durable subscriptions.

import { count } from '../../../../base/wording.js';
import { checked } from '../../../operations/operation.js';
import { deleteSubscription, listSubscriptions, unbindPattern } from '../../../operations/subscriptions.js';
import type { Output } from '../../output/output.js';
import type { Args, Options } from '../../program/command.js';
import { invoke } from '../../runtime/caller.js';
import { WHOLE_LIST } from '../../runtime/pages.js';
import { subscriptionTable } from './table.js';

export async function subscriptionList(output: Output): Promise<void> {
  const { items: all } = await invoke(listSubscriptions, WHOLE_LIST);
  output.result(all, () => (all.length === 0 ? 'No durable subscriptions.' : subscriptionTable(all)));
}

export async function subscriptionUnbind(output: Output, [name, pattern]: Args): Promise<void> {
  const given = checked(unbindPattern, { name, pattern }, 'The subscription');
  const state = await invoke(unbindPattern, given);
  output.result(state, () => subscriptionTable([state]));
}

export async function subscriptionDelete(output: Output, [name]: Args, options: Options): Promise<void> {
  const given = checked(deleteSubscription, { name, force: options.force === true }, 'The subscription');
  const deleted = await invoke(deleteSubscription, given);
  output.result(deleted, () => `Deleted the subscription ${name} with ${count(deleted.deleted_events, 'event')}.`);
}
