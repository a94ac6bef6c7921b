// Derives the A2A status of a task from what is stored. Pure.
import { type Message, type Part, Role, TaskState, type TaskStatus } from '@a2a-js/sdk';
import { digestOf } from '../../../base/json/digest.js';
import { isoTime } from '../../../base/time/clock.js';
import { RETRYABLE_KEY } from '../../../core/ports/exposure/contract.js';
import { APPROVAL } from '../../../core/queue/task/rules/reserved-keys.js';
import { isFinal, type Task } from '../../../core/tasks/contract.js';
import { publicError } from '../../../modules/tenancy/exposure/rules.js';
import type { Question } from './dialogue.js';
import { partsOf, textPart } from './parts.js';

/** The labels that keep where a task was started, since a handoff changes its capability, and by which message. */
export const AGENT_LABEL = 'a2a.agent';
export const MESSAGE_LABEL = 'a2a.message';
/** The context for handlers, which is scoped to the caller, and its id as the caller knows it. */
export const CONTEXT_LABEL = 'a2a.context';
export const CALLER_CONTEXT_LABEL = 'a2a.caller-context';

/** The caller's id of the context. Tasks of early builds of 0.1 have it in CONTEXT_LABEL. */
export const contextOf = ({ id, labels }: Task): string =>
  labels?.[CALLER_CONTEXT_LABEL] ?? labels?.[CONTEXT_LABEL] ?? id;

export const messageOf = (task: Task, role: Role, messageId: string, parts: Part[]): Message => ({
  messageId,
  taskId: task.id,
  contextId: contextOf(task),
  role,
  parts,
  metadata: undefined,
  extensions: [],
  referenceTaskIds: [],
});

export const questionMessage = (task: Task, { number, text, schema }: Question): Message =>
  messageOf(task, Role.ROLE_AGENT, `${task.id}-question-${number}`, [textPart(text), ...partsOf(schema && { schema })]);

export const changedAt = (task: Task): string =>
  [task.submitted_at, task.started_at, task.suspended_at, task.finished_at].reduce<string>(
    (latest, at = '') => (at > latest ? at : latest),
    '',
  );

/** The reasons of dead tasks whose errors were retryable, or that had no error of their own. */
const PASSING_REASONS: readonly unknown[] = [
  'attempts_exhausted',
  'timeout',
  'deadline',
  'agents_lost',
  'delivery_limit',
];

/** `question`: the open question for the caller. */
export function statusOf(task: Task, question: Question | undefined): TaskStatus {
  const status = (state: TaskState, text?: string, metadata?: Message['metadata']): TaskStatus => ({
    state,
    timestamp: changedAt(task),
    message:
      text === undefined
        ? undefined
        : {
            ...messageOf(task, Role.ROLE_AGENT, `${task.id}-status-${digestOf(text).slice(0, 12)}`, [textPart(text)]),
            metadata,
          },
  });
  if (task.status === 'completed') return status(TaskState.TASK_STATE_COMPLETED);
  if (isFinal(task.status)) {
    if (task.reason === 'refused') return status(TaskState.TASK_STATE_REJECTED, 'An operator refused the task.');
    if (task.status === 'cancelled') return status(TaskState.TASK_STATE_CANCELED);
    const { code, message } = publicError(task, task.labels?.[AGENT_LABEL]);
    const state = task.reason === 'invalid_input' ? TaskState.TASK_STATE_REJECTED : TaskState.TASK_STATE_FAILED;
    return status(state, `${code}: ${message}`, { [RETRYABLE_KEY]: PASSING_REASONS.includes(task.reason) });
  }
  if (question !== undefined) {
    const message = questionMessage(task, question);
    return { state: TaskState.TASK_STATE_INPUT_REQUIRED, timestamp: isoTime(question.at), message };
  }
  // The question of an approval is for the fleet's own people, so the caller does not see it.
  if (task.waiting_for.some((target) => target.startsWith(APPROVAL)))
    return status(TaskState.TASK_STATE_WORKING, 'The task is waiting for the approval of an operator.');
  return task.attempt === 0
    ? status(TaskState.TASK_STATE_SUBMITTED)
    : status(TaskState.TASK_STATE_WORKING, task.progress?.note);
}

/** Whether the task has ended or needs its caller. A blocking call or a stream ends then. */
export const endsTurn = ({ state }: TaskStatus): boolean =>
  state !== TaskState.TASK_STATE_SUBMITTED && state !== TaskState.TASK_STATE_WORKING;
