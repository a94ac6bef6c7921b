// One breaker in one process. opossum keeps the rolling window and the local state. The window advances by our clock
// instead of opossum's timers, and probes are timed fleet-wide (breakers.ts).
//
// Three rules open it: the failure rate in the window, that of the last attempts, and failures in a row.
import { EventEmitter } from 'node:events';
import type CircuitBreaker from 'opossum';
import { type ErrorRecord, errorRecord } from '../../../base/errors/record.js';
import type { BreakerRules } from '../../../base/process/config.js';
import { redactError } from '../../../base/telemetry/redact.js';
import type { Clock } from '../../../base/time/clock.js';
import { LastAttempts } from './last-attempts.js';
import type { BreakerError, Success } from './redis-store.js';
import { Repeats } from './repeats.js';
import { TenantFailures } from './tenant-failures.js';

type Call = () => unknown;
type Opossum = CircuitBreaker<[Call], unknown>;

const SLICES = 6;
/** Effectively disables opossum's automatic half-open transition: 24.8 days is the longest timer. */
const NEVER_MS = 2 ** 31 - 1;
const MAX_MESSAGE = 500;
const NO_TENANT = '';
/** The fewest failures in a row that open a breaker. */
const MIN_IN_A_ROW = 5;
const DAY_MS = 86_400_000;

export interface CircuitDeps {
  readonly name: string;
  readonly rules: BreakerRules;
  readonly clock: Clock;
  /** The timeout of one call in ms, or undefined for none. */
  readonly timeoutMs?: number | undefined;
  /** Called after each count. With `failed`, the count should be reported immediately. */
  readonly onCount: (failed: boolean) => void;
}

/** What has produced a result. */
export interface Source {
  /** The id of a task, or a unique name for a call outside of tasks. */
  readonly id: string;
  /** How long the attempt or call took. */
  readonly ms: number;
  /** Its failure suggests that a service is down, so that a few of them in a row open the breaker. */
  readonly suggestsOutage: boolean;
  /** Set if its success shows that the service works (outage.ts): how long ago that work began. */
  readonly evidenceMs?: number | undefined;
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
  /** The failures since the latest success. A task that has failed before may have a bad input, and is left out. */
  #inARow = 0;
  readonly #failedTasks: Repeats;
  /** The latest start and end of a success, on the monotonic clock. Unset if a task has begun to fail since. */
  #success: { readonly beganAt: number; readonly endedAt: number } | undefined;
  /** The attempts whose failed calls count: one of each task per window. */
  readonly #countedTasks: Repeats;
  /** Set while opening to match the fleet's breaker, which must not be reported as a trip. */
  #following = false;

  constructor(deps: CircuitDeps) {
    this.deps = deps;
    this.#width = Math.max(1, Math.floor(deps.rules.windowMs / SLICES));
    this.#rotatedAt = deps.clock.monotonic();
    this.#opossum = this.#make();
    this.#failedTasks = new Repeats(deps.clock);
    this.#countedTasks = new Repeats(deps.clock);
  }

  get name(): string {
    return this.deps.name;
  }

  get isClosed(): boolean {
    return this.#opossum.closed;
  }

  /** The latest success that is evidence, and so may end an outage. */
  get success(): Success | undefined {
    const ago = (time: number): number => Math.round(this.deps.clock.monotonic() - time);
    return this.#success && { beganAgo: ago(this.#success.beganAt), endedAgo: ago(this.#success.endedAt) };
  }

  /** Whether the window has too few results, and too many of the last attempts have failed. */
  get #failsSlowly(): boolean {
    return this.#last?.areFailing === true && this.#opossum.stats.fires < this.#last.size;
  }

  /** Among many calls, short runs of failures are normal, so a full window needs a longer one. */
  get #failsInARow(): boolean {
    const { volume } = this.deps.rules;
    return this.#inARow >= Math.max(MIN_IN_A_ROW, this.#opossum.stats.fires < volume ? volume / 4 : volume);
  }

  /** Whether it is failing by a rule that the fleet's window cannot apply. */
  get failsBesidesWindow(): boolean {
    this.#rotateWindow();
    return this.#failsSlowly || this.#failsInARow;
  }

  /** Whether the failure rate in this process has reached the threshold. */
  get failing(): boolean {
    if (this.failsBesidesWindow) return true;
    const { failures, fires } = this.#opossum.stats;
    return failures > 0 && failures * 100 >= this.deps.rules.percent * fires;
  }

  /** The number of results on which `failing` is based. Failures in a row weigh as much as a full window. */
  get outcomes(): number {
    if (!this.failsBesidesWindow) return this.#opossum.stats.fires;
    return this.#failsInARow ? this.deps.rules.volume : this.#last!.size;
  }

  /** Counts a success, or the failure with `error`. A request has no `source`. Nothing counts while the breaker is open. */
  async count(error: ErrorRecord | undefined, source?: Source): Promise<void> {
    if (!this.isClosed) return;
    this.#rotateWindow();
    if (source !== undefined) {
      this.#last ??= new LastAttempts(this.deps.rules);
      this.#last.add(source.id, error !== undefined);
    }
    if (error === undefined) return this.#countSuccess(source?.evidenceMs);
    if (source?.suggestsOutage === true && !this.#failedTasks.has(source.id, DAY_MS)) {
      this.#inARow += 1;
      const beganAt = this.deps.clock.monotonic() - source.ms;
      if (this.#success !== undefined && this.#success.endedAt <= beganAt) this.#success = undefined;
    }
    await this.#opossum.fire(() => Promise.reject(error)).catch(() => this.#judge());
  }

  #judge(): void {
    if (this.isClosed && this.failsBesidesWindow && this.outcomes >= this.deps.rules.volume) this.#opossum.open();
  }

  /** Whether the failed calls of an attempt are left out, because those of an earlier attempt count in this window. */
  isRepeat(task: string, attempt: number): boolean {
    return this.#countedTasks.has(task, this.deps.rules.windowMs, attempt);
  }

  /** Counts the result of a task. A tenant's failure counts only as far as other tenants confirm it. */
  countTask(tenant: string | undefined, error: ErrorRecord | undefined, source?: Source): void {
    const { clock, rules } = this.deps;
    if (this.#tenants?.isOver(clock.monotonic())) this.#tenants = undefined;
    if (error === undefined) this.#tenants?.succeeded(tenant ?? NO_TENANT);
    if (error === undefined || tenant === undefined) {
      void this.count(error, source);
      return;
    }
    this.#tenants ??= new TenantFailures(rules, clock.monotonic());
    for (let due = this.#tenants.failed(tenant); due > 0; due--) void this.count(error, source);
  }

  /** Whether a task of another tenant, or of none, has succeeded since tenants' tasks began to fail. */
  hasSuccessBesides(tenant: string): boolean {
    return this.#tenants?.hasSuccessBesides(tenant) === true;
  }

  /** Updates the window directly, without the promises of a call: successes are frequent. */
  #countSuccess(evidenceMs: number | undefined): void {
    const endedAt = this.deps.clock.monotonic();
    if (evidenceMs !== undefined)
      this.#success = { beganAt: Math.max(endedAt - evidenceMs, this.#success?.beganAt ?? -Infinity), endedAt };
    this.#inARow = 0;
    this.#opossum.emit('fire', []);
    this.#opossum.emit('success', undefined, 0);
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
    this.counted.tripped ||= tripped && !this.isClosed;
    this.counted.error ??= error;
  }

  /** Adopts the fleet's state. Closing clears the window, or old failures would reopen it on the next failure. */
  follow(phase: 'closed' | 'open'): void {
    if (phase === 'closed') {
      if (!this.#opossum.closed) this.renew();
      return;
    }
    this.#following = true;
    this.#opossum.open();
    this.#following = false;
  }

  /** Closes it, with an empty window. */
  renew(): void {
    this.#opossum.shutdown();
    this.#opossum = this.#make();
    this.#tenants = undefined;
    this.#last = undefined;
    this.#inARow = 0;
    this.counted.tripped = false;
  }

  shutdown(): void {
    this.#opossum.shutdown();
  }

  #make(): Opossum {
    const { name, rules } = this.deps;
    const Breaker = opossum();
    this.#turn = new EventEmitter();
    const made: Opossum = new Breaker(async (call: Call) => call(), {
      name,
      timeout: false,
      // opossum opens above its threshold, whereas Muster opens at the threshold.
      errorThresholdPercentage: rules.percent - 1e-6,
      volumeThreshold: rules.volume,
      rollingCountTimeout: rules.windowMs,
      rollingCountBuckets: SLICES,
      rollingPercentilesEnabled: false,
      enableSnapshots: false,
      rotateBucketController: this.#turn,
      resetTimeout: NEVER_MS,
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
    made.on('open', () => {
      if (this.#following) return;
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
