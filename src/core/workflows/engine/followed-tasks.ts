// When the tasks, approvals, votes and lock requests that an attempt waits for have ended, at a cost that does not
// depend on how many are unfinished.
//
// Invariant: after update(), no followed task had ended before the call unless endOf() says so. The store logs each
// end atomically, and reports a gap in that log.

import { Memoized } from '../../../base/async/memoized.js';
import { Cache } from '../../../base/cache.js';
import type { CoreInstance } from '../../instance.js';
import { LOCK_TARGET, VOTE_TARGET } from '../../queue/task/rules/reserved-keys.js';
import { MAX_CACHED_MS } from '../../tasks/cached.js';
import type { WaitEntry } from '../histories/history.js';
import type { Host } from './host.js';

/** The tasks per call of the store. */
const PAGE_SIZE = 500;
const UNFINISHED = Number.POSITIVE_INFINITY;
const CACHE_LIMITS = { maxBytes: 32 * 1024 * 1024, maxAgeMs: 60_000 };
const SUSPENDED_LIMITS = { ...CACHE_LIMITS, maxAgeMs: MAX_CACHED_MS };
const TASK_BYTES = 160;

/** By attempt. They outlast the turns of an HTTP agent. */
const caches = new WeakMap<CoreInstance, Cache<FollowedTasks>>();
/** Those of cached tasks. They are apart, because every end of a task passes over the others. */
const suspended = new WeakMap<CoreInstance, Cache<FollowedTasks>>();
/** By prefix of a target: subscribes the process to the notices of such targets, when it first follows one. */
const subscriptions = new WeakMap<CoreInstance, Record<string, Memoized<unknown>>>();

export class FollowedTasks {
  /**
   * The approvals that this attempt has listed in the store, the events that it has not found there, and the locks that
   * it has requested.
   */
  readonly seen = new WeakSet<WaitEntry>();
  /** Called after the notice of a followed vote or lock. A turn has no subscriptions for its dormant waits. */
  onNotice: (() => void) | undefined;
  readonly #instance: CoreInstance;
  readonly #attempt: string;
  readonly #reader: string;
  readonly #ends = new Map<string, number>();
  /** Tasks that the next update reads, whatever the log says. */
  readonly #doubted = new Set<string>();
  readonly #changes: string[] = [];
  #cursor: string | undefined;
  #isWoken = false;
  /** The last update found a wake-up in the log, which the task store may report only afterwards. */
  #hasLoggedWake = false;
  #updating: Promise<unknown> = Promise.resolve();

  /** `owner`: when the task was submitted, since its id and tokens are used again after a loss of Redis. */
  static of({ id, token, client }: Host, owner: number | undefined): FollowedTasks {
    const { instance } = client;
    const attempt = `${owner} ${token} ${id}`;
    const known = caches.get(instance)?.get(attempt) ?? suspended.get(instance)?.get(attempt);
    return known ?? new FollowedTasks(instance, id, attempt);
  }

  private constructor(instance: CoreInstance, reader: string, attempt: string) {
    this.#instance = instance;
    this.#reader = reader;
    this.#attempt = attempt;
  }

  /** By the clock of the task store. Infinity: the task is unfinished. undefined: it is not followed, or not stored. */
  endOf(id: string): number | undefined {
    return this.#ends.get(id);
  }

  /** A task is appended whenever its result of endOf() changes. */
  get changes(): readonly string[] {
    return this.#changes;
  }

  /** Makes the next update read a followed task again. */
  doubt(id: string): void {
    if (this.#ends.has(id)) this.#doubted.add(id);
  }

  /** Call when the task store reports that the task was woken. */
  onWoken(): void {
    this.#isWoken = true;
  }

  /** Keeps this object for the later turns of an HTTP agent that has cached the task. */
  retain(): void {
    const cache = suspended.get(this.#instance) ?? new Cache(this.#instance.ports.clock, SUSPENDED_LIMITS);
    suspended.set(this.#instance, cache);
    cache.set(this.#attempt, this, this.#ends.size * TASK_BYTES);
  }

  /** Reads the new ends, and follows `ids` too. Updates run one at a time, because turns of an HTTP agent may overlap. */
  update(ids: readonly string[]): Promise<void> {
    const updated = this.#updating.then(() => this.#update(ids));
    this.#updating = Promise.allSettled([updated]);
    return updated;
  }

  async #update(ids: readonly string[]): Promise<void> {
    const { tasks } = this.#instance.ports;
    cacheOf(this.#instance).set(this.#attempt, this, this.#ends.size * TASK_BYTES);
    for (const [prefix, subscription] of Object.entries(subscriptionsOf(this.#instance)))
      if (ids.some((id) => id.startsWith(prefix))) await subscription.get();
    let isWakeUnlogged = this.#isWoken && !this.#hasLoggedWake;
    this.#isWoken = false;
    this.#hasLoggedWake = false;
    for (const id of ids) if (!this.#ends.has(id)) this.#doubted.add(id);
    let unread = [...this.#doubted];
    do {
      const page = unread.splice(0, PAGE_SIZE);
      for (const id of page) this.#doubted.delete(id);
      const read = await tasks.follow({ reader: this.#reader, ids: page, cursor: this.#cursor }).catch((error) => {
        for (const id of page) this.doubt(id);
        throw error;
      });
      this.#cursor = read.cursor;
      // Earlier attempts and other API processes share the log.
      const asked = new Set(page);
      for (const [id, end] of read.ends) {
        if (asked.has(id) || this.#ends.has(id)) this.#set(id, end);
        this.#hasLoggedWake ||= isWakeUp(id) && end !== 'pending';
      }
      if (!read.isComplete || (isWakeUnlogged && !this.#hasLoggedWake)) {
        this.#doubtUnfinished();
        for (const id of page) this.#doubted.delete(id);
        unread = [...this.#doubted];
      }
      isWakeUnlogged = false;
    } while (unread.length > 0);
  }

  #doubtUnfinished(): void {
    for (const [id, end] of this.#ends) if (end === UNFINISHED) this.#doubted.add(id);
  }

  #set(id: string, end: number | 'pending' | 'unknown'): void {
    const before = this.#ends.get(id);
    if (end === 'unknown') this.#ends.delete(id);
    else this.#ends.set(id, end === 'pending' ? UNFINISHED : end);
    if (this.#ends.get(id) !== before) this.#changes.push(id);
  }
}

const isWakeUp = (id: string): boolean =>
  id.startsWith('#') && !id.startsWith(LOCK_TARGET) && !id.startsWith(VOTE_TARGET);

function subscriptionsOf(instance: CoreInstance): Record<string, Memoized<unknown>> {
  const notify = (target: string): void => {
    for (const followed of cacheOf(instance).values()) {
      followed.doubt(target);
      if (followed.endOf(target) === UNFINISHED) followed.onNotice?.();
    }
  };
  const byPrefix = subscriptions.get(instance) ?? {
    [LOCK_TARGET]: new Memoized(async () => instance.locks.followAll((ticket) => notify(LOCK_TARGET + ticket))),
    [VOTE_TARGET]: new Memoized(() => instance.modules.votes.onEnded((id) => notify(VOTE_TARGET + id))),
  };
  subscriptions.set(instance, byPrefix);
  return byPrefix;
}

function cacheOf(instance: CoreInstance): Cache<FollowedTasks> {
  const existing = caches.get(instance);
  if (existing !== undefined) return existing;
  const cache = new Cache<FollowedTasks>(instance.ports.clock, CACHE_LIMITS);
  caches.set(instance, cache);
  instance.outcomes.onAnyEnd((id) => {
    cache.prune();
    for (const followed of cache.values()) followed.doubt(id);
  });
  return cache;
}
