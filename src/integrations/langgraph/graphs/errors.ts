// Errors of graphs.
import { defineError } from '../../../base/errors/muster-error.js';

/** Retryable, since another agent may still have the version that started the task. */
export const GraphChanged = defineError(
  'GRAPH_CHANGED',
  { status: 409, retryable: true },
  (id: string, before: string, now: string) =>
    `Task '${id}' was started by ${before}, but this agent has ${now}, which may be incompatible with its state. The state was kept. Start an agent with the original version, and run 'muster dlq replay ${id}' if the task is dead. A new task would repeat its finished nodes.`,
);

export const QuestionRefused = defineError(
  'QUESTION_REFUSED',
  { status: 409, retryable: false },
  (question: string, reason: string) =>
    `The question '${question}' was not approved (${reason}), so its node was not resumed. Replay the task to ask again. To continue the graph with the answer no, write interrupt(question, { responseSchema: z.boolean() }), and approve it with the data false.`,
);

export const GraphThreadChanged = defineError(
  'GRAPH_THREAD_CHANGED',
  { status: 409, retryable: false },
  (thread: string) =>
    `Another call has continued the graph thread '${thread}' since this call read it, so the state of this call was not saved. Its nodes may have run. Invoke the graph again, or run it as a capability with the option 'thread', whose turns wait for each other.`,
);
