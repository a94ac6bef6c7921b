// Tells a handler that waits for a lock whether the lock's holder needs the capacity that the handler occupies.
//
// A waiter lends its slots only then. If it always did, a contended lock would start the whole backlog, whose timeouts
// would run while it waits.
import { toClass } from '../../../base/priority.js';
import type { Clock } from '../../../base/time/clock.js';
import { type LockNeeds, type NeedStores, readLockNeeds, waitsForAgent } from '../../policies/locks/lock-needs.js';
import type { LocalTasks } from './local-tasks.js';
import type { Slots } from './slots.js';

/** The waiters of a lock share a read for this long, or for 20 times its duration, since a tree can be large. */
const MIN_SHARE_MS = 50;
const MAX_SHARE_MS = 2000;
const SHARE_FACTOR = 20;

export interface LockDemandDeps {
  readonly stores: NeedStores;
  readonly clock: Clock;
  readonly agentId: string;
  readonly capabilities: readonly string[];
  readonly tasks: LocalTasks;
  readonly slots: Slots;
}

export class LockDemand {
  readonly #deps: LockDemandDeps;
  readonly #reads = new Map<string, Promise<LockNeeds>>();

  constructor(deps: LockDemandDeps) {
    this.#deps = deps;
  }

  /** The tasks that the lock depends on and that lack a slot of this agent, or of a limit that `waiter` uses. */
  async borrowers(lock: string, waiter: string): Promise<readonly string[]> {
    const { agentId, capabilities, slots, tasks } = this.#deps;
    const { needs, ids } = await this.#reads.getOrInsertComputed(lock, () => this.#read(lock));
    const lacking = needs.filter(
      ({ task, fullLimits }) =>
        fullLimits.some(({ holders }) => holders.includes(waiter)) ||
        (waitsForAgent(task, agentId, capabilities) && slots.freeFor(toClass(task.priority)) <= 0),
    );
    // Not by its stored state: a handler may hold the lock although Redis has lost its claim.
    const returning = slots.isWantedBack ? ids.filter((id) => tasks.running(id) !== undefined) : [];
    return [...lacking.map(({ task }) => task.id), ...returning].filter((id) => id !== waiter);
  }

  #read(lock: string): Promise<LockNeeds> {
    const { stores, clock, tasks } = this.#deps;
    const from = clock.monotonic();
    return readLockNeeds(stores, lock, (id) => tasks.running(id)?.attempt?.awaited ?? []).finally(() => {
      const ms = Math.min(MAX_SHARE_MS, Math.max(MIN_SHARE_MS, SHARE_FACTOR * (clock.monotonic() - from)));
      clock.after(ms, () => this.#reads.delete(lock), 'poll');
    });
  }
}
