// Reserves in the budgets of an attempt, and waits for room in one.
import { onAbort } from '../../../base/async/on-abort.js';
import { inBackground } from '../../../base/async/service.js';
import { sleep } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import type { UsageOptions } from '../costs/contract.js';
import { addAmounts } from '../costs/rules.js';
import { endAbandoned } from './abandoned.js';
import type { Amounts } from './contract.js';
import { fitOf, forCompensation } from './rules.js';
import { type BudgetStore, type Fit, NO_BUDGET, type StoredBudget, type StoredReservation } from './store.js';
import { budgetsOf, tenantOfBudget } from './tenant.js';

/** Amounts that are set aside until they are settled or released, or their attempt ends. */
export interface Reservation extends AsyncDisposable {
  /** What is reserved, by unit. */
  readonly amounts: Amounts;
  /**
   * Replaces the reservation with the actual usage, by default the reserved amounts. Resolves to the remaining budget.
   * Only the first call counts. The usage is recorded even if it exceeds the reservation, or the attempt has ended.
   */
  settle(this: void, used?: Amounts, options?: UsageOptions): Promise<Amounts>;
  /** Gives the amounts back. Has no effect after settle(). `await using` calls it at the end of the block. */
  release(this: void): Promise<void>;
}

const MIN_POLL_MS = 10;
const MAX_POLL_MS = 250;
const SWEEP_EVERY_MS = 1000;
/** If no reservation has ended for this long, live agents are no longer trusted to release their own. */
const DISTRUST_MS = 10_000;
/** Of the reservations of a tenant, this share is followed by a sweep, since nobody may ever wait for its budget. */
const SWEEP_SHARE = 0.002;

type Payer = Parameters<typeof budgetsOf>[0];

export const findBudgets = (budgets: BudgetStore, payer: Payer): Promise<readonly StoredBudget[]> =>
  Promise.all(budgetsOf(payer).map(async (id) => (await budgets.find(id)) ?? NO_BUDGET));

export async function releaseInAll(budgets: BudgetStore, payer: Payer, ids: readonly string[]): Promise<void> {
  for (const id of budgetsOf(payer)) await budgets.release(id, ids);
}

/** Stores the reservation in all of these budgets, or in none: it then resolves to the refusal. Safe to repeat. */
export async function reserveInAll(
  { ports, emitter }: CoreInstance,
  budgetIds: readonly string[],
  reservation: StoredReservation,
  compensatingIn: ReadonlySet<string>,
): Promise<{ readonly by: string; readonly fit: Exclude<Fit, 'granted'> } | undefined> {
  for (const [index, by] of budgetIds.entries()) {
    const fit = await ports.budgets.reserve(by, reservation, compensatingIn.has(by));
    if (fit !== 'granted') {
      for (const earlier of budgetIds.slice(0, index)) await ports.budgets.release(earlier, [reservation.id]);
      return { by, fit };
    }
    if (tenantOfBudget(by) !== undefined && ports.random() < SWEEP_SHARE)
      inBackground(emitter, 'release abandoned reservations', endAbandoned(ports, by, { emitter }));
  }
  return undefined;
}

export interface RoomWait {
  readonly amounts: Amounts;
  readonly compensates?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Called after each poll that found no room. `stalledMs`: how long this wait has seen no reservation end. */
  readonly givesUp: (stalledMs: number) => boolean;
}

interface Waiter extends RoomWait {
  readonly since: number;
  readonly end: (isWorthTrying: boolean) => void;
}

/** By instance and root. All waiters of a process share one poll per root. */
const waiting = new WeakMap<CoreInstance, Map<string, Set<Waiter>>>();

/** Resolves to true when reserving is worth another try, and to false if the wait gave up or was aborted. */
export function waitForRoom(instance: CoreInstance, root: string, wait: RoomWait): Promise<boolean> {
  const roots = waiting.getOrInsertComputed(instance, () => new Map());
  const isPolled = roots.has(root);
  const waiters = roots.getOrInsertComputed(root, () => new Set());
  return new Promise((resolve) => {
    let off = (): void => undefined;
    const end = (isWorthTrying: boolean): void => {
      waiters.delete(waiter);
      off();
      resolve(isWorthTrying);
    };
    const waiter = { ...wait, since: instance.ports.clock.monotonic(), end };
    waiters.add(waiter);
    off = onAbort(wait.signal, () => end(false));
    if (isPolled) return;
    const polled = poll(instance, root, waiters).finally(() => {
      roots.delete(root);
      // After a failure, each waiter meets the outage in its own call.
      for (const each of waiters) each.end(true);
    });
    inBackground(instance.emitter, 'wait for a reservation', polled);
  });
}

async function poll({ ports, emitter }: CoreInstance, root: string, waiters: ReadonlySet<Waiter>): Promise<void> {
  const { budgets, clock } = ports;
  let [ended, changedAt, sweptAt] = [-1, clock.monotonic(), Number.NEGATIVE_INFINITY];
  while (waiters.size > 0) {
    if (clock.monotonic() - sweptAt >= SWEEP_EVERY_MS) {
      await endAbandoned(ports, root, { emitter, distrusts: clock.monotonic() - changedAt >= DISTRUST_MS });
      sweptAt = clock.monotonic();
    }
    let budget = (await budgets.find(root)) ?? NO_BUDGET;
    const now = clock.monotonic();
    if (budget.ended !== ended) [ended, changedAt] = [budget.ended, now];
    for (const waiter of waiters) {
      const fit = fitOf(waiter.compensates ? forCompensation(budget) : budget, waiter.amounts);
      // Wake only as many as there is room for.
      if (fit === 'granted') budget = { ...budget, reserved: addAmounts(budget.reserved, waiter.amounts) };
      if (fit !== 'blocked') waiter.end(true);
      else if (waiter.givesUp(now - Math.max(changedAt, waiter.since))) waiter.end(false);
    }
    await sleep(clock, Math.min(MAX_POLL_MS, Math.max(MIN_POLL_MS, (now - changedAt) / 4)));
  }
}
