// Ends the reservations of attempts and requests that have ended.
//
// Invariant: unknown usage is not zero. A reservation for a call that may have been sent ends with a charge: the usage
// that its holder reports, or else its estimate.
import { agentOf, keepsStoreConnection } from '../../../base/instances.js';
import type { Emitter } from '../../emitter.js';
import { isStoreUnavailable } from '../../journal/record.js';
import type { CoreStores } from '../../stores.js';
import { announceCharge } from '../costs/record.js';
import { asEstimated } from '../costs/rules.js';
import { storeCharge } from './spend.js';
import type { StoredReservation } from './store.js';
import { tenantOfBudget } from './tenant.js';

const SWEEP_SIZE = 200;

export type SweptStores = Pick<CoreStores, 'budgets' | 'tasks' | 'agents' | 'schedules'>;
type Fate = 'kept' | 'released' | 'charged';

export interface Sweep {
  /** A handler that was aborted may still settle, so the reservations of a live agent end only with this. */
  readonly distrusts?: boolean;
  /** Only the reservations of this task. */
  readonly task?: string;
  readonly emitter?: Emitter;
}

export async function endAbandoned(stores: SweptStores, root: string, sweep: Sweep = {}): Promise<void> {
  const { budgets } = stores;
  // The tasks of a tenant are in several partitions. One that is unavailable must not hold up the others.
  const keep = (error: unknown): Fate => {
    if (tenantOfBudget(root) === undefined || !isStoreUnavailable(error)) throw error;
    return 'kept';
  };
  for (;;) {
    const some = await budgets.reservations(root, SWEEP_SIZE);
    const fates = await Promise.all(some.map((one) => fateOf(stores, one, sweep).catch(keep)));
    const released = some.filter((_, i) => fates[i] === 'released').map(({ id }) => id);
    if (released.length > 0) await budgets.release(root, released);
    for (const { id, estimate } of some.filter((_, i) => fates[i] === 'charged')) {
      const { isRepeated } = await storeCharge(budgets, asEstimated({ ...estimate!, isOpen: true }), id);
      if (!isRepeated && sweep.emitter !== undefined) announceCharge(sweep.emitter, estimate!, true);
    }
    if (some.length < SWEEP_SIZE || fates.every((fate) => fate === 'kept')) return;
  }
}

async function fateOf(stores: SweptStores, reservation: StoredReservation, sweep: Sweep): Promise<Fate> {
  const { task, token, holder, until, estimate } = reservation;
  if (task !== (sweep.task ?? task)) return 'kept';
  if (reservation.outlastsAttempt) return (await isUnfinished(stores, task)) ? 'kept' : 'charged';
  if (until === undefined && (await stores.tasks.token(task, holder)) === token) return 'kept';
  const fate = estimate !== undefined && (await mayHaveSpent(stores, reservation)) ? 'charged' : 'released';
  const isOver =
    until === undefined
      ? sweep.distrusts || (fate === 'released' && !keepsStoreConnection(holder))
      : until < (await stores.schedules.now());
  if (isOver) return fate;
  if (fate === 'charged' && sweep.task === undefined && (await mayHaveReceipt(stores, reservation))) return 'kept';
  const agent = await stores.agents.find(agentOf(holder), holder);
  return agent?.instance !== holder || agent.status === 'offline' ? fate : 'kept';
}

/** The SDK stores the usage of a model call before it charges it. The next attempt then charges that, or the estimate. */
async function mayHaveReceipt(stores: SweptStores, { task, holder, until, ifInterrupted }: StoredReservation) {
  if ((until ?? ifInterrupted) !== undefined || !keepsStoreConnection(holder)) return false;
  return isUnfinished(stores, task);
}

async function isUnfinished({ tasks }: SweptStores, id: string): Promise<boolean> {
  const found = await tasks.find(id);
  return found !== undefined && found.finished_at === undefined;
}

/** A handler that has returned or thrown has reported what it spent. */
async function mayHaveSpent({ tasks }: SweptStores, { task: id, ifInterrupted }: StoredReservation): Promise<boolean> {
  if (ifInterrupted === undefined) return true;
  const [task, history] = await Promise.all([tasks.find(id), tasks.history(id)]);
  const failure = history.findLast(({ attempt }) => attempt === ifInterrupted)?.error;
  if (failure !== undefined) return failure.code === 'AGENT_LOST' || failure.code === 'TIMED_OUT';
  return task?.attempt === ifInterrupted && (task.status === 'cancelled' || task.reason === 'deadline');
}
