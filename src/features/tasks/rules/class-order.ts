// Which priority class is served next. Urgent classes go first, but none waits for ever. Agents and the dispatcher use the same rule.
import type { PriorityClass } from '../../../base/priority.js';

/** How many tasks of more urgent classes may go before a waiting P1, P2 or P3 until that class gets a turn. */
export type Weights = readonly [p1: number, p2: number, p3: number];
export const DEFAULT_WEIGHTS: Weights = [10, 20, 40];
/** After this many P0 tasks in a row, one waiting task of another class goes first. */
export const P0_RUN = 16;

export interface ClassOrder {
  /** For P1 to P3: tasks of more urgent classes that went first since the class began to wait or was last served. */
  readonly passed: readonly [number, number, number];
  /** Classes that have waited long enough to get a turn, the longest waiting first. */
  readonly owed: readonly PriorityClass[];
  /** P0 tasks in a row while another class waited. */
  readonly p0Run: number;
}
export const NEW_CLASS_ORDER: ClassOrder = { passed: [0, 0, 0], owed: [], p0Run: 0 };

const LOWER = [1, 2, 3] as const;

/**
 * Chooses a class. P0 goes first, except after P0_RUN of them in a row: then one task of another class goes, so a P0 task waits for one
 * other at most. Below P0, the class that has waited for its turn the longest goes first, or else the most urgent one. `waiting[class]`:
 * whether the class has tasks; one without loses its turn. undefined: no class has tasks, so continue with NEW_CLASS_ORDER.
 */
export function nextClass(
  state: ClassOrder,
  waiting: readonly boolean[],
  weights: Weights = DEFAULT_WEIGHTS,
): { class: PriorityClass; state: ClassOrder } | undefined {
  const first = waiting.indexOf(true);
  if (first < 0) return undefined;
  // The usual case: no other class waits, so none is passed over.
  if (!waiting.includes(true, first + 1)) return { class: first as PriorityClass, state: NEW_CLASS_ORDER };
  const owed = state.owed.filter((c) => waiting[c]);
  const lower = owed[0] ?? LOWER.find((c) => waiting[c])!;
  const chosen = waiting[0] && state.p0Run < P0_RUN ? 0 : lower;

  const passed = LOWER.map((c) => (!waiting[c] || c === chosen ? 0 : state.passed[c - 1]! + (chosen < c ? 1 : 0)));
  const stillOwed = owed.filter((c) => c !== chosen);
  const newlyOwed = LOWER.filter((c) => c !== chosen && !owed.includes(c) && passed[c - 1]! >= weights[c - 1]!);
  return {
    class: chosen,
    state: {
      passed: passed as [number, number, number],
      owed: [...stillOwed, ...newlyOwed],
      p0Run: chosen === 0 ? state.p0Run + 1 : 0,
    },
  };
}

/**
 * The largest number of tasks that can go before a class while it waits.
 *
 *   P0: one, after P0_RUN tasks of its own. Then the count starts again, so P0 goes next.
 *   Another class c, until it gets a turn: weight(c) tasks of more urgent classes. A less urgent class d goes before c only in a turn of
 *   its own. It has one if it was waiting for it when c began to wait, and another for every weight(d) more urgent tasks. Those are the
 *   weight(c) tasks above, and the turns of classes between c and d.
 *   From then on: classes that got their turn before c go first, each once, since a class that was served waits behind c. These are two
 *   at most. Before each of these turns, and before the turn of c, P0_RUN tasks of P0 may go.
 *
 * With the default weights: P1 62, P2 71, P3 90.
 */
export function starvationBound(weights: Weights, priority: PriorityClass): number {
  if (priority === 0) return 1;
  let untilOwed = weights[priority - 1]!;
  for (const d of LOWER) if (d > priority) untilOwed += 1 + Math.floor(untilOwed / weights[d - 1]!);
  const ahead = LOWER.length - 1;
  return untilOwed + ahead + (ahead + 1) * P0_RUN;
}
