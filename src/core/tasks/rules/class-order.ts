// Chooses the priority class to serve next. Urgent classes go first, but none starves. Shared by agents and the
// dispatcher.
import type { PriorityClass } from '../../../base/priority.js';

/** How many more urgent tasks may overtake a waiting P1, P2 or P3 task before its class is owed a turn. */
export type Weights = readonly [p1: number, p2: number, p3: number];
export const DEFAULT_WEIGHTS: Weights = [10, 20, 40];
/** After this many consecutive P0 tasks, one waiting task of another class is served. */
export const P0_RUN = 16;

export interface ClassOrder {
  /** For P1 to P3: the number of more urgent tasks served since the class began to wait or was last served. */
  readonly passed: readonly [number, number, number];
  /** The classes that are owed a turn, longest waiting first. */
  readonly owed: readonly PriorityClass[];
  /** The number of consecutive P0 tasks served while another class waited. */
  readonly p0Run: number;
}
export const NEW_CLASS_ORDER: ClassOrder = { passed: [0, 0, 0], owed: [], p0Run: 0 };

const LOWER = [1, 2, 3] as const;

/**
 * Chooses a class. P0 goes first, except that one other task is served after P0_RUN consecutive P0 tasks, so a P0 task
 * waits for at most one other. Below P0, the class that has been owed a turn longest goes first, otherwise the most
 * urgent. `waiting[class]` is whether the class has tasks; an empty class loses its turn. Returns undefined if all
 * classes are empty; continue with NEW_CLASS_ORDER.
 *
 * `expected` adds the classes whose tasks are on their way. They cannot be chosen yet, but keep their turn.
 */
export function nextClass(
  state: ClassOrder,
  waiting: readonly boolean[],
  weights: Weights = DEFAULT_WEIGHTS,
  expected?: readonly boolean[],
): { class: PriorityClass; state: ClassOrder } | undefined {
  const first = waiting.indexOf(true);
  if (first < 0) return undefined;
  const competes = expected === undefined ? waiting : waiting.map((has, c) => has || expected[c]);
  // The usual case: no other class waits, so none is passed over.
  if (!competes.includes(true, first + 1) && competes.indexOf(true) === first)
    return { class: first as PriorityClass, state: NEW_CLASS_ORDER };
  const owed = state.owed.filter((c) => competes[c]);
  const lower = owed.find((c) => waiting[c]) ?? LOWER.find((c) => waiting[c]) ?? 0;
  const chosen = waiting[0] && state.p0Run < P0_RUN ? 0 : lower;

  const passed = LOWER.map((c) => (!competes[c] || c === chosen ? 0 : state.passed[c - 1]! + (chosen < c ? 1 : 0)));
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
