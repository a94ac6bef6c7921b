// How long an attempt that has timed out or was cancelled excludes other tasks while its handler is still running.
import { BASE_LEVEL, type DefaultsLevel, defaultsAt } from '../../base/defaults.js';
import { BUS_ONLY, OVER_HTTP } from '../../base/instances.js';
import type { TaskMessage } from '../tasks/contract.js';
import type { Grant } from '../tasks/store-types.js';

export const GRACE_MS = 30_000;

/** Only an agent with the TypeScript SDK reports when the handler of a cancelled task returns. */
export const keepsSlotsIfCancelled = (level: DefaultsLevel | undefined, holder: string): boolean =>
  defaultsAt(level ?? BASE_LEVEL).cancelledKeepsSlots && !holder.startsWith(BUS_ONLY) && !holder.startsWith(OVER_HTTP);

/** Undefined if the task excludes no other task, so that its attempt can end immediately. */
export function graceMsOf(grant: Pick<Grant, 'limits'>, { limits, locks, order_key }: TaskMessage): number | undefined {
  return (grant.limits ?? limits ?? locks ?? order_key) === undefined ? undefined : GRACE_MS;
}
