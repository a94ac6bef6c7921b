// How long an attempt that has timed out may last while its handler is still running.
import type { TaskMessage } from '../tasks/contract.js';
import type { Grant } from '../tasks/store-types.js';

const GRACE_MS = 30_000;

/** Undefined if the task excludes no other task, so that its attempt can end immediately. */
export function graceMsOf(grant: Pick<Grant, 'limits'>, { limits, locks, order_key }: TaskMessage): number | undefined {
  return (grant.limits ?? limits ?? locks ?? order_key) === undefined ? undefined : GRACE_MS;
}
