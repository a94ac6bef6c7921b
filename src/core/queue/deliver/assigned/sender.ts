// Sends tasks to the agents that the store assigned them to. For speed, the message is transient and unconfirmed.
// Failure modes:
// - The agent is gone, or the broker refuses the message. The task is declined: it becomes ready again, and is
//   listed.
// - The message is lost in transit. The agent finds that it holds an unknown task and hands it back
//   (intake/lost-claims.ts). If the agent is gone, a manager does so.
// - Redis loses its latest writes, including the task. No queued message exists to restore it from, so this process
//   keeps the task until it is durable, and stores it again if it is missing. It does the same for a new listed task.

import { AsyncLocalStorage } from 'node:async_hooks';
import { nextTick } from '../../../../base/async/event-loop.js';
import { InFlightMap } from '../../../../base/async/in-flight-map.js';
import { inBackground, reportFailure } from '../../../../base/async/service.js';
import type { Bus } from '../../../../base/bus/port.js';
import { exchangeName, instanceKey } from '../../../../base/bus/topology.js';
import type { Cancel, Clock } from '../../../../base/time/clock.js';
import type { Emitter } from '../../../emitter.js';
import type { QueueStore } from '../../task/store.js';
import type { AssignedTask, ReadyTask } from '../../task/store-types.js';
import { ASSIGNED, encodeTask, encodeTasks } from './message.js';

/** Limits per message. */
const MAX_TASKS = 64;
const MAX_BYTES = 262_144;
/** A host crash loses the last second of Redis writes, or two on a slow disk. */
const SAFE_MS = 3000;
/** Limits on the tasks kept until they are durable: their number, and the total length of their bodies. */
const MAX_KEPT = 20_000;
const MAX_KEPT_LENGTH = 64 * 1024 * 1024;

export interface SenderDeps {
  readonly bus: Bus;
  readonly tasks: QueueStore;
  readonly clock: Clock;
  readonly prefix: string;
  readonly instance: string;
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

export class AssignedSender {
  readonly #deps: SenderDeps;
  readonly #exchange: string;
  /** Instance -> tasks to send at the end of this tick. */
  #gathered = new Map<string, AssignedTask[]>();
  /** Id -> task that may not be durable yet. */
  readonly #kept = new InFlightMap<string, Kept>();
  #keptLength = 0;
  /** Message id -> task ids. Unroutable messages return immediately, so old entries are dropped periodically. */
  #sent: Map<string, readonly string[]> = new Map();
  #sentBefore: Map<string, readonly string[]> = new Map();
  #offReturns: Cancel | undefined;
  #check: Cancel | undefined;
  /** The agent in this process, if any. Its tasks need no message. */
  #take: Take | undefined;
  /** On direct delivery, a handler would otherwise inherit the submitter's async context, including its locks. */
  readonly #inOwnContext = AsyncLocalStorage.snapshot();
  #count = 0;
  #isRefused = false;
  #isStopped = false;

  constructor(deps: SenderDeps) {
    this.#deps = deps;
    this.#exchange = exchangeName(deps.prefix, 'assigned');
  }

  /** Whether assignment messages can currently be sent. */
  get isPossible(): boolean {
    return !this.#isRefused && !this.#isStopped && this.#deps.bus.state === 'ready';
  }

  /** Delivers the tasks of this process's agent directly, without a message. */
  useAgent(take: Take): Cancel {
    this.#take = take;
    return () => {
      this.#take = undefined;
    };
  }

  /** The agent in this process gets its task immediately, before the slot that it was meant for becomes free. */
  send(task: AssignedTask): void {
    const { holder } = task.assigned;
    this.keep(task);
    if (holder === this.#deps.instance && this.#take !== undefined) {
      this.#announce(task);
      this.#inOwnContext(this.#take, task);
    } else {
      if (this.#gathered.size === 0) nextTick(() => this.flush());
      this.#gathered.getOrInsert(holder, []).push(task);
    }
  }

  /** Keeps a task that has no message until it is durable, if this process has its body. */
  keep(task: ReadyTask): void {
    if (task.body !== '') this.#keep({ task, at: this.#deps.clock.monotonic() });
  }

  /** Sends the pending tasks. */
  flush(): void {
    // Avoid clear(): a Map's old table retains its entries and the next table (base/async/in-flight-map.ts).
    const all = this.#gathered;
    this.#gathered = new Map();
    for (const [holder, tasks] of all) this.#sendAll(holder, tasks);
  }

  #sendAll(holder: string, tasks: readonly AssignedTask[]): void {
    let some: AssignedTask[] = [];
    let texts: string[] = [];
    let length = 0;
    for (const task of tasks) {
      const text = encodeTask(task);
      if (some.length === MAX_TASKS || (some.length > 0 && length + text.length > MAX_BYTES)) {
        this.#sendMessage(holder, some, texts);
        [some, texts, length] = [[], [], 0];
      }
      some.push(task);
      texts.push(text);
      length += text.length;
    }
    this.#sendMessage(holder, some, texts);
  }

  #sendMessage(holder: string, tasks: readonly AssignedTask[], texts: readonly string[]): void {
    const { bus, instance } = this.#deps;
    this.#count += 1;
    const messageId = `${instance}-${this.#count}`;
    this.#offReturns ??= bus.onReturn(({ type, messageId }) => {
      if (type === ASSIGNED && messageId !== undefined) this.#returned(messageId);
    });
    this.#sent.set(
      messageId,
      tasks.map(({ id }) => id),
    );
    const refused = (error: unknown): void => {
      // This process's RabbitMQ user may not send these messages, so use the queues from now on.
      if ((error as { code?: unknown }).code === 'BROKER_REFUSED') this.#isRefused = true;
      this.#decline(tasks);
    };
    try {
      bus.send(
        {
          exchange: this.#exchange,
          routingKey: instanceKey(holder),
          body: encodeTasks(texts),
          mandatory: true,
          messageId,
          type: ASSIGNED,
          appId: 'muster',
        },
        (error) => error !== undefined && refused(error),
      );
      for (const task of tasks) this.#announce(task);
    } catch (error) {
      refused(error);
    }
  }

  #announce(task: AssignedTask): void {
    const { id, capability, assigned } = task;
    this.#deps.emitter.emit('task.dispatched', {
      task: id,
      capability,
      exchange: this.#exchange,
      routing_key: assigned.holder,
    });
  }

  #returned(messageId: string): void {
    const ids = this.#sent.get(messageId) ?? this.#sentBefore.get(messageId) ?? [];
    this.#decline(ids.flatMap((id) => this.#kept.get(id)?.task ?? []).filter(isAssigned));
  }

  /** Makes undeliverable tasks ready again and dispatches them through their queues. */
  #decline(tasks: readonly AssignedTask[]): void {
    for (const task of tasks) inBackground(this.#deps.emitter, 'decline', this.#declineOne(task));
  }

  async #declineOne({ id, assigned: { holder, grant } }: AssignedTask): Promise<void> {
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
    this.#sentBefore = this.#sent;
    this.#sent = new Map();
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
    this.flush();
    this.#isStopped = true;
    this.#check?.();
    this.#offReturns?.();
    this.#kept.clear();
  }
}
