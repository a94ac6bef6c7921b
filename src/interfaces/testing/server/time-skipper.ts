// Tells when a world with agents in other processes is idle, and skips its time.
//
// Invariant: a skip costs a live agent nothing that it renews in real time, namely its lease and its attempts' locks.

import type { MemoryWorld } from '../../../app/memory-stores.js';
import { sleep, systemClock } from '../../../base/time/clock.js';
import { TIMEOUT_GRACE_MS } from '../../../core/queue/timers/services.js';
import { StoredData } from '../stored-data.js';
import { extendLeases, extendLocks, nextStoredDeadline, renewedLocks } from '../stored-times.js';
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
  readonly #broker: MemoryWorld['broker'];
  readonly #data: StoredData;
  /** By work: its phase, and since when it has been in it, in real time. */
  #seen = new Map<string, { readonly phase: string; readonly since: number }>();

  constructor(clock: SkippingClock, world: MemoryWorld) {
    this.#clock = clock;
    this.#broker = world.broker;
    this.#data = new StoredData(world);
  }

  /** Runs the background services for a few milliseconds, and reports what is left to do. */
  async settle(patienceMs: number): Promise<Activity> {
    const before = this.#taskStates();
    let isIdle = true;
    for (let round = 0; round < QUIET_ROUNDS && isIdle; round++) {
      this.#clock.hurry();
      await sleep(systemClock, ROUND_MS);
      this.#observeWork();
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
    extendLocks(this.#data, ms);
    extendLeases(this.#data, ms);
    this.#clock.skip(ms);
  }

  #taskStates(): string {
    return Array.from(this.#data.tasks().values(), ({ state, token }) => `${state} ${token}`).join();
  }

  #observeWork(): void {
    const data = this.#data;
    const { keys } = data;
    const phases = new Map<string, string>();
    for (const [id, { state, token, withheld_by, capability, recalled }] of data.tasks()) {
      const isClaimable = state === 'ready' && withheld_by === undefined && data.isOffered(capability!);
      // A recalled task stays suspended until its agent resumes it.
      if (state === 'running' || isClaimable || recalled !== undefined) phases.set(`task ${id}`, `${state} ${token}`);
    }
    for (const { queue, unsettled } of this.#broker.depths())
      if (unsettled > 0) phases.set(`a message of ${queue}`, '');
    for (const voter of Object.values(data.hash(keys.owners)))
      for (const id of data.votesIn(keys.votesDue(voter))) phases.set(`vote ${id}`, voter);
    const since = systemClock.monotonic();
    this.#seen = new Map(
      Array.from(phases, ([work, phase]) => {
        const known = this.#seen.get(work);
        return [work, known?.phase === phase ? known : { phase, since }];
      }),
    );
  }

  #nextDeadline(): number {
    const data = this.#data;
    const now = this.#clock.now();
    const timeouts = data.entries(data.keys.deadlines).map(({ score }) => score + TIMEOUT_GRACE_MS);
    return timeouts.reduce(
      (next, at) => (at > now ? Math.min(next, at) : next),
      nextStoredDeadline(data, renewedLocks(data)),
    );
  }
}
