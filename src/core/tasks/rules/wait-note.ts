// How a running task shows that it waits on purpose, or that it has outlived its timeout.

/** The start of its progress note while its handler waits for a task or a lock. */
export const WAIT_NOTE = 'waits for ';

/** Its progress note while its attempt has timed out, and cannot end because the handler does not return. */
export const overrunNote = (attempt: number): string =>
  `attempt ${attempt} has timed out, but its handler does not return`;
