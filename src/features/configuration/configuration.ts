// Decides when a process compares the configuration with PostgreSQL, and how long its callers wait for that.
import type { Redis } from 'ioredis';
import { PostgresUnavailable, StoreUnreachable } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import type { Postgres } from '../../base/postgres/client.js';
import { isDenied } from '../../base/redis/store-errors.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import type { Keys } from '../catalog.js';
import { type Compared, Comparer } from './comparer.js';
import { ALL_KINDS, CONTROLS, type Kind } from './kinds.js';
import type { ConfigurationStore } from './store.js';
import { lostData, WorkingCopy } from './working-copy.js';

export interface ConfigurationDeps {
  readonly redis: Redis;
  readonly keys: Keys;
  readonly postgres: Postgres;
  /** Receives the failures that callers do not see. */
  readonly report: (problem: string) => void;
  /** Called after items were restored, before any caller continues. */
  readonly onRestored?: (() => Promise<void>) | undefined;
  readonly clock?: Clock;
}

/** Managers check every second. Without them, a process checks what it reads after this time. */
const FRESH_MS = 3000;
/** How long a change waits for PostgreSQL, and a read after a restart or loss of Redis. */
const WAIT_MS = 5000;
/** How long a read waits if nothing suggests a loss. */
const SHORT_WAIT_MS = 500;
/** While PostgreSQL is unavailable, reads start a check this often, and do not wait for it. */
const RETRY_MS = 2000;
/** A failover loses less than this. */
const REWOUND_MS = 5000;

const NotRestored = (why: unknown): Error =>
  StoreUnreachable(
    `Redis has lost the configuration, and it is not restored yet: ${errorMessage(why).replace(/\.$/, '')}`,
    'check that PostgreSQL and a manager are running',
  );

export class Configuration implements ConfigurationStore {
  readonly #deps: ConfigurationDeps;
  readonly #clock: Clock;
  readonly #copy: WorkingCopy;
  readonly #comparer: Comparer;
  /** The latest check of each kind that this process has seen, in ms by the Redis clock. */
  readonly #seen = new Map<Kind, number>();
  /**
   * The kinds for which this process relies on the checks of others: those that it has compared once, and the controls,
   * since thousands of agents cannot all connect to PostgreSQL.
   */
  readonly #trusted = new Set<Kind>(CONTROLS);
  /** The turn that has not begun. Callers join it, so a process has one connection to PostgreSQL for this. */
  #next: { readonly wanted: Map<Kind, Set<string>>; readonly done: Promise<Compared> } | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** Set from a failed or overdue turn until one succeeds. `at` is monotonic. */
  #failure: { readonly at: number; readonly error: unknown; readonly isOverdue: boolean } | undefined;
  /** How often Redis has reconnected. */
  #connections = 0;

  /** The run_id of the Redis process, as of the latest verify(). */
  process = '';

  constructor(deps: ConfigurationDeps) {
    this.#deps = deps;
    this.#clock = deps.clock ?? systemClock;
    this.#copy = new WorkingCopy(deps.redis, deps.keys);
    this.#comparer = new Comparer(this.#copy, deps.postgres);
    // Redis may come back with other data, which is worth waiting for PostgreSQL again.
    deps.redis.on('ready', () => {
      this.#connections += 1;
      this.#failure = undefined;
    });
  }

  async restore(): Promise<void> {
    await this.#within(WAIT_MS, this.#turn(ALL_KINDS));
  }

  async adopt(): Promise<number> {
    let items = 0;
    for (const kind of ALL_KINDS) {
      const { differing, total } = await this.#comparer.scan(kind);
      if (differing.length > 0) await this.#turn([kind], differing);
      items += total;
    }
    return items;
  }

  /**
   * Call it before reading these kinds. Restores them if Redis may have lost some. If that fails, the caller continues
   * with what Redis has, unless it is `strict` and the loss is certain: then this rejects with STORE_UNAVAILABLE.
   */
  async verify(kinds: readonly Kind[], { strict = false } = {}): Promise<void> {
    // Before the read: a check that this process sees meanwhile may be later than the one that it reads.
    const seen = kinds.map((kind) => this.#seen.get(kind) ?? 0);
    const { now, process, checks } = await this.#copy.checks(kinds);
    this.process = process;
    const isLost = checks.some((check, i) => seen[i]! - (check?.at ?? 0) > REWOUND_MS);
    const isSuspect =
      kinds.some((kind) => !this.#trusted.has(kind)) ||
      checks.some((check, i) => check?.process !== process || check.at < seen[i]!);
    if (!isLost) for (const [i, kind] of kinds.entries()) this.#seen.set(kind, Math.max(seen[i]!, checks[i]?.at ?? 0));
    if (!isSuspect && checks.every((check) => now - check!.at < FRESH_MS)) return;
    const failure = this.#failure;
    if (failure !== undefined && !isLost && !isDenied(failure.error)) {
      if (failure.isOverdue || this.#clock.monotonic() - failure.at < RETRY_MS) return;
      this.#failure = { ...failure, at: this.#clock.monotonic() };
      // The failure was reported when it began.
      this.#turn(kinds).catch(() => undefined);
      return;
    }
    try {
      await this.#within(isSuspect ? WAIT_MS : SHORT_WAIT_MS, this.#turn(kinds));
    } catch (error) {
      // The Redis user of an agent can find that a pause is missing, but only a manager may restore it.
      if (strict && (isLost || isDenied(error))) throw NotRestored(error);
      if (failure === undefined) this.#deps.report(`Using the configuration in Redis: ${errorMessage(error)}`);
    }
  }

  /** Applies a caller's change in Redis, and saves it. `didChange` tells from the result whether there was one. */
  async change<T>(kind: Kind, name: string, apply: () => Promise<T>, didChange = (_: T) => true): Promise<T> {
    // The change must apply to the current item. If PostgreSQL is unavailable, that is reported below.
    await this.#within(WAIT_MS, this.#turn([kind])).catch(() => undefined);
    const endChange = await this.#copy.beginChange(kind, name);
    const result = await apply();
    if (!didChange(result)) return result;
    const changedAt = await endChange();
    const compared = await this.#save(kind, name);
    if (compared !== undefined && (compared.revisions.get(`${kind} ${name}`) ?? 0) < changedAt) throw lostData();
    // The save may have failed because of Redis, and then Redis may have lost the change too.
    if (compared === undefined && !(await this.#isInRedis(kind, name, changedAt))) throw lostData();
    return result;
  }

  async #isInRedis(kind: Kind, name: string, changedAt: number): Promise<boolean> {
    const [item] = await this.#copy.read(kind, [name]);
    return Math.max(item!.changedAt ?? 0, item!.base?.revision ?? 0) >= changedAt;
  }

  /** Saves the progress of an item, such as a schedule. During an outage it leaves that to a manager, without waiting. */
  async saveProgress(kind: Kind, name: string): Promise<void> {
    if (this.#failure === undefined) await this.#save(kind, name);
  }

  /** If it fails, resolves to undefined, and a manager saves the item later. */
  #save(kind: Kind, name: string): Promise<Compared | undefined> {
    return this.#within(WAIT_MS, this.#turn([kind], [name])).catch((error) => {
      this.#deps.report(`The ${kind} '${name}' is only in Redis until a manager saves it: ${errorMessage(error)}`);
      return undefined;
    });
  }

  #turn(kinds: readonly Kind[], names: readonly string[] = []): Promise<Compared> {
    if (this.#next === undefined) {
      const wanted = new Map<Kind, Set<string>>();
      const done = this.#last.then(() => {
        this.#next = undefined;
        return this.#compare(wanted);
      });
      this.#next = { wanted, done };
      // Its callers receive the error.
      this.#last = done.catch(() => undefined);
    }
    const { wanted, done } = this.#next;
    for (const kind of kinds) {
      const known = wanted.get(kind) ?? new Set();
      wanted.set(kind, known);
      for (const name of names) known.add(name);
    }
    return done;
  }

  async #compare(wanted: Map<Kind, Set<string>>): Promise<Compared> {
    const fail = this.#failing();
    try {
      const compared = await this.#comparer.compare(wanted);
      if (compared.hasRestored) await this.#deps.onRestored?.();
      for (const kind of wanted.keys()) {
        this.#seen.set(kind, compared.at);
        this.#trusted.add(kind);
      }
      this.#failure = undefined;
      return compared;
    } catch (error) {
      fail(error, false);
      throw error;
    }
  }

  /** Returns the function that records a failure, unless Redis has reconnected by then and so may be its cause. */
  #failing(): (error: unknown, isOverdue: boolean) => void {
    const connections = this.#connections;
    return (error, isOverdue) => {
      if (connections === this.#connections) this.#failure = { at: this.#clock.monotonic(), error, isOverdue };
    };
  }

  /** Rejects after `ms`, or immediately while an earlier turn is overdue, so that a hung PostgreSQL delays few calls. */
  #within(ms: number, turn: Promise<Compared>): Promise<Compared> {
    if (this.#failure?.isOverdue === true) return Promise.reject(this.#failure.error);
    const fail = this.#failing();
    return new Promise((resolve, reject) => {
      const cancel = this.#clock.after(ms, () => {
        const error = PostgresUnavailable(this.#deps.postgres.where, `no response within ${ms} ms`);
        fail(error, ms === WAIT_MS);
        reject(error);
      });
      turn.finally(cancel).then(resolve, reject);
    });
  }
}
