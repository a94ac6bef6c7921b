// Options for result(), outcome() and runOutcome(): wait until the end, for a limited time, or until a signal aborts.

import { onAbort } from '../../base/async/on-abort.js';
import { unlessLate } from '../../base/async/within.js';
import type { Calls } from '../../base/calls.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { type PlainTimes, plainTimes } from '../../base/time/temporal.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import type { WaitOptions } from '../../base/waiting.js';
import { WaitTimeout } from '../../core/queue/task/errors.js';
import type { Instance } from '../instance.js';

const WAIT_OPTIONS: NamesOf<WaitOptions> = { timeoutMs: true, signal: true };

/**
 * Runs `wait` for `id` with the caller's options. `stateOf` describes the state for the timeout error, by default as
 * for a task or run.
 */
export async function waitWith<T>(
  instance: Instance,
  calls: Calls,
  id: string,
  options: WaitOptions | AbortSignal | undefined,
  wait: (signal?: AbortSignal) => Promise<T>,
  stateOf = () => explained(instance, id),
): Promise<T> {
  const { timeoutMs, signal } = read(options);
  if (timeoutMs === undefined) return wait(signal);
  const limited = async (): Promise<T> => {
    const controller = new AbortController();
    const cancel = instance.ports.clock.after(timeoutMs, () => controller.abort(TIMED_OUT));
    const off = onAbort(signal, (reason) => controller.abort(reason));
    try {
      return await wait(controller.signal);
    } catch (error) {
      if (error !== TIMED_OUT) throw error;
      throw WaitTimeout(id, timeoutMs, await describeState(instance, stateOf), { details: { task: id } });
    } finally {
      cancel();
      off();
    }
  };
  return calls.limitedResult?.(id, limited) ?? limited();
}

const TIMED_OUT = Symbol('the time limit is over');

function read(options: WaitOptions | AbortSignal | undefined): PlainTimes<WaitOptions> {
  if (options === undefined) return {};
  if (typeof options === 'object' && options !== null && 'aborted' in options) return { signal: options };
  checkOptions('the wait', options, WAIT_OPTIONS);
  const { timeoutMs, signal } = plainTimes(options);
  if (timeoutMs !== undefined && !(typeof timeoutMs === 'number' && timeoutMs >= 0))
    throw InvalidInput('An option of the wait', 'timeoutMs must be a number of milliseconds, such as 5000');
  if (signal !== undefined && !(typeof signal === 'object' && signal !== null && 'aborted' in signal))
    throw InvalidInput('An option of the wait', 'signal must be an AbortSignal, such as AbortSignal.timeout(5000)');
  return { timeoutMs, signal };
}

const STATE_TIMEOUT_MS = 1000;

/** The explanation of `muster task why`. */
async function explained(instance: Instance, id: string): Promise<string> {
  const { storeReader } = await import('../stores.js');
  const { explain } = await import('../../modules/views/why/read.js');
  return (await explain(storeReader(instance), id)).sentence;
}

/** Reads the state with a short timeout, since the caller's timeout has already passed. */
async function describeState(instance: Instance, stateOf: () => Promise<string>): Promise<string> {
  const state = stateOf().catch((error: Error) => `Its state could not be read: ${error.message}`);
  return unlessLate(instance.ports.clock, STATE_TIMEOUT_MS, state, () => 'Its state could not be read in time.');
}
