// Finds the attempts that may be hung. The result is only reported: nothing is stopped because of it.
//
// An attempt is quiet while it has no timeout, waits for nothing, and reports no progress, chunk, effect or step.

import { isStoreOutage } from '../../../base/errors/store-outage.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import type { CoreStores } from '../../../core/stores.js';
import type { QuietAttempt, Running } from '../overview/store.js';
import { attemptMs, recentlyCompleted } from '../why/position.js';
import { isGated, type Wait } from './waits.js';

/** For attempts that keep other tasks from starting. */
export const MIN_QUIET_MS = 300_000;
/** For the others. */
const LONG_QUIET_MS = 5_400_000;
/** An attempt must also be quiet for this many times the longest of the recent ones. */
const FACTOR = 3;
/** Fewer completed tasks do not show that a capability is fast. */
const MIN_SAMPLES = 5;
const SAMPLE_TTL_MS = 60_000;
/** For each capability. */
const MAX_HISTORIES = 50;

export interface Hung {
  readonly capability: string;
  /** The longest quiet first. */
  readonly attempts: readonly QuietAttempt[];
  /** The groups that cannot start because of them. */
  readonly heldUp: readonly Wait[];
}

interface Seen {
  readonly nowMs: number;
  readonly agents: readonly AgentRecord[];
  readonly waits: readonly Wait[];
  readonly running: Running;
}

type Stores = Pick<CoreStores, 'tasks' | 'workflows'>;

interface Overdue extends QuietAttempt {
  /** Its capability has enough completed tasks to compare it with. */
  readonly isUnusual: boolean;
}

export class HungAttempts {
  /** By capability: the durations of recent attempts. */
  readonly #samples = new Map<string, readonly number[]>();
  #sampledAt = 0;

  async find(stores: Stores, seen: Seen): Promise<Hung[]> {
    const { nowMs, running } = seen;
    const overdue = await this.#overdue(stores, seen).catch((error) => {
      // Histories and finished tasks may be in PostgreSQL, whose outage is reported separately.
      if (!isStoreOutage(error)) throw error;
      return [];
    });
    const heldUp = seen.waits
      .filter(({ idleMs, cause }) => idleMs >= MIN_QUIET_MS && !isGated(cause))
      .map((wait) => ({ wait, by: new Set(blockersOf(wait, overdue, running)) }));
    const isHung = (attempt: Overdue): boolean =>
      attempt.isOverrun === true ||
      nowMs - attempt.since >= LONG_QUIET_MS ||
      heldUp.some(({ wait, by }) => by.has(attempt) && (attempt.isUnusual || wait.priority === 0));
    return [...Map.groupBy(overdue.filter(isHung), ({ capability }) => capability)].map(([capability, attempts]) => ({
      capability,
      attempts,
      heldUp: heldUp.filter(({ by }) => attempts.some((attempt) => by.has(attempt))).map(({ wait }) => wait),
    }));
  }

  async #overdue(stores: Stores, { nowMs, agents, running }: Seen): Promise<Overdue[]> {
    const holders = new Map(agents.map((agent) => [agent.instance, agent]));
    const quiet = running.quiet
      .filter(({ instance, capability, isOverrun }) => !isOverrun && isUnbounded(holders.get(instance), capability))
      .sort((a, b) => a.since - b.since);
    const overruns = running.quiet.filter(({ isOverrun }) => isOverrun);
    const found: Overdue[][] = [overruns.map((attempt) => ({ ...attempt, isUnusual: true }))];
    for (const [capability, attempts] of Map.groupBy(quiet, (attempt) => attempt.capability)) {
      const durations = await this.#durations(stores, capability, attempts[0]!.id, nowMs);
      const before = nowMs - Math.max(MIN_QUIET_MS, FACTOR * Math.max(...durations));
      const late = attempts.filter(({ since }) => since <= before);
      const isUnusual = durations.length >= MIN_SAMPLES;
      found.push((await withoutSteps(stores, late, before)).map((attempt) => ({ ...attempt, isUnusual })));
    }
    return found.flat();
  }

  /** Of tasks from before the quiet one, since a long backlog may follow it. */
  async #durations({ tasks }: Stores, capability: string, id: string, nowMs: number): Promise<readonly number[]> {
    if (nowMs - this.#sampledAt > SAMPLE_TTL_MS) {
      this.#samples.clear();
      this.#sampledAt = nowMs;
    }
    const known = this.#samples.get(capability);
    if (known !== undefined) return known;
    const [task] = await tasks.findTreeTasks([id]);
    const completed = await recentlyCompleted(tasks, capability, task?.submittedAt);
    const durations = completed.map(attemptMs).filter(Number.isFinite);
    this.#samples.set(capability, durations);
    return durations;
  }
}

/** A manager reclaims the tasks of an agent that is gone. */
const isUnbounded = (agent: AgentRecord | undefined, capability: string): boolean =>
  agent !== undefined &&
  agent.status !== 'offline' &&
  agent.capabilities.find(({ name }) => name === capability)?.timeout_ms === undefined;

/** Leaves out the attempts whose history has changed after `before`. If none of the first has, the rest is not read. */
async function withoutSteps({ workflows }: Stores, attempts: QuietAttempt[], before: number): Promise<QuietAttempt[]> {
  const some = attempts.slice(0, MAX_HISTORIES);
  const histories = await Promise.all(some.map(({ id }) => workflows.find(id)));
  const quiet = some.filter((_, i) => (histories[i]?.updatedAt ?? 0) <= before);
  return quiet.length === some.length ? attempts : quiet;
}

/** The overdue attempts that have every slot which the group could get. Empty if other attempts have some. */
function blockersOf(wait: Wait, overdue: readonly Overdue[], { counts }: Running): readonly Overdue[] {
  if (wait.kind === 'limited' && wait.queued === 0) {
    const own = overdue.filter(({ capability }) => capability === wait.capability);
    return own.length === counts.get(wait.capability) ? own : [];
  }
  if (wait.queued === 0) return [];
  const byHolder = Map.groupBy(overdue, ({ instance }) => instance);
  const isOccupied = ({ instance, capacity, stuck_slots = 0, reserve_p0 = 0 }: AgentRecord): boolean =>
    (byHolder.get(instance)?.length ?? 0) + stuck_slots >= capacity - (wait.priority === 0 ? 0 : reserve_p0);
  const { accepting } = wait.cause;
  return accepting.every(isOccupied) ? accepting.flatMap(({ instance }) => byHolder.get(instance) ?? []) : [];
}
