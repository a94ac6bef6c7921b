// Prints the result of cancelling a task or workflow.

import { count } from '../../../base/wording.js';
import type { Cancelled } from '../../../core/queue/graph/cancellation/sweep.js';
import { stateName } from '../../../core/tasks/rules/state-names.js';
import { EXITS } from '../program/exits.js';
import type { Output } from './output.js';

/** Returns the exit code. `acceptsFinished`: a task that had finished is no conflict, even without descendants. */
export function reportCancelled(output: Output, answer: Cancelled & { id: string }, acceptsFinished: boolean): number {
  const { id, cancelled, state, descendants } = answer;
  const others = count(descendants, 'descendant');
  output.result(answer, () => {
    if (cancelled) return descendants === 0 ? `${id} cancelled` : `${id} and ${others} cancelled`;
    return descendants === 0
      ? `${id} was not cancelled: it is already ${stateName(state)}`
      : `${others} of ${id} cancelled; the task is already ${stateName(state)}`;
  });
  return acceptsFinished || state === 'cancelled' || descendants > 0 ? EXITS.ok.code : EXITS.conflict.code;
}
