// Tells when a world with agents in other processes is idle, and skips its time.
//
// Invariant: a skip costs a live agent nothing that it renews in real time, namely its lease and its attempts' locks.

import type { MemoryWorld } from '../../../app/memory-stores.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import { TIMEOUT_GRACE_MS } from '../../../core/queue/tasks/recovery/rescuer.js';
import { nextStoredDeadline } from '../simulation/fast-forward.js';
import type { SkippingClock } from './skipping-clock.js';

/** One poll can leave work for another, so the world is idle only after several rounds without a change. */
const QUIET_ROUNDS = 3;
const ROUND_MS = 2;

export interface Activity {
  /** Whether time may be skipped. Work that has lasted longer than the caller's patience does not count. */
  readonly is_idle: boolean;
  /** The work that agents are doing or can take, such as "task ID". */
  readonly work: readonly string[];
  /** The time until the next sleep, retry, schedule or expiry is due. Absent if there is none. */
  readonly next_ms?: number | undefined;
}

export class TimeSkipper {
  readonly #clock: SkippingClock;
  readonly #world: MemoryWorld;
  /** By work: its phase, and since when it has been in it, in real time. */
  #seen = new Map<string, { readonly phase: string; readonly since: number }>();

  constructor(clock: SkippingClock, world: MemoryWorld) {
    this.#clock = clock;
    this.#world = world;
  }

  /** Runs the background services for a few milliseconds, and reports what is left to do. */
  async settle(patienceMs: number): Promise<Activity> {
    const before = this.#taskStates();
    let isIdle = true;
    for (let round = 0; round < QUIET_ROUNDS && isIdle; round++) {
      this.#releaseDueRetries();
      this.#clock.hurry();
      await sleep(systemClock, ROUND_MS);
      await this.#observeWork();
      const now = systemClock.monotonic();
      isIdle =
        this.#taskStates() === before && [...this.#seen.values()].every(({ since }) => now - since >= patienceMs);
    }
    const next = this.#nextDeadline();
    const next_ms = Number.isFinite(next) ? Math.max(1, Math.ceil(next - this.#clock.now())) : undefined;
    return { is_idle: isIdle, work: [...this.#seen.keys()], next_ms };
  }

  /** Records that a running task is not blocked. */
  onProgress(task: string): void {
    this.#seen.delete(`task ${task}`);
  }

  skip(ms: number): void {
    const { agents, locks } = this.#world;
    agents.extendLeases(ms);
    for (const ticket of this.#renewedLocks()) locks.endAt(ticket, ticket.endsAt! + ms);
    this.#clock.skip(ms);
  }

  #renewedLocks() {
    const { agents, locks } = this.#world;
    return [...locks.tickets.values()].filter(
      ({ endsAt, kept, instance }) => endsAt !== undefined && kept !== true && agents.alive(instance),
    );
  }

  #taskStates(): string {
    return Array.from(this.#world.tasks.model.tasks.values(), ({ state, token }) => `${state} ${token}`).join();
  }

  async #observeWork(): Promise<void> {
    const { tasks, agents, votes, broker } = this.#world;
    const phases = new Map<string, string>();
    for (const [id, { state, token, withheldBy, task }] of tasks.model.tasks) {
      const isClaimable = state === 'ready' && withheldBy === undefined && agents.offering(task.capability) > 0;
      if (state === 'running' || isClaimable) phases.set(`task ${id}`, `${state} ${token}`);
    }
    for (const { queue, unsettled } of broker.depths()) if (unsettled > 0) phases.set(`a message of ${queue}`, '');
    for (const voter of agents.owners.values())
      for (const { id } of await votes.list({ waitingFor: voter, limit: 100 })) phases.set(`vote ${id}`, voter);
    const since = systemClock.monotonic();
    this.#seen = new Map(
      Array.from(phases, ([work, phase]) => {
        const known = this.#seen.get(work);
        return [work, known?.phase === phase ? known : { phase, since }];
      }),
    );
  }

  /** A retry waits in a chain of delay queues, and a skip ends only the current link. The store's backstop takes over. */
  #releaseDueRetries(): void {
    const { timers, tasks } = this.#world.tasks.model;
    for (const id of timers.keys()) {
      const dueAt = tasks.get(id)?.dueAt;
      if (dueAt !== undefined && dueAt <= this.#clock.now()) timers.set(id, dueAt);
    }
  }

  #nextDeadline(): number {
    const { timers, tasks, deadlines } = this.#world.tasks.model;
    const now = this.#clock.now();
    const retries = Array.from(timers.keys(), (id) => tasks.get(id)?.dueAt ?? 0);
    const timeouts = Array.from(deadlines.values(), (at) => at + TIMEOUT_GRACE_MS);
    const renewed = new Set(this.#renewedLocks().map(({ ticket }) => ticket));
    return [...retries, ...timeouts].reduce(
      (next, at) => (at > now ? Math.min(next, at) : next),
      nextStoredDeadline(this.#world, renewed),
    );
  }
}
