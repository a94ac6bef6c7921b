// The bound that the order of priority classes promises.

import type { PriorityClass } from '../../src/base/priority.js';
import { P0_RUN, type Weights } from '../../src/core/tasks/rules/class-order.js';

const LOWER = [1, 2, 3] as const;

/**
 * The maximum number of tasks that can be served ahead of a waiting class.
 *
 * - P0: one, after P0_RUN P0 tasks. The count then restarts, so P0 goes next.
 * - Another class c, until it is owed a turn: weight(c) more urgent tasks. A less urgent class d overtakes c only when
 *   d is owed a turn. It may already be owed one when c starts to wait, and earns another for every weight(d) more
 *   urgent tasks: the weight(c) tasks above, plus the turns of the classes between c and d.
 * - Once c is owed a turn: the classes (at most two) that were owed one earlier go first, once each, because a served
 *   class queues behind c. Up to P0_RUN P0 tasks may precede each of these turns and the turn of c.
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
