// A suspect is a task that may be crashing its agents. admission/suspects.lua runs suspects apart.

/** The lost attempts that make a task a suspect. Equals SUSPECT_LOSSES in common.lua. */
export const SUSPECT_LOSSES = 2;
/** The gate at which suspects wait for a process. */
export const SUSPECTS = 'suspects';

/** The error message of a task that has lost too many agents. As in rescue.lua. */
export function lostTooOften(lost: number, holder: string, lostAlone = 0): string {
  const fact = `${lost} agents vanished while running it, the last was ${holder}.`;
  if (lostAlone === 0) return fact;
  return `${fact} In ${lostAlone} of these attempts it was the only suspect on its agent, so it probably causes the crashes. Check the log and the memory limit of that agent, and fix the handler or the input before a replay.`;
}
