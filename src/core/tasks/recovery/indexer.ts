// Keeps the backlog index and those by approval, root, label and tenant complete, and keeps the
// budgets of waiting tasks from expiring.
import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';

const CHECK_MS = 10_000;
const PASS_MS = 3_600_000;
/** Repairs of the backlog index take at most one part in this many of the time. */
const REPAIR_SHARE = 10;

/** Indexes the tasks that releases before 0.5 stored: in each manager at startup, and hourly in the leader. */
export function taskIndexer(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  // Every change restarts the expiry of a budget, including an empty one.
  const renew = (roots: readonly string[]) => Promise.all(roots.map((root) => ports.budgets.release(root, [])));
  let isDue = true;
  let passedAt = 0;
  let repairAt = Number.NEGATIVE_INFINITY;
  const turn = async (signal: AbortSignal): Promise<void> => {
    const now = ports.clock.monotonic();
    if (isDue || (instance.isLeader && now >= repairAt)) {
      await ports.tasks.repairBacklog(signal, isDue);
      repairAt = now + REPAIR_SHARE * (ports.clock.monotonic() - now);
    }
    if (isDue || (instance.isLeader && now - passedAt >= PASS_MS)) {
      await ports.tasks.completeIndexes(signal, renew);
      [isDue, passedAt] = [false, now];
    }
  };
  return repeat('task indexes', turn, { clock: ports.clock, emitter, everyMs: CHECK_MS });
}
