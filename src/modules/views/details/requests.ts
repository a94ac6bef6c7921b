// The requests with which the dashboard shows a selected task or step. An exported file embeds their responses.

export interface DetailRequest {
  readonly path: string;
  /** The id of the operation that responds, and its input. */
  readonly operation: string;
  readonly input: object;
}

const LIMIT = 1000;
const pathOf = (task: string): string => `/api/v1/tasks/${encodeURIComponent(task)}`;

/** Needed for the task, and for each of its steps. */
export const taskRequests = (task_id: string) =>
  ({
    details: { path: `${pathOf(task_id)}/details`, operation: 'showTaskDetails', input: { task_id } },
    logs: { path: `${pathOf(task_id)}/logs?limit=${LIMIT}`, operation: 'listLogs', input: { task_id, limit: LIMIT } },
    chunks: {
      path: `${pathOf(task_id)}/chunks?limit=${LIMIT}`,
      operation: 'listChunks',
      input: { task_id, limit: LIMIT },
    },
  }) satisfies Record<string, DetailRequest>;

/** Needed for each node with a `step`. */
export const stepRequest = (task_id: string, number: number): DetailRequest => ({
  path: `${pathOf(task_id)}/steps/${number}`,
  operation: 'showStepDetails',
  input: { task_id, number },
});

/** The request for the page of `logs` or `chunks` after a response with `more`. */
export const nextRequest = ({ path, operation, input }: DetailRequest, after: string): DetailRequest => ({
  path: `${path}&after=${after}`,
  operation,
  input: { ...input, after },
});
