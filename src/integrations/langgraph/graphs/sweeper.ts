// Deletes expired graph checkpoints. Every manager runs this once a minute.

import { repeat, type Service } from '../../../base/async/service.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../../core/emitter.js';
import type { RetentionStore } from '../../../core/ports/retention/store.js';
import type { QueueStore } from '../../../core/queue/task/store.js';
import type { TaskRepair } from '../../../core/tasks/recovery/repair-store.js';
import type { GraphStore } from './store.js';

interface ReviewDeps {
  readonly ports: { readonly graphs: GraphStore; readonly tasks: QueueStore & TaskRepair; readonly clock: Clock };
}

interface SweeperDeps {
  readonly ports: ReviewDeps['ports'] & { readonly retention: RetentionStore };
  readonly emitter: Emitter;
}

const INTERVAL_MS = 60_000;
const SWEEP_BATCH_SIZE = 100;

export function graphSweeper(deps: SweeperDeps): Service {
  const { graphs, retention, clock } = deps.ports;
  const sweep = async (signal: AbortSignal): Promise<number> => {
    const { tasksMs } = await retention.policy();
    for (let examined = SWEEP_BATCH_SIZE; examined === SWEEP_BATCH_SIZE && !signal.aborted;) {
      const swept = await graphs.sweep(SWEEP_BATCH_SIZE);
      for (const thread of swept.ofTasks) await check(deps, thread, tasksMs);
      examined = swept.examined;
    }
    return Math.min(INTERVAL_MS, tasksMs);
  };
  return repeat('graphs', sweep, { clock, emitter: deps.emitter, everyMs: INTERVAL_MS });
}

/**
 * Checks every thread, due or not. Without `retentionMs`, deletes only the threads of deleted tasks. Yields after each
 * step.
 */
export async function* reviewGraphs(deps: ReviewDeps, retentionMs?: number): AsyncGenerator<void> {
  for await (const threads of deps.ports.graphs.review(retentionMs === undefined)) {
    await Promise.all(threads.map((thread) => check(deps, thread, retentionMs)));
    yield;
  }
}

/** Keeps the thread as long as its task. */
async function check({ ports }: ReviewDeps, thread: string, retentionMs: number | undefined): Promise<void> {
  const { graphs, tasks, clock } = ports;
  const task = await tasks.find(thread);
  if (task === undefined) {
    // A task that Redis has lost returns when its message is claimed.
    const lostAt = retentionMs === undefined ? 0 : await tasks.lastDataLoss();
    const leftMs = lostAt === 0 ? 0 : lostAt + retentionMs! - clock.now();
    return leftMs > 0 ? graphs.keep(thread, leftMs) : graphs.delete(thread);
  }
  if (retentionMs === undefined) return;
  const age = task.finished_at === undefined ? 0 : clock.now() - Date.parse(task.finished_at);
  // A task outlives its retention period while its run is in progress.
  await graphs.keep(thread, Math.max(retentionMs - age, retentionMs / 10));
}
