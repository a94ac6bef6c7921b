// Stores a report of usage exactly once, and announces it.
import { untilStored } from '../../../base/async/retry-call.js';
import type { Clock, Names } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { Amounts } from '../budgets/contract.js';
import { asEstimated, type Charge, REPEAT_WINDOW_MS, type Spender } from './rules.js';
import { misspeltUnits } from './units.js';

/** Retries end while the store still recognises the charge. */
const RETRY_MS = REPEAT_WINDOW_MS / 3;

/** A subset of Instance. */
export interface ChargeDeps {
  readonly ports: { readonly clock: Clock; readonly names: Names };
  readonly emitter: Emitter;
}

export interface ChargeOptions {
  /** Set if the caller may repeat the report. Unique within the task. */
  readonly id?: string | undefined;
  /** Set if the caller may repeat the report much later. See Charge. */
  readonly isOpen?: boolean;
  /** Until this returns true, the charge is retried while the store is unavailable. Default: no retries. */
  readonly isOver?: () => boolean;
  /** The usage that a cache has avoided. It is recorded only if `used` has a unit. */
  readonly saved?: Amounts;
  /** No provider has reported this usage. */
  readonly isEstimated?: boolean | undefined;
}

/** The root's budget after a charge. */
interface Charged {
  readonly isRepeated: boolean;
  /** The estimate that this charge has just replaced. */
  readonly replaced?: Amounts | undefined;
  readonly limits: Amounts;
  readonly spent: Amounts;
}

/** `store` adds the charge to the budget and the costs. Resolves to its result. */
export async function recordCharge<Result extends Charged>(
  { ports: { clock, names }, emitter }: ChargeDeps,
  spender: Spender,
  used: Amounts,
  { id = names.name(12), isOpen, isOver = () => true, saved, isEstimated }: ChargeOptions,
  store: (charge: Charge) => Promise<Result>,
): Promise<Result> {
  const charge = { ...spender, id, at: clock.now(), used, ...(isOpen && { isOpen }), ...(saved && { saved }) };
  const retryUntil = clock.monotonic() + RETRY_MS;
  let calls = 0;
  const result = await untilStored(
    { what: 'record usage', clock, emitter, isOver: () => isOver() || clock.monotonic() > retryUntil },
    () => {
      calls += 1;
      return store(isEstimated ? asEstimated(charge) : charge);
    },
  );
  // After a retry, the earlier call that recorded the charge was this function's own.
  const isNew = !result.isRepeated || result.replaced !== undefined || calls > 1;
  if (!isNew || Object.keys(used).length === 0) return result;
  announceCharge(emitter, charge, isEstimated, result.replaced);
  const { task, root, capability } = spender;
  for (const units of misspeltUnits(used, result, spender.model !== undefined))
    emitter.emit('cost.unit_mismatched', { task, root, capability, ...units });
  return result;
}

export function announceCharge(emitter: Emitter, charge: Charge, isEstimated = false, replaces?: Amounts): void {
  const { innerStep: _step, stepLabel: _label, id: _id, at: _at, isOpen: _isOpen, ...fields } = charge;
  emitter.emit('cost.recorded', { ...fields, ...(isEstimated && { estimated: true }), ...(replaces && { replaces }) });
}
