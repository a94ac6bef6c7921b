// One breaker in one process. opossum keeps the rolling window and local state, and admits one call when half open. The
// window advances by our clock instead of opossum's timers, and probes are timed fleet-wide (breakers.ts).
import { EventEmitter } from 'node:events';
import type CircuitBreaker from 'opossum';
import { type ErrorRecord, errorRecord, propertyOf } from '../../../base/errors/record.js';
import type { BreakerRules } from '../../../base/process/config.js';
import { redactError } from '../../../base/telemetry/redact.js';
import type { Clock } from '../../../base/time/clock.js';
import { LastAttempts } from './last-attempts.js';
import type { BreakerError, BreakerPhase } from './redis-store.js';
import { TenantFailures } from './tenant-failures.js';

type Call = () => unknown;
type Opossum = CircuitBreaker<[Call], unknown>;

const SLICES = 6;
/** Effectively disables opossum's automatic half-open transition: 24.8 days is the longest timer. */
const NEVER_MS = 2 ** 31 - 1;
const MAX_MESSAGE = 500;
const NO_TENANT = '';

export interface CircuitDeps {
  readonly name: string;
  readonly rules: BreakerRules;
  readonly clock: Clock;
  /** The timeout of one call in ms, or undefined for none. */
  readonly timeoutMs?: number | undefined;
  /** Called after each count. With `failed`, the count should be reported immediately. */
  readonly onCount: (failed: boolean) => void;
}

/** Counts that have not been reported yet. */
export interface Counted {
  succeeded: number;
  failed: number;
  /** The breaker opened in this process. */
  tripped: boolean;
  error: BreakerError | undefined;
}

const nothing = (): Counted => ({ succeeded: 0, failed: 0, tripped: false, error: undefined });

export class Circuit {
  readonly deps: CircuitDeps;
  counted = nothing();
  readonly #width: number;
  #turn = new EventEmitter();
  #opossum: Opossum;
  #rotatedAt: number;
  #last: LastAttempts | undefined;
  #tenants: TenantFailures | undefined;
  /** Set while opening to match the fleet's breaker, which must not be reported as a trip. */
  #following = false;

  constructor(deps: CircuitDeps) {
    this.deps = deps;
    this.#width = Math.max(1, Math.floor(deps.rules.windowMs / SLICES));
    this.#rotatedAt = deps.clock.monotonic();
    this.#opossum = this.#make('closed');
  }

  get name(): string {
    return this.deps.name;
  }

  /** The state of this process's breaker, according to opossum. */
  get phase(): BreakerPhase {
    const { state } = this.#opossum.toJSON();
    return state.halfOpen ? 'half_open' : state.open ? 'open' : 'closed';
  }

  /** Whether the window has too few results, and too many of the last attempts have failed. */
  get failsSlowly(): boolean {
    this.#rotateWindow();
    return this.#last?.areFailing === true && this.#opossum.stats.fires < this.#last.size;
  }

  /** Whether the failure rate in this process has reached the threshold. */
  get failing(): boolean {
    if (this.failsSlowly) return true;
    const { failures, fires } = this.#opossum.stats;
    return failures > 0 && failures * 100 >= this.deps.rules.percent * fires;
  }

  /** The number of results on which `failing` is based. */
  get outcomes(): number {
    return this.failsSlowly ? this.#last!.size : this.#opossum.stats.fires;
  }

  /** Makes the call. Rejects with its error, or with opossum's ETIMEDOUT or EOPENBREAKER. */
  fire(call: Call): Promise<unknown> {
    this.#rotateWindow();
    return this.#opossum.fire(call);
  }

  /** Counts the result of something that did not run through fire(): an attempt of `task`, or else a request. */
  count(error: ErrorRecord | undefined, task?: string): void {
    if (task !== undefined && this.#opossum.closed) {
      this.#last ??= new LastAttempts(this.deps.rules);
      this.#last.add(task, error !== undefined);
    }
    // While the breaker is open, nothing is counted and fire() rejects.
    if (error !== undefined) this.fire(() => Promise.reject(error)).catch(() => this.#judgeLastAttempts());
    else if (this.#opossum.closed) this.#countSuccess();
  }

  #judgeLastAttempts(): void {
    if (this.#opossum.closed && this.failsSlowly && this.outcomes >= this.deps.rules.volume) this.#opossum.open();
  }

  /** Counts the result of a task. A tenant's failure counts only as far as other tenants confirm it. */
  countTask(tenant: string | undefined, error: ErrorRecord | undefined, task?: string): void {
    const { clock, rules } = this.deps;
    if (this.#tenants?.isOver(clock.monotonic())) this.#tenants = undefined;
    if (error === undefined) this.#tenants?.succeeded(tenant ?? NO_TENANT);
    if (error === undefined || tenant === undefined) {
      this.count(error, task);
      return;
    }
    this.#tenants ??= new TenantFailures(rules, clock.monotonic());
    for (let due = this.#tenants.failed(tenant); due > 0; due--) this.count(error, task);
  }

  /** Whether a task of another tenant, or of none, has succeeded since tenants' tasks began to fail. */
  hasSuccessBesides(tenant: string): boolean {
    return this.#tenants?.hasSuccessBesides(tenant) === true;
  }

  /** Updates the window directly, without the promises of a call: successes are frequent. */
  #countSuccess(): void {
    this.#rotateWindow();
    this.#opossum.emit('fire', []);
    this.#opossum.emit('success', undefined, 0);
  }

  /** The code of an error that opossum itself threw; undefined if the call threw it. */
  ownError(error: unknown): string | undefined {
    const code = propertyOf(error, 'code');
    return typeof code === 'string' && opossum().isOurError(error as Error) ? code : undefined;
  }

  /** Returns and resets the unreported counts. */
  take(): Counted {
    const { counted } = this;
    this.counted = nothing();
    return counted;
  }

  /** Restores the counts of a failed report, so that the next report includes them. */
  giveBack({ succeeded, failed, tripped, error }: Counted): void {
    this.counted.succeeded += succeeded;
    this.counted.failed += failed;
    this.counted.tripped ||= tripped && this.phase !== 'closed';
    this.counted.error ??= error;
  }

  /** Adopts the fleet's state. Closing clears the window, or old failures would reopen it on the next failure. */
  follow(phase: 'closed' | 'open'): void {
    if (phase === 'closed') {
      if (!this.#opossum.closed) this.renew('closed');
      return;
    }
    this.#following = true;
    this.#opossum.open();
    this.#following = false;
  }

  /** Replaces the opossum instance. A 'half_open' one admits a single call. */
  renew(phase: 'closed' | 'half_open'): void {
    this.#opossum.shutdown();
    this.#opossum = this.#make(phase);
    this.#tenants = undefined;
    this.#last = undefined;
    if (phase === 'closed') this.counted.tripped = false;
  }

  shutdown(): void {
    this.#opossum.shutdown();
  }

  #make(phase: 'closed' | 'half_open'): Opossum {
    const { name, rules, timeoutMs } = this.deps;
    const Breaker = opossum();
    this.#turn = new EventEmitter();
    const made: Opossum = new Breaker(async (call: Call) => call(), {
      name,
      timeout: timeoutMs ?? false,
      // opossum opens above its threshold, whereas Muster opens at the threshold.
      errorThresholdPercentage: rules.percent - 1e-6,
      volumeThreshold: rules.volume,
      rollingCountTimeout: rules.windowMs,
      rollingCountBuckets: SLICES,
      rollingPercentilesEnabled: false,
      enableSnapshots: false,
      rotateBucketController: this.#turn,
      resetTimeout: NEVER_MS,
      ...(phase === 'closed'
        ? {}
        : {
            state: { name, enabled: true, closed: false, open: false, halfOpen: true, warmUp: false, shutdown: false },
          }),
    });
    made.on('success', () => {
      this.counted.succeeded += 1;
      this.deps.onCount(false);
    });
    made.on('failure', (error: unknown) => {
      this.counted.failed += 1;
      this.counted.error = briefError(error);
      this.deps.onCount(true);
    });
    // The failure of a probe is reported as a probe, not as a count.
    let restored = phase === 'half_open';
    made.on('close', () => {
      restored = false;
    });
    made.on('open', () => {
      if (this.#following || restored) return;
      this.counted.tripped = true;
      this.deps.onCount(true);
    });
    return made;
  }

  #rotateWindow(): void {
    const due = Math.floor((this.deps.clock.monotonic() - this.#rotatedAt) / this.#width);
    if (due <= 0) return;
    this.#rotatedAt += due * this.#width;
    for (let i = 0; i < Math.min(due, SLICES); i++) this.#turn.emit('rotate');
  }
}

/** Loaded with the first breaker, so that processes without any do not pay for it. */
const opossum = (): typeof CircuitBreaker => require('opossum') as typeof CircuitBreaker;

export function briefError(error: unknown): BreakerError {
  const { code, message } = redactError(errorRecord(error));
  return { code: code.slice(0, MAX_MESSAGE), message: message.slice(0, MAX_MESSAGE) };
}
