// Recognizes the tasks that run a pattern. Pure functions.

/** The capability that runs patterns. */
export const RUN_PATTERN = 'run-pattern';

/** undefined unless the task runs a pattern. */
export function patternNameOf(task: {
  readonly capability: string;
  readonly parameters?: unknown;
}): string | undefined {
  if (task.capability !== RUN_PATTERN) return undefined;
  const name = (task.parameters as { pattern?: { pattern?: unknown } } | null | undefined)?.pattern?.pattern;
  return typeof name === 'string' ? name : undefined;
}
