// What the caller of a script does with the tasks that the script has assigned. The store sends them to their agents,
// without a confirmation, unless the agent is in this process. Failure modes:
// - The agent is not connected. The task is declined: it becomes ready again, and is listed.
// - The message is lost in transit. The agent finds that it holds an unknown task and hands it back
//   (intake/lost-claims.ts). If the agent is gone, a manager does so.
// - Redis loses its latest writes, including the task. No queued message exists to restore it from, so this process
//   keeps the task until it is durable, and stores it again if it is missing. It does the same for a new listed task.

import { AsyncLocalStorage } from 'node:async_hooks';
import { InFlightMap } from '../../../base/async/in-flight-map.js';
import { inBackground, reportFailure } from '../../../base/async/service.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { QueueStore } from '../task/store.js';
import type { AssignedTask, ReadyTask } from '../task/store-types.js';

/** A host crash loses the last second of Redis writes, or two on a slow disk. */
const SAFE_MS = 3000;
/** Limits on the tasks kept until they are durable: their number, and the total length of their bodies. */
const MAX_KEPT = 20_000;
const MAX_KEPT_LENGTH = 64 * 1024 * 1024;

export interface AssignmentsDeps {
  readonly tasks: QueueStore;
  readonly clock: Clock;
  readonly prefix: string;
  /** How long finished tasks are retained. */
  readonly retentionMs: () => Promise<number>;
  readonly emitter: Emitter;
  /** Dispatches tasks that are ready again. */
  readonly dispatch: (tasks: readonly ReadyTask[]) => void;
  /** Restores a task that the store has lost. */
  readonly resubmit: (task: ReadyTask) => Promise<unknown>;
}

export const isAssigned = (task: ReadyTask): task is AssignedTask => task.assigned !== undefined;

type Take = (task: AssignedTask) => void;

interface Kept {
  readonly task: ReadyTask;
  /** When the task was added, in ms on the monotonic clock. */
  readonly at: number;
}

export class Assignments {
  readonly #deps: AssignmentsDeps;
  /** Id -> task that may not be durable yet. */
  readonly #kept = new InFlightMap<string, Kept>();
  #keptLength = 0;
  #check: Cancel | undefined;
  /** The agent in this process, if any. Its tasks need no message. */
  #take: Take | undefined;
  /** On direct delivery, a handler would otherwise inherit the submitter's async context, including its locks. */
  readonly #inOwnContext = AsyncLocalStorage.snapshot();
  #isStopped = false;

  constructor(deps: AssignmentsDeps) {
    this.#deps = deps;
  }

  /** Delivers the tasks of this process's agent directly, without a message. */
  useAgent(take: Take): Cancel {
    this.#take = take;
    return () => {
      this.#take = undefined;
    };
  }

  /** The agent in this process gets its task immediately, before the slot that it was meant for becomes free. */
  add(task: AssignedTask): void {
    const { emitter, prefix } = this.#deps;
    const { id, capability, assigned, delivery } = task;
    this.keep(task);
    if (delivery === 'unheard') {
      inBackground(emitter, 'decline', this.#decline(task));
      return;
    }
    emitter.emit('task.dispatched', {
      task: id,
      capability,
      exchange: `${prefix}.assigned`,
      routing_key: assigned.holder,
    });
    // An agent that has stopped taking tasks declines all that the store lists for it.
    if (delivery === undefined && this.#take !== undefined) this.#inOwnContext(this.#take, task);
  }

  /** Keeps a task that has no message until it is durable, if this process has its body. */
  keep(task: ReadyTask): void {
    if (task.body !== '') this.#keep({ task, at: this.#deps.clock.monotonic() });
  }

  /** Makes an undeliverable task ready again. */
  async #decline({ id, assigned: { holder, grant } }: AssignedTask): Promise<void> {
    const { tasks, dispatch } = this.#deps;
    const answer = await tasks.settle({ id, token: grant.token, holder, verdict: { do: 'decline' } });
    if (answer.outcome !== 'settled') return;
    this.#forget(id);
    dispatch(answer.ready);
  }

  /** A finished task no longer needs to be kept. */
  ended(id: string): void {
    this.#forget(id);
  }

  #forget(id: string): Kept | undefined {
    const kept = this.#kept.delete(id);
    this.#keptLength -= kept?.task.body.length ?? 0;
    return kept;
  }

  #keep(kept: Kept): void {
    // The instance is closed, so the task would never be checked.
    if (this.#isStopped) return;
    const { id, body } = kept.task;
    this.#forget(id);
    this.#kept.set(id, kept);
    this.#keptLength += body.length;
    while (this.#kept.size > MAX_KEPT || this.#keptLength > MAX_KEPT_LENGTH)
      this.#keptLength -= this.#kept.deleteOldest()!.task.body.length;
    this.#check ??= this.#deps.clock.after(SAFE_MS, () => void this.#checkOld());
  }

  /** Checks that the store still has the tasks older than SAFE_MS, and restores the missing ones. */
  async #checkOld(): Promise<void> {
    const { clock, tasks, emitter, retentionMs } = this.#deps;
    const now = clock.monotonic();
    const old = [...this.#kept.values()].filter(({ at }) => at <= now - SAFE_MS);
    try {
      const keptMs = old.length === 0 ? 0 : await retentionMs();
      // Older tasks may have finished and expired since.
      const recent = old.filter(({ at }) => at > now + SAFE_MS - keptMs).map(({ task }) => task.id);
      const missing = new Set(recent.length === 0 ? [] : await tasks.missing(recent));
      for (const kept of old) {
        // Skip tasks that finished in the meantime.
        if (this.#forget(kept.task.id) === undefined || !missing.has(kept.task.id)) continue;
        inBackground(emitter, 'store again', this.#storeAgain(kept));
      }
    } catch (error) {
      // Redis is unavailable. The next check covers these tasks.
      if (!this.#isStopped) reportFailure(emitter, 'check assigned tasks', error);
    }
    this.#check = this.#kept.size === 0 ? undefined : clock.after(SAFE_MS, () => void this.#checkOld());
  }

  async #storeAgain(kept: Kept): Promise<void> {
    try {
      await this.#deps.resubmit(kept.task);
    } catch (error) {
      // Redis is unavailable again, or out of memory.
      if ((error as { code?: unknown }).code === 'STORE_UNAVAILABLE') this.#keep(kept);
      throw error;
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#check?.();
    this.#kept.clear();
  }
}
