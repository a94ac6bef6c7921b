// Describes a cycle of waiting tasks for error messages.

/** The id and capability of each task. Each task waits for the next, and the last waits for the first. */
export type TaskCycle = readonly (readonly [id: string, capability: string])[];

const NAMED = 8;

export function taskCycleText(cycle: TaskCycle): string {
  const names = cycle.map(([id, capability]) => `task ${id} (${capability})`);
  const [first, ...others] = names;
  if (others.length === 0) return `${first} waits for itself`;
  const more = others.length - NAMED;
  const shown = more > 1 ? [...others.slice(0, NAMED), `${more} more, and the last of them`] : others;
  return `${first} waits for ${shown.join(', which waits for ')}, which waits for task ${cycle[0]![0]}`;
}
