// Lock errors.
import { defineError } from '../../../base/errors/muster-error.js';

export const LockHeld = defineError(
  'LOCK_HELD',
  { status: 409, retryable: true },
  (lock: string, holders: string, waited: string) =>
    `Lock '${lock}' is not available: ${holders}. ${waited}; 'muster lock list' shows all holders.`,
);
export const Deadlock = defineError(
  'DEADLOCK',
  { status: 409, retryable: true },
  (lock: string, cycle: string) =>
    `Waiting for lock '${lock}' would deadlock: ${cycle}. The lock was not acquired; release the locks you hold and try again.`,
);
// An agent stores this message as the failure of a task, so rewording it would change dead-letter fingerprints.
export const LockLost = defineError(
  'LOCK_LOST',
  { status: 409, retryable: true },
  (lock: string, why: string) =>
    `Lock '${lock}' was lost: ${why}. Another holder may have it now; stop the work that it protects, and acquire it again.`,
);
export const LockNotFound = defineError(
  'LOCK_NOT_FOUND',
  { status: 404, retryable: false },
  (what: string) => `${what}. Nothing was released; 'muster lock list' shows all held locks.`,
);
