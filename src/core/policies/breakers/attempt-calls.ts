// The calls that an attempt has made under breakers, and that have not succeeded. They show which service its failure
// concerns (outage.ts), even if the handler has wrapped the error, or a step has recorded it.

import type { BreakerCall } from '../../../base/errors/retry-advice.js';
import type { Clock } from '../../../base/time/clock.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import type { ProbeResult } from './redis-store.js';

/** The context of a handler. */
export interface CallingContext {
  readonly kind: string;
  readonly id: string;
  readonly attempt: number;
}

type Call = Pick<BreakerCall, 'breaker' | 'ms'>;

const byContext = new WeakMap<CallingContext, AttemptCalls>();

export class AttemptCalls {
  readonly context: CallingContext;
  readonly #clock: Clock;
  /** Includes the calls that the end of the attempt has aborted. */
  readonly #unfinished = new Set<{ readonly breaker: string; readonly beganAt: number }>();
  /** The breakers of all failed and refused calls. */
  readonly #breakers = new Set<string>();
  #failed: Call | undefined;
  #refused: Call | undefined;

  private constructor(context: CallingContext, clock: Clock) {
    this.context = context;
    this.#clock = clock;
  }

  static of(context: CallingContext, clock: Clock): AttemptCalls {
    return byContext.getOrInsertComputed(context, () => new AttemptCalls(context, clock));
  }

  /** The latest call that can have caused this end of the attempt. */
  static causeOf(context: CallingContext, end: AttemptEnd | 'abandoned'): BreakerCall | undefined {
    if (end === 'abandoned' || !('error' in end)) return undefined;
    const calls = byContext.get(context);
    if (calls === undefined) return undefined;
    const ofError = end.error.code === 'CIRCUIT_OPEN' ? calls.#refused : calls.#failed;
    const call = end.kind === 'timed_out' ? calls.#interrupted() : ofError;
    return call && { ...call, isSole: calls.#breakers.values().every((breaker) => breaker === call.breaker) };
  }

  #interrupted(): Call | undefined {
    const [call] = this.#unfinished;
    return call && { breaker: call.breaker, ms: this.#clock.monotonic() - call.beganAt };
  }

  onRefused(breaker: string): void {
    this.#breakers.add(breaker);
    this.#refused = { breaker, ms: 0 };
  }

  /** Returns the function to call with the result. */
  onBegun(breaker: string): (result: ProbeResult, ms: number) => void {
    const call = { breaker, beganAt: this.#clock.monotonic() };
    this.#unfinished.add(call);
    return (result, ms) => {
      if (result !== 'released') this.#unfinished.delete(call);
      if (result !== 'failed') return;
      this.#breakers.add(breaker);
      this.#failed = { breaker, ms };
    };
  }
}
