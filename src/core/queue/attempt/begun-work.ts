// The error of a refused call says that nothing was done. If a handler lets that error propagate, it becomes the error of
// a task that may have charged a card.
//
// Invariant: once a task has begun, its stored errors claim no more than that one call had no effect. settleAttempt()
// enforces this for every kind of agent.

import { clip } from '../../../base/clip.js';
import { ownErrorCodes } from '../../../base/errors/muster-error.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import type { Verdict } from './store.js';

const MAX_MESSAGE = 2000;
/** The last sentence of UNREADABLE_REQUEST, and of INVALID_INPUT in this version and in earlier ones. */
const NOTHING_DONE = / Nothing was done(?:(?: with it)?; correct it and send it again\.|\.(?<= is not valid: .*))/gs;
const NOTHING_WAS = /\b([Nn])othing was (?:added|changed|done|released|sent|started|stored|submitted|written)\b/g;

/** The property of a thrown error with a sentence to add if its retries end in the death of the task. */
export const FINAL_ADVICE = 'musterFinalAdvice';

export interface FailedTask {
  readonly id: string;
  readonly capability: string;
  readonly attempt: number;
  /** Unset if the agent does not report it. */
  readonly hasCalledHandler?: boolean | undefined;
}

const isFromMuster = ({ code, cause, errors = [] }: ErrorRecord): boolean =>
  ownErrorCodes.has(code) || (cause !== undefined && isFromMuster(cause)) || errors.some(isFromMuster);

/** Limits the claims of Muster's messages to the refused call. The application's own messages are unchanged. */
export function withoutReassurance(error: ErrorRecord): ErrorRecord {
  const { message, stack, cause, errors } = error;
  const reworded = (text: string): string => {
    const shorter = text.replace(NOTHING_DONE, '');
    if (!isFromMuster(error)) return shorter;
    return shorter.replace(NOTHING_WAS, (_, initial) => `${initial === 'N' ? 'That' : 'that'} call had no effect`);
  };
  return {
    ...error,
    message: reworded(message),
    ...(stack !== undefined && { stack: reworded(stack) }),
    ...(cause !== undefined && { cause: withoutReassurance(cause) }),
    ...(errors !== undefined && { errors: errors.map(withoutReassurance) }),
  };
}

/** The same verdict, with an error that is true of the whole task. That of a dead task also says how to continue. */
export function forBegunWork(verdict: Verdict, task: FailedTask, finalAdvice?: string): Verdict {
  if (!('error' in verdict) || verdict.error === undefined) return verdict;
  const rejectsInput = isRejectedInput(verdict.error, task);
  if (rejectsInput && task.attempt === 1) return verdict;
  const error = withoutReassurance(verdict.error);
  const wasRefusal = rejectsInput || error.message !== verdict.error.message;
  if (verdict.do !== 'die') return { ...verdict, error };
  if (!wasRefusal) return { ...verdict, error: finalAdvice === undefined ? error : withAdvice(error, finalAdvice) };
  const replay = `run 'muster dlq replay ${task.id}'`;
  // The replay of a handler does not repeat its dead subtask.
  const repair = error.code === 'TASK_DEAD' ? 'fix the cause, replay the task that it waits for' : 'fix the cause';
  const next = rejectsInput
    ? `deploy code that accepts the input and ${replay}, or run 'muster dlq edit ${task.id} --replay'`
    : `${repair}, and ${replay}`;
  return { ...verdict, error: withAdvice(error, `${STEPS_STAND} Next: ${next}.`) };
}

/** Every SDK and the manager begin the message in this way. */
const isRejectedInput = ({ code, message }: ErrorRecord, { capability, hasCalledHandler }: FailedTask): boolean =>
  code === 'INVALID_INPUT' && hasCalledHandler !== true && message.startsWith(`The input of '${capability}' `);

function withAdvice(error: ErrorRecord, advice: string): ErrorRecord {
  const message = clip(error.message, MAX_MESSAGE - advice.length - 2);
  return { ...error, message: `${message}${/[.!?…]$/.test(message) ? '' : '.'} ${advice}` };
}

/** Precedes the next step in the error of a task that died of a refused call. */
export const STEPS_STAND = 'Any finished steps stand, unless they have an undo, and a new task would repeat them.';
