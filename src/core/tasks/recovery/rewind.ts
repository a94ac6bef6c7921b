// Detects that Redis lost recent writes: it has an older state (after a host crash, a failover or a restore), or is a
// new process that may have lost its last second. Tasks whose claim may have been lost are then redispatched. Two other
// cases are handled elsewhere: an agent hands back tasks that Redis wrongly lists as running on it
// (intake/lost-claims.ts), and a task unknown to Redis is restored when its message is claimed.

import { repeat, type Service } from '../../../base/async/service.js';
import { sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { RECHECK_MS } from '../../queue/deliver/rules/outbox.js';

/** A crashed host loses about a second of writes. A restart of Redis is detected even if it lost less. */
const HEARTBEAT_MS = 1000;
const STEP = 500;
/** The delay before reconciling, so that publisher confirms from before the loss reach the store (confirmations.ts). */
const FLUSHED_MS = 1000;

/** Writes a counter to the store every second. If the store holds an older value than was written, it lost writes. */
export function rewindWatch(instance: CoreInstance): Service {
  const { ports, emitter, id } = instance;
  /** The last count that the store acknowledged. It may hold a higher one if a later response was lost. */
  let written: number | undefined;
  let count = 0;
  const check = async (signal: AbortSignal): Promise<void> => {
    count += 1;
    const next = count;
    const { epoch, cause, reconcile } = await ports.tasks.detectDataLoss(id, written, next);
    written = next;
    if (cause !== undefined) emitter.emit('store.rewound', { epoch, cause });
    if (reconcile !== undefined) await reconcileUntil(instance, epoch, reconcile, signal);
  };
  return repeat('pulse', check, { clock: ports.clock, emitter, everyMs: HEARTBEAT_MS });
}

async function reconcileUntil(
  { ports: { tasks, clock }, emitter }: CoreInstance,
  epoch: number,
  until: number,
  signal: AbortSignal,
): Promise<void> {
  await sleep(clock, FLUSHED_MS);
  // This manager is stopping, so another one will reconcile.
  if (signal.aborted) return;
  let dispatched = 0;
  for (let more = true; more && !signal.aborted;) {
    const step = await tasks.reconcile(until, RECHECK_MS + FLUSHED_MS, STEP);
    dispatched += step.count;
    more = step.more;
  }
  emitter.emit('store.reconciled', { epoch, dispatched });
}
