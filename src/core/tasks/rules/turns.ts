// When a slot becomes free, new tasks and started work, such as retries and resumed workflows, may wait in several
// priority classes. A turn is the choice of one of them. class-order.ts chooses the class. Within it, started work goes
// first, but not indefinitely.
import type { PriorityClass } from '../../../base/priority.js';
import { type ClassOrder, DEFAULT_WEIGHTS, NEW_CLASS_ORDER, nextClass } from './class-order.js';

/** After this many started tasks in a row, one other task of their class is served. */
export const STARTED_RUN = 4;

export interface Turns {
  readonly classes: ClassOrder;
  /** By class: how many started tasks were served since its last other task. */
  readonly startedRuns: readonly number[];
}
export const NEW_TURNS: Turns = { classes: NEW_CLASS_ORDER, startedRuns: [0, 0, 0, 0] };

export interface Turn {
  readonly class: PriorityClass;
  readonly isStarted: boolean;
  readonly before: Turns;
  readonly after: Turns;
}

/**
 * By class, `started` is the number of started tasks that wait, and `others` whether any other task may. `expected`: as
 * for nextClass().
 */
export function nextTurn(
  before: Turns,
  started: readonly number[],
  others: readonly boolean[],
  expected?: readonly boolean[],
): Turn | undefined {
  const waiting = others.map((has, priority) => has || started[priority]! > 0);
  const choice = nextClass(before.classes, waiting, DEFAULT_WEIGHTS, expected);
  if (choice === undefined) return undefined;
  const run = before.startedRuns[choice.class]!;
  const isStarted = started[choice.class]! > 0 && (run < STARTED_RUN || !others[choice.class]);
  const next = isStarted ? Math.min(run + 1, STARTED_RUN) : 0;
  const startedRuns = next === run ? before.startedRuns : before.startedRuns.with(choice.class, next);
  return { class: choice.class, isStarted, before, after: { classes: choice.state, startedRuns } };
}

/**
 * Restores a turn that started nothing, because its pick found no task. Otherwise each such pick would cost its class
 * a whole round. Other turns may have been taken since.
 */
export function withTurnRestored({ classes, startedRuns }: Turns, turn: Turn): Turns {
  const { classes: earlier, startedRuns: earlierRuns } = turn.before;
  const own = turn.class;
  const isOwed = earlier.owed.includes(own) && !classes.owed.includes(own);
  const passed = classes.passed.map((count, i) => (i + 1 === own ? Math.max(count, earlier.passed[i]!) : count));
  return {
    classes: {
      passed: passed as [number, number, number],
      owed: isOwed ? [own, ...classes.owed] : classes.owed,
      p0Run: own === 0 ? Math.min(classes.p0Run, earlier.p0Run) : Math.max(classes.p0Run, earlier.p0Run),
    },
    startedRuns: turn.isStarted ? startedRuns : startedRuns.with(own, Math.max(startedRuns[own]!, earlierRuns[own]!)),
  };
}
