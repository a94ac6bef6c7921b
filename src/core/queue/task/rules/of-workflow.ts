// The workflow conventions that task code must recognize: the tag, the resume event, and the input of a compensation task.

/** Capabilities that are workflows have this tag. */
export const WORKFLOW_TAG = 'workflow';

/** The name prefix of the event that resumes a paused workflow. */
export const RESUMED = '#resumed';

/** The workflow that a task with this input compensates for, or undefined for an ordinary input. */
export function undoneBy(input: unknown): string | undefined {
  const id = (input as { $undo?: unknown } | null | undefined)?.$undo;
  return typeof id === 'string' ? id : undefined;
}

/** Whether a task has the kind of id that compensation tasks have, such as 'order.undo-1'. */
export const hasUndoKey = (id: string): boolean => /\.(?:.*-)?undo-\d+$/.test(id);

/** Whether a task compensates for a workflow. Such a task is exempt from the breakers of its capability. */
export const isCompensation = (id: string, input: unknown): boolean => hasUndoKey(id) && undoneBy(input) !== undefined;

/** Why a retired task cannot be replayed. */
export function retiredText(task: string, workflow: string): string {
  if (workflow === task)
    return "it stands for a rejected row of the outbox. Find the row in 'muster dlq list', correct it with 'muster dlq edit', and replay that dead letter";
  return `workflow '${workflow}' repeats this step with a new task, so a replay would do the work twice`;
}

/** The tag of capabilities that are LangGraph graphs. */
export const GRAPH_TAG = 'langgraph';
