// The store of the circuit breakers that a fleet shares. Names are '<name>' for an external service,
// 'capability:<name>' for a capability fleet-wide, and '<capability>@<agent>' for a capability on one agent. A tenant
// has both kinds too: 'tenant:<capability>:<tenant>' and 'tenant:<capability>.<agent>:<tenant>'. The rules are in
// rules.ts; the .lua files in this folder implement them.
import type { Redis } from 'ioredis';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { inBatches } from '../../../base/in-batches.js';
import type { BreakerRules } from '../../../base/process/config.js';
import { Channels } from '../../../base/redis/channels.js';
import { pairs } from '../../../base/redis/fields.js';
import {
  type Argument,
  jsonForLua,
  loadReader,
  loadScript,
  type ScriptRunner,
  scriptRunner,
} from '../../../base/redis/script.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreKeys } from '../../catalog.js';

export type BreakerPhase = 'closed' | 'open' | 'half_open';

export type BreakerError = Pick<ErrorRecord, 'code' | 'message'>;

/** The state of a breaker that is or recently was open. Times are ms since 1970 on Redis's clock. */
export interface BreakerState {
  readonly state: BreakerPhase;
  /** Incremented on every change, so that stale messages can be detected. */
  readonly version: number;
  /** When it entered this state. */
  readonly since: number;
  /** When it opened, if it has been probed since. Probes change `since`. Kept when a probe closes it. */
  readonly openedAt?: number;
  /** The number of consecutive times it has opened. */
  readonly trips: number;
  /** When a probe may be sent. undefined if the breaker is closed or an operator opened it indefinitely. */
  readonly tryAt?: number;
  /** The instance whose report opened it, or the operator. */
  readonly by: string;
  /** The last failure before it opened. */
  readonly error?: BreakerError;
  /** The reason that the operator gave. */
  readonly reason?: string;
  /** Who sends the probe, and when the reservation expires unless it is renewed. */
  readonly probe?: { readonly holder: string; readonly until: number };
  readonly rules: BreakerRules;
}

/** The ms since a successful call began, and since it ended. */
export interface Success {
  readonly beganAgo: number;
  readonly endedAgo: number;
}

/** The counts of a process since its last report. */
export interface BreakerReport {
  readonly name: string;
  readonly succeeded: number;
  readonly failed: number;
  readonly rules: BreakerRules;
  /** The instance. */
  readonly by: string;
  /** The breaker opened in this process: it opens for the whole fleet. With `reporter`, only if most agents fail. */
  readonly trip: boolean;
  readonly error?: BreakerError;
  /**
   * Set only for a breaker that several agents share: the reporting agent, whether it is failing, and the size of its
   * window. The breaker opens only if more than half of the recent reporters are failing, and each contributes at most
   * half of the volume, so one bad agent cannot block the others.
   */
  readonly reporter?: { readonly id: string; readonly failing: boolean; readonly outcomes: number };
  /** The latest one, which may end an outage. */
  readonly success?: Success | undefined;
  /** This breaker does not open while the named one is open. */
  readonly unless?: string;
  /** In [0, 1): the jitter of the time it stays open. */
  readonly random: number;
}

/** `changed`: this call changed the state, and its caller emits the event. `now`: Redis's clock. */
export interface BreakerAnswer {
  readonly name: string;
  readonly now: number;
  readonly state?: BreakerState;
  readonly changed?: BreakerPhase;
}

export type ProbeAnswer = BreakerAnswer & {
  /** granted: the caller may make one call. refused: too early, or the probe is taken. closed: no probe is needed. */
  readonly outcome: 'granted' | 'refused' | 'closed';
};

/** released: the probe had no result. */
export type ProbeResult = 'succeeded' | 'failed' | 'released';

/** A reserved probe. Its holder renews the reservation. */
export interface Probe {
  readonly holder: string;
  /** Reports the result; only the first call counts. Never rejects. */
  end(result: ProbeResult, error?: BreakerError): Promise<void>;
}

export type BreakerChange = Omit<BreakerAnswer, 'changed'>;

const script = (name: string) => loadScript('core/policies/breakers', name);
const scripts = {
  report: script('report'),
  probe: script('probe'),
  probed: script('probed'),
  order: script('order'),
  outage: script('outage'),
  list: loadReader('core/policies/breakers', 'list'),
};

/** Keeps the run time of the script short. */
const REPORTS_PER_CALL = 100;

/** Each method is atomic: one script. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export class BreakerStore {
  readonly #keys: CoreKeys;
  readonly #run: ScriptRunner<typeof scripts>;
  readonly #changes: Channels<BreakerChange>;

  /** @internal `subscriber` is a second connection, in subscribe mode. Tests set `now` to override the scripts' clock, in ms. */
  constructor(redis: Redis, subscriber: Redis, keys: CoreKeys, options: { readonly now?: () => number } = {}) {
    this.#changes = new Channels(subscriber, (text) => [JSON.parse(text)]);
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, options.now);
  }

  /** Adds the counts to the fleet's windows and opens breakers accordingly. Returns one result per report, in order. */
  async report(reports: readonly BreakerReport[]): Promise<readonly BreakerAnswer[]> {
    const answers: BreakerAnswer[] = [];
    for (const some of inBatches(reports, REPORTS_PER_CALL)) {
      const replies = (await this.#run('report', some.flatMap(argumentsOf))) as string[];
      answers.push(...some.map(({ name }, i) => answerOf(name, replies.slice(3 * i, 3 * i + 3))));
    }
    return answers;
  }

  /** Reserves the probe for `leaseMs`, or renews the holder's lease. An expired lease goes to the next caller. */
  async probe(name: string, holder: string, leaseMs: number): Promise<ProbeAnswer> {
    const [outcome, ...rest] = (await this.#run('probe', [name, holder, leaseMs])) as string[];
    return { outcome: outcome as ProbeAnswer['outcome'], ...answerOf(name, rest) };
  }

  /**
   * Reports a probe's result. After 'released' (no result), another probe may be sent in a second. Without the lease,
   * only a success has an effect.
   */
  async probed(
    name: string,
    holder: string,
    result: ProbeResult,
    more: { readonly random: number; readonly error?: BreakerError },
  ): Promise<BreakerAnswer> {
    const { random, error } = more;
    const args = [name, holder, result, random, error === undefined ? '' : jsonForLua(error)];
    return answerOf(name, (await this.#run('probed', args)) as string[]);
  }

  /**
   * Whether the breaker's service is in an outage. A failed call that took `failedMs` begins one. `success` may end it,
   * and must not have preceded the latest failure in this process.
   */
  async outage(
    name: string,
    { failedMs, success }: { readonly failedMs?: number; readonly success?: Success | undefined },
  ): Promise<{ readonly isDown: boolean; readonly now: number }> {
    const args = [
      name,
      failedMs === undefined ? '' : Math.round(failedMs),
      success?.beganAgo ?? '',
      success?.endedAgo ?? '',
    ];
    const [isDown, now] = (await this.#run('outage', args)) as [number, string];
    return { isDown: isDown === 1, now: Number(now) };
  }

  /** Opens the breaker manually, for `forMs` or until an operator closes it. */
  async open(
    name: string,
    order: { readonly by: string; readonly reason: string; readonly rules: BreakerRules; readonly forMs?: number },
  ): Promise<BreakerAnswer> {
    const { by, reason, rules, forMs } = order;
    const args = [name, 'open', by, reason, JSON.stringify(rules), forMs ?? ''];
    return answerOf(name, (await this.#run('order', args)) as string[]);
  }

  /** Closes the breaker manually, and resets its trip count. */
  async close(name: string, { by, reason }: { readonly by: string; readonly reason: string }): Promise<BreakerAnswer> {
    return answerOf(name, (await this.#run('order', [name, 'closed', by, reason, '', ''])) as string[]);
  }

  /** All breakers that were open in the last day, sorted by name. Closes those that may never get a probe. */
  async list(): Promise<readonly BreakerChange[]> {
    const [now, ...rest] = (await this.#run('list', [])) as string[];
    const found = Array.from(pairs(rest), ([name, state]) => ({ name, now: Number(now), state: JSON.parse(state) }));
    return found.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /**
   * Calls the listener on every change. Changes can be lost while disconnected, so `missed` is called after a
   * reconnect; use list() to catch up.
   */
  onChange(listener: (change: BreakerChange) => void, missed?: () => void): Promise<Cancel> {
    return this.#changes.listen(this.#keys.breakerChannel, listener, missed);
  }
}

function argumentsOf(report: BreakerReport): Argument[] {
  const { name, succeeded, failed, rules, by, trip, error, reporter, unless, random, success } = report;
  return [
    name,
    succeeded,
    failed,
    JSON.stringify(rules),
    by,
    trip ? 1 : 0,
    error === undefined ? '' : jsonForLua(error),
    reporter?.id ?? '',
    reporter?.failing === true ? 1 : 0,
    unless ?? '',
    random,
    rules.windowMs,
    reporter?.outcomes ?? 0,
    success?.beganAgo ?? '',
    success?.endedAgo ?? '',
  ];
}

function answerOf(name: string, [json, changed, now]: readonly string[]): BreakerAnswer {
  return {
    name,
    now: Number(now),
    ...(json === '' ? {} : { state: JSON.parse(json!) }),
    ...(changed === '' ? {} : { changed: changed as NonNullable<BreakerAnswer['changed']> }),
  };
}
