// What `muster status` and `muster task why` say about a dead task that a plain replay may not complete.
import type { ErrorRecord } from '../../../base/errors/record.js';
import { splitTaskId } from '../../../base/names.js';
import { shellQuote } from '../../../base/shell-quote.js';
import { spentTenantOf } from '../../policies/budgets/rules.js';

/** `selection`: the arguments of `muster dlq replay` that select the task. */
export const forcingCommand = (selection: string): string =>
  `muster dlq replay ${selection} --with-superseded --force WHY`;

export const supersededAdvice = (selection: string): string =>
  `A replay skips the superseded tasks that were awaited. If their work was not done in another way, run '${forcingCommand(selection)}'`;

export interface Death {
  readonly task: string;
  readonly root?: string | undefined;
  readonly reason?: string | undefined;
  readonly error?: ErrorRecord | undefined;
}

/** The code of the cause of UNDO_FAILED. Its message is the id of the compensation task. */
export const DEAD_TASK = 'DEAD_TASK';
/** The code of the cause of GRAPH_CHANGED, if a later turn has continued the thread. */
export const TURN_OVERTAKEN = 'TURN_OVERTAKEN';

/** For INVALID_INPUT: the error names a next step other than an edit, so the code has passed a wrong value. */
export const isFaultOfCode = (error: Pick<ErrorRecord, 'message'> | undefined): boolean =>
  error?.message.includes(' Next: ') === true && !error.message.includes('muster dlq edit');

export const CODES_WITH_REMEDY: readonly string[] = ['FAILURE_IS_FINAL', 'BUDGET_SPENT', 'UNDO_FAILED'];

/** The command that removes the cause of a death. Undefined unless a replay alone would fail in the same way. */
export function remedyCommand({ task, root, reason, error }: Death): string | undefined {
  if (error?.code === 'FAILURE_IS_FINAL') return `muster workflow restore ${task} STEP`;
  if (reason === 'invalid_input' && !isFaultOfCode(error)) return `muster dlq edit ${task} --replay`;
  if (error?.code === 'DELIVERY_FAILED' && error.cause?.code === 'MALFORMED') return `muster dlq edit ${task} --replay`;
  if (error?.code === 'UNDO_FAILED' && error.cause?.code === DEAD_TASK)
    return `muster dlq replay ${shellQuote(error.cause.message)}`;
  if (error?.code === 'GRAPH_CHANGED' && error.cause?.code === TURN_OVERTAKEN)
    return `muster dlq discard ${task} --because overtaken`;
  if (error?.code !== 'BUDGET_SPENT') return undefined;
  return spentTenantOf(error)?.command ?? `muster budget raise ${root ?? splitTaskId(task).run} UNIT=AMOUNT --replay`;
}
