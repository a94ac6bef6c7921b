// This process's cache of the fleet's breaker states, evaluated against Redis's clock.

import type { Cancel, Clock } from '../../../base/time/clock.js';
import { CircuitOpen } from './errors.js';
import type { BreakerChange, BreakerState } from './redis-store.js';
import { admission, triedIn } from './rules.js';

/** The maximum assumed delay between two connections delivering the same change. */
const REORDER_WINDOW_MS = 2000;
/** Closed breakers are forgotten beyond this number, since every tenant can have its own. */
const MAX_STATES = 1000;

export class KnownBreakers {
  readonly #clock: Clock;
  readonly #states = new Map<
    string,
    { readonly state: BreakerState; readonly now: number; readonly isPresumed?: true }
  >();
  readonly #listeners = new Set<(name: string) => void>();
  /** The offset of Redis's clock from our monotonic clock, in ms. A jump of the wall clock must not delay calls. */
  #aheadMs: number;
  #pruneAt = MAX_STATES;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#aheadMs = clock.now() - clock.monotonic();
  }

  /** The estimated time on Redis, rounded to whole ms because task delays are integers. */
  now(): number {
    return Math.floor(this.#clock.monotonic() + this.#aheadMs);
  }

  /** undefined if the breaker is not known to have opened. */
  state(name: string): BreakerState | undefined {
    return this.#states.get(name)?.state;
  }

  /** A fast check for the usual case that no breaker is known to have opened. */
  get isQuiet(): boolean {
    return this.#states.size === 0;
  }

  isOpen(name: string): boolean {
    const state = this.state(name);
    return state !== undefined && state.state !== 'closed';
  }

  /** Whether a call under that breaker may be made now. */
  admission(name: string): 'admit' | 'probe' | 'refuse' {
    return admission(this.state(name), this.now());
  }

  /** The ms until a probe is allowed, or undefined if an operator opened the breaker indefinitely. */
  triedIn(name: string): number | undefined {
    const state = this.state(name);
    return state === undefined ? 0 : triedIn(state, this.now());
  }

  /**
   * Stores a reported state, or returns false if it is stale. `sure` marks the response to a call by this process.
   */
  learn({ name, state, now }: BreakerChange, sure: boolean): boolean {
    const known = this.#states.get(name);
    // A notification may be older than a response. Accept it if it arrives much later, since Redis may have lost its
    // data.
    const older = known !== undefined && (state?.version ?? 0) < known.state.version;
    if (older && !sure && now - known.now < REORDER_WINDOW_MS) return false;
    // The notification of a later change can also overtake a response.
    if (older && known.isPresumed !== true && now <= known.now && known.now - now < REORDER_WINDOW_MS) return false;
    this.#aheadMs = now - this.#clock.monotonic();
    if (state === undefined) this.#states.delete(name);
    else this.#states.set(name, { state, now });
    if (this.#states.size > this.#pruneAt) this.#prune(now);
    return true;
  }

  #prune(now: number): void {
    for (const [name, known] of this.#states)
      if (known.state.state === 'closed' && now - known.now >= REORDER_WINDOW_MS) this.#states.delete(name);
    this.#pruneAt = Math.max(MAX_STATES, 2 * this.#states.size);
  }

  /** Sets a state that was decided locally, before Redis has confirmed it. */
  presume(name: string, state: BreakerState): void {
    this.#states.set(name, { state, now: this.now(), isPresumed: true });
    this.notify(name);
  }

  forget(name: string): void {
    this.#states.delete(name);
  }

  /** Calls the listener with the name of a breaker whenever its state changes. */
  onChange(listener: (name: string) => void): Cancel {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  notify(name: string): void {
    for (const listener of this.#listeners) listener(name);
  }

  /** Creates the CIRCUIT_OPEN error, with the cause and the time of the next probe. */
  refusal(name: string): Error {
    const state = this.state(name);
    const inMs = this.triedIn(name);
    const when =
      inMs === undefined
        ? 'calls resume when an operator closes the breaker'
        : `the next probe is allowed in ${inMs} ms`;
    return CircuitOpen(name, causeOf(state), when, {
      details: { breaker: name, retry_after_ms: inMs },
    });
  }
}

function causeOf(state: BreakerState | undefined): string {
  if (state?.reason !== undefined) return `${state.by} opened it (${state.reason})`;
  if (state?.error === undefined) return 'too many calls failed';
  return `too many calls failed, the last with ${state.error.code}: ${state.error.message.slice(0, 200)}`;
}
