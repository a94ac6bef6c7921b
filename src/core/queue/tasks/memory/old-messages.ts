// For the commands that make a queued message obsolete. The model of old-messages.lua.

import { SPARE_MS } from '../rules/pick-lists.js';
import type { TaskModel } from './model.js';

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
