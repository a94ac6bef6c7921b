// How a running task shows that it waits on purpose.

/** The start of its progress note while its handler waits for a task or a lock. */
export const WAIT_NOTE = 'waits for ';
