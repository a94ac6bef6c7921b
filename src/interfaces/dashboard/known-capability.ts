// Asks the server who will run a task, and guards the actions that send work to a capability whose name the user has typed.

import type { Task } from '../../core/tasks/contract.js';
import type { CapabilityOffer } from '../../modules/views/offers/contract.js';
import { caller, get } from './api.js';
import { confirmed } from './components.js';

export const mayReadOffers = (): boolean => caller.value?.scope?.tenants === undefined;

/** The URL of the offer for a task with these fields. */
export function offerUrl(
  capability: string,
  { requires = [], release, pinned }: Pick<Task, 'requires' | 'release' | 'pinned'> = {},
): string {
  const query = new URLSearchParams(requires.map((tag) => ['requires', tag]));
  if (pinned && release !== undefined) query.set('pinned_to', release);
  return `/api/v1/capabilities/${encodeURIComponent(capability)}/offer?${query}`;
}

/** Asks first if no agent is known to offer it. A tenant's credentials cannot know that, so they are always asked. */
export async function maySendTo(capability: string): Promise<boolean> {
  if (mayReadOffers() && (await get<CapabilityOffer>(offerUrl(capability))).agents > 0) return true;
  const text = `No agent is known to offer '${capability}'. If the name is mistyped, the tasks will wait until you move them.`;
  return confirmed(text, 'Use this name');
}
