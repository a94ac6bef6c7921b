// What an attempt reads from the task store while it waits, and the store's clock. The clocks of agents differ, and
// each attempt may run on another agent, so every time in a history is by this clock.
import type { CoreInstance } from '../../instance.js';
import type { TaskTimes } from '../../queue/waits/store.js';
import type { Observation, ObservedTask } from '../../tasks/effects/store.js';
import { lose } from './history.js';
import type { Host } from './host.js';
import { throughOutages } from './outage.js';

export class TaskView {
  /** Whether an observation has found that the task was woken. The reader resets it. */
  wasWoken = false;
  readonly #host: Host;
  readonly #instance: CoreInstance;
  /**
   * How far the store's clock is ahead of the monotonic clock, in ms. An upper bound, so that no sleep is too short.
   */
  #aheadMs = Number.POSITIVE_INFINITY;
  /** Set once the store has pinned the task, or has found that its agent has no release. */
  #pin: { readonly release: string | undefined } | undefined;
  #reserving: { readonly ids: string[]; readonly times: Promise<readonly (TaskTimes | undefined)[]> } | undefined;

  constructor(host: Host) {
    this.#host = host;
    this.#instance = host.client.instance;
  }

  /** Unix time in ms, by the store's clock. Call observe() first. */
  now(): number {
    return Math.ceil(this.#instance.ports.clock.monotonic() + this.#aheadMs);
  }

  /** Repeats a call during an outage, until the attempt ends. */
  call<T>(call: () => T | Promise<T>): Promise<T> {
    return throughOutages(this.#instance, this.#host.signal, call);
  }

  /** See TaskStore.observe. Ends the attempt if it is no longer the newest. */
  observe(
    keys: readonly string[] = [],
    more?: Pick<Observation, 'tasks' | 'approvals' | 'withdrawn'>,
  ): Promise<ObservedTask> {
    const { id, token, agentRelease } = this.#host;
    const { tasks, clock } = this.#instance.ports;
    return this.call(async () => {
      const sentAt = clock.monotonic();
      // Only code that is replayed after a wait needs the release that has written its history.
      const pins = this.#pin === undefined && (!this.#host.isResident || this.#host.calls.graph !== undefined);
      const seen = await tasks.observe({ id, token, keys, ...more, pins, agentRelease });
      if (seen.outcome !== 'seen') throw lose(this.#host);
      this.wasWoken ||= seen.isWoken;
      // The store read its clock between these two moments.
      this.#aheadMs = Math.min(seen.now - sentAt, Math.max(this.#aheadMs, seen.now - clock.monotonic()));
      this.#pin ??= { release: seen.release };
      const { release } = this.#pin;
      return release === undefined ? seen : { ...seen, release };
    });
  }

  times(ids: readonly string[]): Promise<readonly (TaskTimes | undefined)[]> {
    return ids.length === 0 ? Promise.resolve([]) : this.call(() => this.#instance.ports.tasks.taskTimes(ids));
  }

  survivorOf(id: string): Promise<string | undefined> {
    return this.call(() => this.#instance.ports.tasks.survivorOf(id));
  }

  /**
   * Retains a task for as long as this task is stored, and subscribes to its end. Resolves to its times, or to
   * undefined if it is not stored. Calls in the same tick are batched.
   */
  async reserve(id: string): Promise<TaskTimes | undefined> {
    if (this.#reserving === undefined) {
      const ids: string[] = [];
      const reader = { id: this.#host.id, instance: this.#instance.id };
      const times = Promise.resolve().then(() => {
        this.#reserving = undefined;
        return this.call(() => this.#instance.ports.tasks.taskTimes(ids, reader));
      });
      this.#reserving = { ids, times };
    }
    const { ids, times } = this.#reserving;
    const index = ids.push(id) - 1;
    return (await times)[index];
  }
}
