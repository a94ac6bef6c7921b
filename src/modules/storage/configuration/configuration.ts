// Compares the configuration with PostgreSQL for a change, a manager or the recovery, and limits how long callers wait.
import type { Redis } from 'ioredis';
import { unlessLate } from '../../../base/async/within.js';
import { PostgresUnavailable } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import type { Postgres } from '../../../base/postgres/client.js';
import { isDenied } from '../../../base/postgres/errors.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import { type Compared, Comparer } from './comparer.js';
import { ALL_KINDS } from './kinds.js';
import type { ConfigurationKeys } from './ports.js';
import type { ConfigurationStore, Kind } from './store.js';
import { lostData, WorkingCopy } from './working-copy.js';

export interface ConfigurationDeps {
  readonly redis: Redis;
  readonly keys: ConfigurationKeys;
  readonly postgres: Postgres;
  /** Receives the failures that callers do not see. */
  readonly report: (problem: string) => void;
  /** Called after items were restored, before any caller continues. */
  readonly onRestored?: (() => Promise<void>) | undefined;
}

/** How long a caller waits for PostgreSQL. */
const WAIT_MS = 5000;
const POLL_MS = 50;

export class Configuration implements ConfigurationStore {
  readonly #deps: ConfigurationDeps;
  readonly #copy: WorkingCopy;
  readonly #comparer: Comparer;
  /** The turn that has not begun. Callers join it, so a process has one connection to PostgreSQL for this. */
  #next: { readonly wanted: Map<Kind, Set<string>>; readonly done: Promise<Compared> } | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** Set from a failed or overdue turn until one succeeds. */
  #failure: { readonly error: unknown; readonly isOverdue: boolean } | undefined;
  /** How often Redis has reconnected. */
  #connections = 0;

  constructor(deps: ConfigurationDeps) {
    this.#deps = deps;
    this.#copy = new WorkingCopy(deps.redis, deps.keys);
    this.#comparer = new Comparer(this.#copy, deps.postgres);
    // Redis may come back with other data, which is worth waiting for PostgreSQL again.
    deps.redis.on('ready', () => {
      this.#connections += 1;
      this.#failure = undefined;
    });
  }

  async restore(kinds = ALL_KINDS): Promise<void> {
    await this.#within(this.#turn(kinds));
  }

  async adopt(): Promise<number> {
    await this.restore();
    let items = 0;
    for (const kind of ALL_KINDS) {
      const { differing, total } = await this.#comparer.scan(kind);
      if (differing.length > 0) await this.#turn([kind], differing);
      items += total;
    }
    return items;
  }

  /** Applies a caller's change in Redis, and saves it. `didChange` tells from the result whether there was one. */
  async change<T>(kind: Kind, name: string, apply: () => Promise<T>, didChange = (_: T) => true): Promise<T> {
    // The change must apply to the current item. If PostgreSQL is unavailable, that is reported below.
    await this.#within(this.#turn([kind])).catch(() => undefined);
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
    return this.#within(this.#turn([kind], [name])).catch(async (error: Error) => {
      if (isDenied(error.cause) && (await this.#isSavedByManager(kind, name))) return undefined;
      this.#deps.report(`The ${kind} '${name}' is only in Redis until a manager saves it: ${errorMessage(error)}`);
      return undefined;
    });
  }

  /** An agent's role may not use the table, so its changes become durable with the managers' next scan. */
  async #isSavedByManager(kind: Kind, name: string): Promise<boolean> {
    for (const until = systemClock.monotonic() + WAIT_MS; systemClock.monotonic() < until;) {
      await sleep(systemClock, POLL_MS);
      const [item] = await this.#copy.read(kind, [name]);
      if (item!.changedAt === undefined) return true;
    }
    return false;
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
      const known = wanted.getOrInsertComputed(kind, () => new Set());
      for (const name of names) known.add(name);
    }
    return done;
  }

  async #compare(wanted: Map<Kind, Set<string>>): Promise<Compared> {
    const fail = this.#failing();
    try {
      const compared = await this.#comparer.compare(wanted);
      if (compared.hasRestored) await this.#deps.onRestored?.();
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
      if (connections === this.#connections) this.#failure = { error, isOverdue };
    };
  }

  /** Rejects after WAIT_MS, or immediately while an earlier turn is overdue, so that a hung PostgreSQL delays few calls. */
  #within(turn: Promise<Compared>): Promise<Compared> {
    if (this.#failure?.isOverdue === true) return Promise.reject(this.#failure.error);
    const fail = this.#failing();
    return unlessLate(systemClock, WAIT_MS, turn, () => {
      const error = PostgresUnavailable(this.#deps.postgres.where, `no response within ${WAIT_MS} ms`);
      fail(error, true);
      return Promise.reject(error);
    });
  }
}
