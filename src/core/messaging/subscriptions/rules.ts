// Decides what happens to an event whose handler has failed. Pure functions.
import { advisedMs, backoffMs } from '../../../base/async/retry.js';
import { ladderAtLeastMs, ladderMs } from '../../../base/bus/delay-ladder.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { type Failure, isDeclaredFinal } from '../../queue/attempt/rules/verdict.js';
import type { EventRetryPolicy } from './contract.js';

/** The attempts span six minutes on average, so that an event outlasts the restart of a database. */
const DEFAULT_POLICY = { max_attempts: 20, base_ms: 200, factor: 2, cap_ms: 60_000 };

export type EventVerdict =
  | { readonly do: 'retry'; readonly afterMs: number; readonly error: ErrorRecord }
  | {
      readonly do: 'die';
      readonly reason: 'attempts_exhausted' | 'not_retryable' | 'invalid_input';
      readonly error: ErrorRecord;
    };

/**
 * Unlike a task, an event is retried after every error that the program itself has not declared final. `attempt` is the
 * number of the one that has failed.
 */
export function judgeEvent(failure: Failure, given: EventRetryPolicy, attempt: number, random: number): EventVerdict {
  const { error } = failure;
  const {
    max_attempts = DEFAULT_POLICY.max_attempts,
    base_ms = DEFAULT_POLICY.base_ms,
    factor = DEFAULT_POLICY.factor,
    cap_ms = DEFAULT_POLICY.cap_ms,
  } = given;
  if (isDeclaredFinal(failure, given))
    return { do: 'die', reason: error.code === 'INVALID_INPUT' ? 'invalid_input' : 'not_retryable', error };
  if (attempt >= max_attempts) return { do: 'die', reason: 'attempts_exhausted', error };
  const advised = advisedMs(failure, random);
  const afterMs =
    advised === undefined
      ? ladderMs(backoffMs({ base_ms, factor, cap_ms }, attempt, random))
      : ladderAtLeastMs(advised);
  return { do: 'retry', afterMs, error };
}
