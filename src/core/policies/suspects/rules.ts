// A suspect is a task that may be crashing its agents. suspects/suspects.lua runs suspects apart.

/** The lost attempts that make a task a suspect. Equals SUSPECT_LOSSES in common.lua. */
export const SUSPECT_LOSSES = 2;
/** The gate at which suspects wait for a process. */
export const SUSPECTS = 'suspects';
