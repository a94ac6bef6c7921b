// What in a task comes from a workflow: the event that ends a pause, and the input of the task that undoes steps.

/** Begins the name of the event that lets a paused workflow go on. */
export const RESUMED = '#resumed';

/** The workflow whose steps a task with this input undoes; undefined: it is an ordinary input. */
export function undoneBy(input: unknown): string | undefined {
  const id = (input as { $undo?: unknown } | null | undefined)?.$undo;
  return typeof id === 'string' ? id : undefined;
}

/** Why a retired task cannot be replayed. */
export function retiredText(workflow: string): string {
  return `workflow '${workflow}' repeats this step with a new task, so a replay would do the work twice`;
}

/** Capabilities that are graphs have this tag. */
export const GRAPH_TAG = 'langgraph';
