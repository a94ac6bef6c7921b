// For the commands that make a queued message obsolete. The model of old-messages.lua.

import { hasBusOnlyAgent } from '../../admission/memory/invitations.js';
import { SPARE_MS } from '../rules/pick-lists.js';
import { agentsOf } from './assign.js';
import type { TaskModel } from './model.js';

/** As in claim.lua. */
export const ABSENT_MS = 30 * 86_400_000;

/** An eager agent that has left may return. */
export const mayGetEagerAgent = (model: TaskModel, capability: string): boolean =>
  hasBusOnlyAgent(model, capability) ||
  (agentsOf(model).offers(capability).length === 0 &&
    (model.busOnly.get(capability) ?? Number.NEGATIVE_INFINITY) + ABSENT_MS > model.now);

export const spareEntry = (id: string, attempt: number, deaths = 0): string =>
  attempt === 1 && deaths > 0 ? `${id} ${attempt} ${deaths}` : `${id} ${attempt}`;

export function markSpare(model: TaskModel, id: string, attempt: number): void {
  const entry = spareEntry(id, attempt, model.tasks.get(id)?.deaths);
  // The map is kept in the order of time.
  model.spare.delete(entry);
  model.spare.set(entry, model.now);
  for (const [other, since] of model.spare) {
    if (since > model.now - SPARE_MS) break;
    model.spare.delete(other);
  }
}
