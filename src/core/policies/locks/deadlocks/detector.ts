// Finds and breaks deadlocks in which a task holds a lock while it waits for other tasks. Runs in every manager. Cycles
// made only of lock waits are found earlier, by the script that enqueues the last wait (locks/deadlocks.lua).

import { isDeepStrictEqual } from 'node:util';
import { repeat, type Service } from '../../../../base/async/service.js';
import type { CoreInstance } from '../../../instance.js';
import { whenPending } from '../../../pending-work.js';
import { cycleError, victimOf } from '../rules.js';
import { CHECK_MS } from '../store.js';
import { releaseIfEnded } from '../sweeper.js';
import { type GraphNode, type GraphStores, type LockWait, lockNode, readGraph } from './graph.js';
import { cycleThrough, stuckNodes } from './rules.js';

const INTERVAL_MS = 500;
const LOCK_BATCH_SIZE = 100;
const MAX_CLAUSES = 16;
/** The interval for a graph with many waiting tickets grows with their number, so that its cost per second is constant. */
const MS_PER_TICKET = 20;

type Graph = ReadonlyMap<string, GraphNode>;

export interface Deadlock {
  /** The wait to abort. */
  readonly victim: LockWait;
  /** Describes the cycle, starting with the lock that the victim waits for. */
  readonly cycle: string;
}

export function deadlockDetector({ ports, emitter, taskCommands }: CoreInstance): Service {
  /** By lock: when its graph may be read again, by the monotonic clock. */
  const deferred = new Map<string, number>();
  const turn = async (signal: AbortSignal): Promise<void> => {
    for (const [lock, until] of deferred) if (until <= ports.clock.monotonic()) deferred.delete(lock);
    for (const lock of await ports.locks.contended(LOCK_BATCH_SIZE)) {
      if (signal.aborted) return;
      // The script that ends a task in another partition cannot release its tickets.
      for (const { task, keptUntil } of await ports.locks.holdersOf(lock))
        if (keptUntil === 'release') await releaseIfEnded(ports, task!);
      if (deferred.has(lock)) continue;
      const graph = await readGraph(ports, lock);
      const deadlock = await findDeadlock(ports, lock, graph);
      if (deadlock === undefined) {
        const ms = [...graph.values()].filter(({ wait }) => wait && 'ticket' in wait.by).length * MS_PER_TICKET;
        if (ms > CHECK_MS) deferred.set(lock, ports.clock.monotonic() + ms);
        continue;
      }
      const { victim, cycle } = deadlock;
      if ('ticket' in victim.by) await ports.locks.breakWait(victim.by.ticket, cycle);
      else await taskCommands.giveUp(victim.by.task, cycleError(victim.lock, cycle), 'limited');
    }
  };
  const iteration = whenPending(ports.pendingWork, 'contention', turn);
  return repeat('deadlocks', iteration, { clock: ports.clock, emitter, everyMs: INTERVAL_MS, reportsOnce: true });
}

/**
 * A single read of the graph can show a cycle whose edges never existed at the same time. A real deadlock is stable, so
 * it is reported only if a second read finds the same stuck nodes with the same versions.
 */
export async function findDeadlock(
  stores: GraphStores,
  lock: string,
  firstRead?: Graph,
): Promise<Deadlock | undefined> {
  const graph = firstRead ?? (await readGraph(stores, lock));
  const names = cycleThrough(graph, lockNode(lock));
  if (names === undefined || !isDeepStrictEqual(stuckPart(graph), stuckPart(await readGraph(stores, lock))))
    return undefined;
  const cycle = names.map((name) => graph.get(name)!);
  const waits = cycle.flatMap(({ wait }, place) => (wait === undefined ? [] : [{ ...wait, place }]));
  const { place, ...victim } = waits.find((wait) => waitsOnlyBehindOthers(graph, wait)) ?? victimOf(waits);
  return { victim, cycle: describe(victim.lock, [...cycle.slice(place + 1), ...cycle.slice(0, place + 1)]) };
}

function stuckPart(graph: Graph): ReadonlyMap<string, unknown> {
  const stuck = stuckNodes(graph);
  return new Map(
    [...graph]
      .filter(([name]) => stuck.has(name))
      .map(([name, { version, needs }]) => [name, [version, needs.filter((need) => stuck.has(need))]]),
  );
}

/** The store grants the lock to such a waiter instead of aborting the wait. */
function waitsOnlyBehindOthers(graph: Graph, { lock, by }: LockWait): boolean {
  return 'ticket' in by && by.isShared && graph.get(lockNode(lock))!.holders!.every(({ mode }) => mode === 'shared');
}

function describe(lock: string, cycle: readonly GraphNode[]): string {
  const clauses = cycle.flatMap(({ text }) => text ?? []);
  const omitted = clauses.length - MAX_CLAUSES;
  if (omitted > 1) clauses.splice(MAX_CLAUSES - 2, omitted + 1, `leads through ${omitted + 1} more waits to a task`);
  return `'${lock}' ${clauses.join(', which ')}`;
}
