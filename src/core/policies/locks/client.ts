// client.locks: distributed locks on named resources, such as an environment, a file or an account.

import { AsyncLocalStorage } from 'node:async_hooks';
import { onAbort } from '../../../base/async/on-abort.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { lastOfFull } from '../../../base/paging.js';
import { readList } from '../../../base/read-list.js';
import { plainTimes } from '../../../base/time/temporal.js';
import { checkOptions, type NamesOf } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import { currentWork } from '../../context/running-work.js';
import type { CoreInstance } from '../../instance.js';
import { currentActor } from '../../journal/actor.js';
import { type Lock, lockModes, lockName } from './contract.js';
import type { AcquireOptions, HeldLock, LockHolder, LockOptions } from './keeper.js';
import { freeLocks, toLock } from './manage.js';
import { checkTime } from './rules.js';

export interface LockQuery {
  /** Locks of this type: 'env' for 'env:production'. */
  readonly type?: string;
  /** Locks that this agent holds or waits for. */
  readonly agent?: string;
  /** Locks that the handler of this task holds or waits for. */
  readonly task?: string;
  /** Maximum number of results. Default: all. */
  readonly limit?: number;
}

const OPTIONS: NamesOf<LockOptions> = { mode: true, waitMs: true, ttlMs: true, signal: true };
const QUERY: NamesOf<LockQuery> = { type: true, agent: true, task: true, limit: true };

/** The holder of a client that belongs to no handler. */
const UNBOUND: LockHolder = { priority: 2 };

/** The tickets held by the enclosing acquire() calls. */
const around = new AsyncLocalStorage<readonly string[]>();

/** Throws INVALID_INPUT for an invalid name or option. */
export function checkAcquireOptions(lock: string, options: LockOptions = {}): Omit<AcquireOptions, 'within'> {
  checkOptions('the lock', options, OPTIONS);
  const { mode = 'exclusive', waitMs, ttlMs, signal } = plainTimes(options);
  if (!lockModes.includes(mode)) throw InvalidInput('The lock', `mode: use ${lockModes.join(' or ')}`);
  if (waitMs !== undefined && waitMs !== Number.POSITIVE_INFINITY) checkTime('waitMs', waitMs, 0);
  if (ttlMs !== undefined) checkTime('ttlMs', ttlMs, 1);
  return {
    lock: validate(lockName, lock, 'The lock'),
    mode,
    waitMs: waitMs === Number.POSITIVE_INFINITY ? undefined : waitMs,
    ttlMs,
    signal,
  };
}

/** Named locks, as `client.locks`. See docs/guides/locks.md. */
export class Locks {
  readonly #instance: CoreInstance;
  readonly #holder: LockHolder;
  /** Tickets acquired without a callback, and their locks. */
  readonly #open = new Map<string, string>();
  /** The number of pending calls without a callback. */
  #taking = 0;
  /**
   * Set once independent callers, such as a server's request handlers, use this client. A caller is then not assumed to
   * hold `#open`.
   */
  #isShared = false;

  /** Use client.locks. */
  constructor(instance: CoreInstance, holder: LockHolder = UNBOUND) {
    this.#instance = instance;
    this.#holder = holder;
  }

  /**
   * Waits for a lock, runs `work` while holding it, and releases it. `lock` is '<type>:<id>', such as 'env:production'.
   * `work` receives the fencing token, and a signal that aborts if the lock is lost. Resolves to the result of `work`.
   *
   * Rejects with LOCK_HELD if the wait times out, with DEADLOCK if waiting would deadlock or the caller already holds
   * the lock, with LOCK_LOST if the lock was lost before `work` finished, or with the error of `work`.
   */
  acquire<T>(lock: string, work: (held: HeldLock) => T | Promise<T>, options?: LockOptions): Promise<T>;
  /**
   * Waits for a lock, which the caller must release(), or declare with `await using`. In a handler, all locks acquired
   * this way belong to one holder. Elsewhere, a second call for the same lock waits for the first, and deadlocks between
   * such calls are then no longer detected.
   */
  acquire(lock: string, options?: LockOptions): Promise<HeldLock>;
  async acquire<T>(
    lock: string,
    work?: ((held: HeldLock) => T | Promise<T>) | LockOptions,
    options?: LockOptions,
  ): Promise<T | HeldLock> {
    if (typeof work !== 'function') return this.#take(lock, work);
    const section = this.#holder.workflow?.section(lock, work, options);
    if (section !== undefined) return section;
    const outer = around.getStore() ?? [];
    const { ticket, ...held } = await this.#request(lock, options, outer);
    let result: T;
    try {
      result = await around.run([...outer, ticket], () => work(held));
    } finally {
      await held.release();
    }
    if (held.signal.aborted) throw held.signal.reason;
    return result;
  }

  async #take(lock: string, options: LockOptions | undefined): Promise<HeldLock> {
    const asked = this.#request(lock, options, around.getStore() ?? []);
    this.#taking += 1;
    const { ticket, ...held } = await asked.finally(() => {
      this.#taking -= 1;
    });
    this.#open.set(ticket, lock);
    onAbort(held.signal, () => this.#open.delete(ticket));
    const release = async (): Promise<void> => {
      this.#open.delete(ticket);
      await held.release();
    };
    return { ...held, release, [Symbol.asyncDispose]: release };
  }

  #request(lock: string, options: LockOptions | undefined, outer: readonly string[]) {
    const { within: own = [], workflow, task } = this.#holder;
    this.#isShared ||= task === undefined && (this.#taking > 0 || [...this.#open.values()].includes(lock));
    const open = this.#isShared ? [] : this.#open.keys();
    const within = [...new Set([...own, ...(workflow?.within() ?? []), ...outer, ...open])];
    const work = this.#holder === UNBOUND ? currentWork() : undefined;
    // Without the attempt's signal, because the lock of such a client may outlast the handler.
    const holder = work?.isOver === false ? { ...UNBOUND, ...work.lockUser } : this.#holder;
    return this.#instance.locks.acquire({ ...checkAcquireOptions(lock, options), within }, holder);
  }

  /** Returns a lock with its holders and waiters, or undefined if it is not held. */
  async get(lock: string): Promise<Lock | undefined> {
    const state = await this.#instance.ports.locks.find(validate(lockName, lock, 'The lock'));
    return state === undefined ? undefined : toLock(state);
  }

  /** Lists held locks, ordered by name. */
  async list(query: LockQuery = {}): Promise<readonly Lock[]> {
    checkOptions('locks.list', query, QUERY);
    const { limit, ...filter } = query;
    return readList(limit, async (size, after?: string) => {
      const items = (await this.#instance.ports.locks.list(filter, size, after)).map(toLock);
      return { items, next: lastOfFull(items, size)?.lock };
    });
  }

  /**
   * Force-releases a lock, or all locks of a task or an agent. The holders' signals abort first, and the journal
   * records the reason. Resolves to the names of the locks. Rejects with LOCK_NOT_FOUND if none is held.
   */
  async free(
    what: string | { readonly task: string } | { readonly agent: string },
    { reason }: { readonly reason: string },
  ): Promise<readonly string[]> {
    const choice = typeof what === 'string' ? { lock: what } : what;
    return freeLocks(this.#instance, choice, { by: currentActor(this.#instance.config), reason });
  }
}
