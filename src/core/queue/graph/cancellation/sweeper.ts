// The manager service that finishes the sweeps of cancelled and replaced trees, and deletes marks that cover no task.

import { repeat, type Service } from '../../../../base/async/service.js';
import { waitForAll } from '../../../../base/async/wait-for-all.js';
import type { CoreInstance } from '../../../instance.js';
import { whenPending } from '../../../pending-work.js';

const INTERVAL_MS = 1000;
const BATCH = 10;

export function treeSweeper(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  const sweep = async (signal: AbortSignal): Promise<void> => {
    await waitForAll([sweepTrees(instance, signal), instance.taskCommands.replacements.advanceAll()]);
  };
  const iteration = whenPending(ports.pendingWork, 'sweeps', sweep);
  return repeat('cancelled trees', iteration, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
}

export async function sweepTrees({ ports, taskCommands }: CoreInstance, signal?: AbortSignal): Promise<void> {
  for (let count = BATCH; count === BATCH && !signal?.aborted;) {
    const due = await ports.tasks.dueSweeps(BATCH);
    await waitForAll(due.map((each) => taskCommands.trees.finish(each)));
    count = due.length;
  }
}
