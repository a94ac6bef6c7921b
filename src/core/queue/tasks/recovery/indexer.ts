// Keeps the backlog index and those by approval, root, label and tenant complete during a rolling upgrade, and keeps the
// budgets of waiting tasks from expiring.
import { repeat, type Service } from '../../../../base/async/service.js';
import type { CoreInstance } from '../../../instance.js';

const CHECK_MS = 10_000;
const PASS_MS = 3_600_000;
/** Repairs of the backlog index take at most one part in this many of the time. */
const REPAIR_SHARE = 10;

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
  let hadUncounting = false;
  let passedAt = 0;
  let repairAt = Number.NEGATIVE_INFINITY;
  const turn = async (signal: AbortSignal): Promise<void> => {
    const hasOlder = (await ports.formats.readers())?.some(({ format }) => format === undefined) === true;
    const now = ports.clock.monotonic();
    const hasUncounting = await ports.formats.hasUncountingProcess();
    isDue ||= (hadOlder && !hasOlder) || (hadUncounting && !hasUncounting);
    if (isDue || (instance.isLeader && now >= repairAt)) {
      await ports.tasks.repairBacklog(signal, isDue || hasUncounting);
      repairAt = now + REPAIR_SHARE * (ports.clock.monotonic() - now);
    }
    if (isDue || (instance.isLeader && now - passedAt >= PASS_MS)) {
      await ports.tasks.completeIndexes(signal, renew);
      [isDue, passedAt] = [false, now];
    }
    if (hasOlder) await ports.tasks.suspendTenantIndexes();
    [hadOlder, hadUncounting] = [hasOlder, hasUncounting];
  };
  return repeat('task indexes', turn, { clock: ports.clock, emitter, everyMs: CHECK_MS });
}
