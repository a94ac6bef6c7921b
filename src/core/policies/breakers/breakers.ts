// The circuit breakers of one process. The process reports its counts and follows the fleet's state: a breaker that
// opened elsewhere is open here too, and only one process sends a probe. While Redis is unavailable, the same rules are
// applied locally.

import { reportFailure } from '../../../base/async/service.js';
import { unlessLate, within } from '../../../base/async/within.js';
import { TimedOut } from '../../../base/errors/errors.js';
import { adviceOf } from '../../../base/errors/retry-advice.js';
import type { BreakerRules } from '../../../base/process/config.js';
import type { Cancel, Clock, Random } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { AttemptCalls, CallingContext } from './attempt-calls.js';
import { briefError, Circuit, type CircuitDeps } from './circuit.js';
import { concernsCaller, isRejection } from './counted.js';
import { HeldFailures } from './held-failures.js';
import { KnownBreakers } from './known.js';
import { LatestFailures } from './latest-failures.js';
import { type ProbeOptions, Prober } from './prober.js';
import type {
  BreakerAnswer,
  BreakerChange,
  BreakerError,
  BreakerState,
  BreakerStore,
  Probe,
  ProbeResult,
} from './redis-store.js';
import { BreakerReporter, type Fleet, type ReportedCircuit } from './reporter.js';
import { opened, triedIn } from './rules.js';

export type { ProbeOptions };

const RESUBSCRIBE_DELAY_MS = 1000;
/** How long the first call waits for the fleet's state. */
const START_MS = 1000;
/** Bounds memory, since callers may use arbitrary names. */
const MAX_CIRCUITS = 1000;

export interface BreakersDeps {
  readonly store: BreakerStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly emitter: Emitter;
  readonly instance: string;
  readonly rules: BreakerRules;
}

/**
 * Classifies a call's errors. `ignores` accepts errors that are valid responses. `stopped` reports that the call was
 * aborted externally, which is no evidence about the service.
 */
export interface ResultRules {
  readonly ignores?: ((error: unknown) => boolean) | undefined;
  readonly stopped?: (() => boolean) | undefined;
  /** Those of the attempt that makes the call. */
  readonly calls?: AttemptCalls | undefined;
}

export interface EndedCall {
  readonly result: ProbeResult;
  /** Set if it has failed. */
  readonly error: BreakerError | undefined;
  readonly ms: number;
  /** The service has refused it: with a 4xx status, a rate limit, or an error that is not retryable. */
  readonly isRejected: boolean;
  /** The attempt that has made it. */
  readonly caller: Pick<CallingContext, 'id' | 'attempt'> | undefined;
}

export class Breakers {
  readonly known: KnownBreakers;
  readonly held: HeldFailures;
  readonly latest: LatestFailures;
  readonly #deps: BreakersDeps;
  readonly #circuits = new Map<string, ReportedCircuit>();
  readonly #prober: Prober;
  readonly #reporter: BreakerReporter;
  #starting: Promise<void> | undefined;
  #off: Cancel | undefined;
  #stopped = false;
  #calls = 0;

  constructor(deps: BreakersDeps) {
    this.#deps = deps;
    this.known = new KnownBreakers(deps.clock);
    this.held = new HeldFailures(deps.clock);
    this.latest = new LatestFailures(deps.clock);
    const accept = (answer: BreakerAnswer): void => this.accept(answer);
    this.#prober = new Prober({ ...deps, known: this.known, accept });
    this.#reporter = new BreakerReporter({
      ...deps,
      known: this.known,
      circuits: () => this.#circuits.values(),
      accept,
    });
  }

  get rules(): BreakerRules {
    return this.#deps.rules;
  }

  /** Loads the open breakers and subscribes to changes. Waits at most a second, then continues with local state. */
  start(): Promise<void> {
    this.#starting ??= within(this.#deps.clock, START_MS, this.#follow());
    return this.#starting;
  }

  async #follow(): Promise<void> {
    const { store, clock, emitter } = this.#deps;
    try {
      this.#off ??= await store.onChange(
        (change) => this.#learn(change, false),
        () => {
          // During the first subscription, the list is read below.
          if (this.#off !== undefined) void this.#follow();
        },
      );
      for (const change of await store.list()) this.#learn(change, false);
      if (this.#stopped) this.#off();
    } catch (error) {
      reportFailure(emitter, 'breakers', error);
      if (!this.#stopped) clock.after(RESUBSCRIBE_DELAY_MS, () => void this.#follow());
    }
  }

  /** The breaker with that name; undefined if this process has none, or none that reports to `fleet`. */
  find(name: string, fleet?: string): Circuit | undefined {
    const found = this.#circuits.get(name);
    return fleet === undefined || found?.fleet?.name === fleet ? found?.circuit : undefined;
  }

  /** Returns the named breaker. The first call creates it and fixes its options. */
  circuit(name: string, options: Partial<Pick<CircuitDeps, 'rules' | 'timeoutMs'>> = {}, fleet?: Fleet): Circuit {
    const found = this.find(name, fleet?.name);
    if (found !== undefined) return found;
    // Its agent has returned on another release.
    this.find(name)?.shutdown();
    const circuit = new Circuit({
      name,
      rules: options.rules ?? this.#deps.rules,
      timeoutMs: options.timeoutMs,
      clock: this.#deps.clock,
      onCount: (failed) => this.#counted(circuit, failed),
    });
    if (this.known.isOpen(name)) circuit.follow('open');
    if (this.#circuits.size >= MAX_CIRCUITS) this.#evictOne();
    this.#circuits.set(name, { circuit, fleet });
    return circuit;
  }

  /** Removes the oldest closed circuit, preferably one without unreported counts. */
  #evictOne(): void {
    const circuit = this.#oldestClosed(({ succeeded, failed }) => succeeded + failed === 0) ?? this.#oldestClosed();
    if (circuit === undefined) return;
    circuit.shutdown();
    this.#circuits.delete(circuit.name);
    this.known.forget(circuit.name);
  }

  #oldestClosed(fits: (counted: Circuit['counted']) => boolean = () => true): Circuit | undefined {
    for (const { circuit } of this.#circuits.values())
      if (fits(circuit.counted) && !this.known.isOpen(circuit.name)) return circuit;
    return undefined;
  }

  /** Makes a call through a breaker. Rejects with CIRCUIT_OPEN if the breaker is open, or with the call's error. */
  async run<T>(circuit: Circuit, call: () => T | Promise<T>, how: ResultRules = {}): Promise<T> {
    const { clock } = this.#deps;
    const { name, timeoutMs } = circuit.deps;
    const { calls } = how;
    const probe = this.known.admission(name) === 'admit' ? undefined : await this.admit(name);
    if (probe instanceof Error) {
      calls?.onRefused(name);
      throw probe;
    }
    const beganAt = clock.monotonic();
    const onEnded = calls?.onBegun(name);
    const end = (result: ProbeResult, thrown?: unknown): Promise<void> => {
      const ms = clock.monotonic() - beganAt;
      onEnded?.(result, ms);
      const error = result === 'failed' ? briefError(thrown) : undefined;
      if (probe !== undefined) return probe.end(result, error);
      const isRejected = error !== undefined && isRejection(error, adviceOf(thrown, clock.now()));
      return this.countCall(circuit, { result, error, ms, isRejected, caller: calls?.context });
    };
    let value: T;
    try {
      const late = () => Promise.reject(TimedOut(`The call under breaker '${name}'`, timeoutMs!));
      value = await (timeoutMs === undefined ? call() : unlessLate(clock, timeoutMs, Promise.try(call), late));
    } catch (error) {
      const isStopped = how.stopped?.() === true || concernsCaller(error);
      await end(isStopped ? 'released' : how.ignores?.(error) === true ? 'succeeded' : 'failed', error);
      throw error;
    }
    await end('succeeded');
    return value;
  }

  /** Resolves to undefined if a call may be made, to a probe if it may be made as that, or else to CIRCUIT_OPEN. */
  async admit(name: string, how?: ProbeOptions): Promise<Probe | Error | undefined> {
    const probe = this.known.admission(name) === 'probe' ? await this.probe(name, how) : undefined;
    // The breaker may have closed meanwhile.
    return probe ?? (this.known.isOpen(name) ? this.known.refusal(name) : undefined);
  }

  /** Counts a call that was no probe. */
  async countCall(circuit: Circuit, { result, error, ms, isRejected, caller }: EndedCall): Promise<void> {
    if (result === 'released') return;
    if (error !== undefined && caller !== undefined && circuit.isRepeat(caller.id, caller.attempt)) return;
    const id = caller?.id ?? `#${++this.#calls}`;
    await circuit.count(error, { id, ms, suggestsOutage: !isRejected, evidenceMs: ms });
  }

  /** Reserves the fleet's single probe until the probe ends. Resolves to undefined if no probe is allowed now. */
  probe(name: string, how?: ProbeOptions): Promise<Probe | undefined> {
    return this.#prober.take(name, how);
  }

  /** Reports the result of `holder`'s probe, which another process may have reserved. Never rejects. */
  probed(name: string, holder: string, result: ProbeResult, error?: BreakerError): Promise<void> {
    return this.#prober.end(name, holder, result, error);
  }

  /** Applies the store's response to a call by this process, and emits the event. It supersedes any notification. */
  accept(answer: BreakerAnswer): void {
    this.#learn(answer, true);
    const { name: breaker, state, changed, now } = answer;
    if (changed === undefined || state === undefined) return;
    const { emitter, instance: by } = this.#deps;
    const reason = state.reason === undefined ? {} : { reason: state.reason };
    if (changed === 'open') emitter.emit('breaker.opened', { ...openedData(breaker, state, now), ...reason });
    else if (changed === 'half_open') emitter.emit('breaker.half_opened', { breaker, by });
    else emitter.emit('breaker.closed', { breaker, by: state.reason === undefined ? by : state.by, ...reason });
  }

  #learn(change: BreakerChange, sure: boolean): void {
    const { name, state } = change;
    const { circuit } = this.#circuits.get(name) ?? {};
    const isOpen = state !== undefined && state.state !== 'closed';
    // The breaker opened locally after the call was made. The next report will inform the fleet.
    if (!isOpen && circuit?.counted.tripped === true) return;
    const wasOpen = this.known.isOpen(name);
    if (!this.known.learn(change, sure)) return;
    if (!isOpen) circuit?.follow('closed');
    else if (circuit?.isClosed === true) circuit.follow('open');
    if (!wasOpen && !isOpen) return;
    // Reset the agents' breakers, or their old failures would open them on the next failure.
    if (!isOpen) {
      for (const { circuit: other, fleet } of this.#circuits.values()) {
        if (fleet?.name === name && !this.known.isOpen(other.name)) other.renew();
      }
    }
    this.known.notify(name);
  }

  #counted(circuit: Circuit, failed: boolean): void {
    if (circuit.counted.tripped && !this.known.isOpen(circuit.name)) {
      // Open the breaker locally now. The fleet follows after the next report.
      const { error } = circuit.counted;
      const { instance: by, random } = this.#deps;
      const why = { by, rules: circuit.deps.rules, random: random(), error };
      // Without its substitute, the agent would defer every task that it takes until the report is answered.
      const substitute = this.#circuits.get(circuit.name)?.fleet?.substitute?.();
      for (const name of [circuit.name, substitute]) {
        if (name === undefined || this.known.isOpen(name)) continue;
        const before = this.known.state(name);
        this.known.presume(name, { ...opened(before, this.known.now(), why), version: before?.version ?? 0 });
      }
    }
    this.#reporter.counted(failed);
  }

  stop(): void {
    this.#stopped = true;
    this.#off?.();
    this.#reporter.stop();
    this.#prober.stop();
    this.held.stop();
    for (const { circuit } of this.#circuits.values()) circuit.shutdown();
    this.#circuits.clear();
  }
}

function openedData(breaker: string, state: BreakerState, now: number) {
  const inMs = triedIn(state, now);
  return {
    breaker,
    by: state.by,
    trips: state.trips,
    ...(state.error === undefined ? {} : { error: `${state.error.code}: ${state.error.message}` }),
    tried_in_ms: inMs,
  };
}
