// A ready task without a message waits in a pick list: that of its route, of its agent, or of its capability
// (docs/internals/adr/0026). A list is ordered by class, then started tasks before new ones, then by age. An agent counts
// its lists, and picks from them in its one order.
import type { PriorityClass } from '../../../base/priority.js';

/** `started`: an earlier attempt has run. */
export type PickKind = 'started' | 'new';

/** By class: how many tasks are in the lists of an agent. */
export type PickCounts = Readonly<Record<PickKind, readonly number[]>>;

export const NO_PICKS: PickCounts = { started: [0, 0, 0, 0], new: [0, 0, 0, 0] };

/** The interval at which an agent counts its lists, in case a notice is lost or no manager runs. */
export const RECOUNT_MS = 2000;
/** A timer that no manager has released after this time is overdue. count-picks.lua has the same value. */
export const OVERDUE_MS = 200;

/** The counts after a pick. */
export function afterPick(counts: PickCounts, kind: PickKind, priority: PriorityClass, taken = 1): PickCounts {
  return { ...counts, [kind]: counts[kind].with(priority, Math.max(0, counts[kind][priority]! - taken)) };
}
