// `muster subscription list|unbind|delete`: manages durable subscriptions.

import { count } from '../../../../base/wording.js';
import { checked, perform } from '../../../operations/operation.js';
import { deleteSubscription, listSubscriptions, unbindPattern } from '../../../operations/subscriptions.js';
import type { Output } from '../../output/output.js';
import type { Args, Options } from '../../program/command.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { WHOLE_LIST } from '../../runtime/pages.js';
import { subscriptionTable } from './table.js';

export async function subscriptionList(output: Output): Promise<void> {
  return withClient(async (client) => {
    const { items: all } = await listSubscriptions.run(cliCaller(client), WHOLE_LIST);
    output.result(all, () => (all.length === 0 ? 'No durable subscriptions.' : subscriptionTable(all)));
  });
}

export async function subscriptionUnbind(output: Output, [name, pattern]: Args): Promise<void> {
  const given = checked(unbindPattern, { name, pattern }, 'The subscription');
  return withClient(async (client) => {
    const state = await perform(unbindPattern, cliCaller(client), given);
    output.result(state, () => subscriptionTable([state]));
  });
}

export async function subscriptionDelete(output: Output, [name]: Args, options: Options): Promise<void> {
  const given = checked(deleteSubscription, { name, force: options.force === true }, 'The subscription');
  return withClient(async (client) => {
    const deleted = await perform(deleteSubscription, cliCaller(client), given);
    output.result(deleted, () => `Deleted the subscription ${name} with ${count(deleted.deleted_events, 'event')}.`);
  });
}
