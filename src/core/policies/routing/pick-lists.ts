// Pick lists name the ready tasks that their queue would serve too late: started tasks, whose messages are behind new
// work, and the tasks addressed to an agent, whose inbox has all classes (docs/internals/adr/0026). common.lua and
// pick.lua use the same format.
import type { PriorityClass } from '../../../base/priority.js';

/** `started`: an earlier attempt has run. `addressed`: in the agent's own list, whether started or not. */
export type PickKind = 'started' | 'addressed';

/** By class: how many listed tasks an agent could start now. */
export interface PickCounts extends Readonly<Record<PickKind, readonly number[]>> {
  /** The requested capabilities that have such tasks. */
  readonly capabilities: readonly string[];
}

export const NO_PICKS: PickCounts = { started: [0, 0, 0, 0], addressed: [0, 0, 0, 0], capabilities: [] };

/** The counts after a pick. */
export function afterPick(counts: PickCounts, kind: PickKind, priority: PriorityClass, taken = 1): PickCounts {
  return { ...counts, [kind]: counts[kind].with(priority, Math.max(0, counts[kind][priority]! - taken)) };
}
