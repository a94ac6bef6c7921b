// Tasks that the application has committed to its outbox, or published to RabbitMQ. Redis does not know their ids until a
// manager stores them.
//
// Invariant: an id is reported as unknown only after the outboxes have been searched for it, the managers have read what
// was published, and the store has been searched again. A manager deletes a row or a copy after it has stored the task,
// so that order cannot miss a task. Stored tasks cost no extra read.

import { exponentialMs } from '../../base/async/backoff.js';
import { untilAborted } from '../../base/async/on-abort.js';
import { unlessLate } from '../../base/async/within.js';
import { StoreUnreachable } from '../../base/errors/errors.js';
import { defineError } from '../../base/errors/muster-error.js';
import { propertyOf } from '../../base/errors/record.js';
import { isStoreOutage } from '../../base/errors/store-outage.js';
import { RUN_PATTERN } from '../../base/names.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import type { Scope } from '../access/contract.js';
import { OutboxSearch, type SearchDeps } from '../messaging/relays/search.js';
import { TaskNotFound } from '../queue/task/errors.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { TaskListing } from './queries/store.js';
import { covers, isInScope } from './scope.js';
import { notIngested } from './unstored.js';

type Tasks = TaskListing & TaskLookup;

/** How long a call that does not wait for a task's end waits for its relay. */
const RELAY_WAIT_MS = 5000;
/** How long the process that has written a row waits for its commit. */
const COMMIT_WAIT_MS = 30_000;
/** The relay usually stores a new row within these polls, about 250 ms, and sooner than it would answer a question. */
const STORE_POLLS = 8;
const MAX_POLL_MS = 500;
const MAX_REMEMBERED = 10_000;

const TaskNotCommitted = defineError(
  TaskNotFound.code,
  TaskNotFound.traits,
  (id: string) =>
    `Task '${id}' has not arrived from the outbox within ${COMMIT_WAIT_MS / 1000} s. Check that its transaction has committed.`,
);

export const RELAY_ADVICE =
  "check that a manager runs with MUSTER_OUTBOX_URL; 'muster status' shows its lag, and any cap that is reached";

/**
 * undecided: the task is not stored, and an outbox cannot be read because its relay is down. unread: it is not stored, and
 * may be among the published tasks that no manager has read.
 */
export type Whereabouts = 'stored' | 'outbox' | 'undecided' | 'unread' | 'nowhere';

export const isNotFound = (error: unknown): boolean =>
  ['TASK_NOT_FOUND', 'WORKFLOW_NOT_FOUND'].includes(propertyOf(error, 'code') as string);

export interface PendingDeps extends SearchDeps {
  readonly tasks: Tasks;
  /** Resolves to whether the managers have read all that was published before the call. */
  readonly awaitIngest: () => Promise<boolean>;
  /** Aborts when the process closes. */
  readonly ending?: AbortSignal;
}

export class PendingTasks {
  readonly #tasks: Tasks;
  readonly #clock: Clock;
  readonly #ending: AbortSignal | undefined;
  readonly #search: OutboxSearch;
  readonly #awaitIngest: () => Promise<boolean>;
  /** The ids of the rows that this process has written, oldest first. */
  readonly #written = new Set<string>();

  constructor(deps: PendingDeps) {
    this.#tasks = deps.tasks;
    this.#clock = deps.clock;
    this.#ending = deps.ending;
    this.#awaitIngest = deps.awaitIngest;
    this.#search = new OutboxSearch(deps);
  }

  add(id: string): void {
    this.#written.add(id);
    if (this.#written.size > MAX_REMEMBERED) this.#written.delete(this.#written.values().next().value!);
  }

  /** For an id that the store did not have. A task outside `scope` counts as missing. */
  async locate(id: string, scope?: Scope): Promise<Whereabouts> {
    const found = RUN_PATTERN.test(id) ? await this.#search.find(id) : undefined;
    if ((await this.#inStore(id, scope)) === 'stored') return 'stored';
    if (found?.waiting.some((row) => row.id === id && covers(scope ?? {}, row.tenant, row.capability))) return 'outbox';
    return found?.isComplete === false ? 'undecided' : this.#amongPublished(id, scope);
  }

  /** Returns as soon as the task is stored, because the managers may have many later ones to read. */
  async #amongPublished(id: string, scope: Scope | undefined): Promise<Whereabouts> {
    const reading = this.#awaitIngest();
    for (;;) {
      const isRead = await unlessLate(this.#clock, MAX_POLL_MS, reading, () => undefined);
      if ((await this.#inStore(id, scope)) === 'stored') return 'stored';
      if (isRead !== undefined) return isRead ? 'nowhere' : 'unread';
    }
  }

  /** Like locate(), but briefly waits for the relay. Rejects with STORE_UNAVAILABLE if the task may yet arrive. */
  async hasArrived(id: string, scope?: Scope): Promise<boolean> {
    const until = this.#clock.monotonic() + RELAY_WAIT_MS;
    for (let polls = 0; ; polls++) {
      const where = await this.locate(id, scope);
      if (where === 'stored' || where === 'nowhere') return where === 'stored';
      if (where === 'unread') throw notIngested(`'${id}' may be among them, and the call had no effect`);
      if (this.#clock.monotonic() >= until) {
        const state = where === 'outbox' ? 'has not left the outbox yet' : 'may be in an outbox whose relay is down';
        throw StoreUnreachable(`Task '${id}' ${state}, so the call had no effect`, RELAY_ADVICE);
      }
      await this.#pause(polls);
    }
  }

  /** Calls `act`. If that does not find the task, or resolves to undefined, calls it again after hasArrived(). */
  async orRelayed<T>(id: string, act: () => Promise<T>): Promise<T> {
    let result: T;
    try {
      result = await act();
    } catch (error) {
      if (isNotFound(error) && (await this.hasArrived(id))) return act();
      throw error;
    }
    return result === undefined && (await this.hasArrived(id)) ? act() : result;
  }

  /** Waits until these tasks are stored, unless they are unknown. Rejects like hasArrived(). */
  async awaitAll(ids: readonly string[]): Promise<void> {
    const standalone = ids.filter((id) => RUN_PATTERN.test(id));
    const missing = standalone.length === 0 ? [] : await this.#tasks.missing(standalone);
    await Promise.all(missing.map((id) => this.hasArrived(id)));
  }

  /** Like orRelayed(), for a call that waits for the task anyway. It outlasts a stopped manager. */
  onceRelayed<T>(id: string, wait: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    return wait().catch(async (error) => {
      if (isNotFound(error) && (await this.untilRelayed(id, signal))) return wait();
      throw error;
    });
  }

  /** Resolves to whether the task is stored, once it can no longer arrive. Rejects with the signal's reason. */
  async untilRelayed(id: string, signal: AbortSignal | undefined, scope?: Scope): Promise<boolean> {
    const commitBy = this.#clock.monotonic() + COMMIT_WAIT_MS;
    for (let polls = 0; ; polls++) {
      const locating = polls < STORE_POLLS && this.#written.has(id) ? this.#inStore(id, scope) : this.locate(id, scope);
      const where = await untilAborted(locating.catch(undecidedInOutage), signal);
      if (where === 'stored') return true;
      if (where === 'nowhere' && !this.#written.has(id)) return false;
      if (where === 'nowhere' && this.#clock.monotonic() >= commitBy) throw TaskNotCommitted(id);
      await untilAborted(this.#pause(polls), signal);
    }
  }

  async #inStore(id: string, scope: Scope | undefined): Promise<'stored' | 'undecided'> {
    return (await isInScope(this.#tasks, scope ?? {}, id)) ? 'stored' : 'undecided';
  }

  async #pause(polls: number): Promise<void> {
    await sleep(this.#clock, exponentialMs(5, MAX_POLL_MS, polls, 1.5));
    this.#ending?.throwIfAborted();
  }
}

function undecidedInOutage(error: unknown): Whereabouts {
  if (isStoreOutage(error)) return 'undecided';
  throw error;
}
