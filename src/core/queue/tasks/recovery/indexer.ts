// Keeps the indexes by approval, root, label and tenant complete during a rolling upgrade, and keeps the budgets of
// waiting tasks from expiring.
import { repeat, type Service } from '../../../../base/async/service.js';
import type { CoreInstance } from '../../../instance.js';

const CHECK_MS = 10_000;
const PASS_MS = 3_600_000;

/**
 * Indexes the tasks that older versions did not: in each manager at startup and once those versions have left, and
 * hourly in the leader. While they are connected, lists do not rely on the indexes by tenant.
 */
export function taskIndexer(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  // Every change restarts the expiry of a budget, including an empty one.
  const renew = (roots: readonly string[]) => Promise.all(roots.map((root) => ports.budgets.release(root, [])));
  let isDue = true;
  let hadOlder = false;
  let passedAt = 0;
  const turn = async (signal: AbortSignal): Promise<void> => {
    const hasOlder = (await ports.formats.readers())?.some(({ format }) => format === undefined) === true;
    const now = ports.clock.monotonic();
    if (isDue || (hadOlder && !hasOlder) || (instance.isLeader && now - passedAt >= PASS_MS)) {
      await ports.tasks.completeIndexes(signal, renew);
      [isDue, passedAt] = [false, now];
    }
    if (hasOlder) await ports.tasks.suspendTenantIndexes();
    hadOlder = hasOlder;
  };
  return repeat('task indexes', turn, { clock: ports.clock, emitter, everyMs: CHECK_MS });
}
