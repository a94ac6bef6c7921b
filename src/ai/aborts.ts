// Records that the caller's `abortSignal` or `timeout` has stopped a loop. A replay has a new signal that has not
// aborted, and would otherwise continue the loop after the code has given it up.
import { propertyOf } from '../base/errors/record.js';
import { NonRetryableError } from '../base/errors/retry-errors.js';
import type { Steps } from './steps.js';

const ABORTED = 'ABORTED';

/** The signals that had aborted by this point of an earlier attempt. */
const replayed = new WeakMap<AbortSignal, { readonly reason: unknown }>();

/** The tool calls of one answer. */
export interface Round {
  /** The caller's signal for the whole loop. */
  readonly signal: AbortSignal | undefined;
  running: number;
}

/** The error with which a step fails. Every retry would be aborted too. */
export const abortedBy = ({ reason }: AbortSignal): Error =>
  new NonRetryableError('The caller aborted the call', { code: ABORTED, cause: reason });

export const isAbort = (error: unknown): boolean => propertyOf(error, 'code') === ABORTED;

export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal === undefined) return;
  signal.throwIfAborted();
  if (replayed.has(signal)) throw replayed.get(signal)!.reason;
}

/** Runs a tool call. The last call of a round records an abort in the step with this name. */
export async function inRound<T>(
  steps: Steps,
  round: Round | undefined,
  step: string,
  call: () => Promise<T>,
): Promise<T> {
  if (round?.signal === undefined) return call();
  const { signal } = round;
  round.running += 1;
  try {
    return await call();
  } finally {
    round.running -= 1;
    if (steps.hasBegun(step) || (signal.aborted && round.running === 0)) await recordAbort(steps, step, signal);
  }
}

/** The step fails. If the code does not catch the abort, the retry of the task therefore continues the loop. */
async function recordAbort(steps: Steps, step: string, signal: AbortSignal): Promise<void> {
  try {
    await steps.code(step, () => Promise.reject(abortedBy(signal)));
  } catch (error) {
    if (!isAbort(error)) return steps.abort(error);
    replayed.set(signal, { reason: propertyOf(error, 'cause') });
  }
}
