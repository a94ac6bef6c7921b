// Errors of workflows.
import { defineError } from '../../../base/errors/muster-error.js';

export const WorkflowNotFound = defineError(
  'WORKFLOW_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Workflow '${id}' was not found. Its task has not started yet (see 'muster task why ${id}'), the task is not a workflow, or its retention period has ended. Run 'muster workflow list' to list workflows.`,
);
export const WorkflowExists = defineError(
  'WORKFLOW_EXISTS',
  { status: 409, retryable: false },
  (id: string) =>
    `Workflow '${id}' already exists. Nothing was changed. Use another id, or update the existing workflow.`,
);
export const WorkflowChanged = defineError(
  'WORKFLOW_CHANGED',
  { status: 409, retryable: false },
  (type: string, step: string, was: string, is: string) =>
    `The code of workflow '${type}' has changed: its step '${step}' was ${was}, but is now ${is}. Rename the new step, or restore the workflow to an earlier step.`,
);
export const WorkflowHeld = defineError(
  'WORKFLOW_HELD',
  { status: 409, retryable: true },
  (type: string, step: string, next?: string, isApproval?: boolean, within?: string) =>
    within !== undefined
      ? `Step '${within}' of workflow '${type}' has begun '${step}' without reaching the recorded '${next}'. Either a once() was renamed, or the keys differ between runs of the step. The workflow is strict, so the new effect has not run. Restore the earlier name, or, if the effects are different, add flow.patched('keys vary') as the first line of the step; the workflow then continues.`
      : `The code of workflow '${type}' has changed: step '${step}' ${isApproval === true ? 'asks another question' : 'is new'}, and would run ${next === undefined ? 'before steps that have already run' : `instead of or before the recorded step '${next}'`}. The workflow is strict, so the step has not run. Deploy the earlier code, put the change under flow.patched(), or give it a new version; the workflow then continues.${isApproval === true ? ' If the question varies between runs, set strict: false, and it is asked again.' : ''}`,
);
export const StepInterrupted = defineError(
  'STEP_INTERRUPTED',
  { status: 409, retryable: true },
  (step: string) =>
    `Step '${step}' started, but its attempt ended before a result was recorded. Check whether it took effect. It runs again if the task continues.`,
);
export const WorkflowStateChanged = defineError(
  'WORKFLOW_STATE_CHANGED',
  { status: 409, retryable: true },
  (id: string) =>
    `The state of workflow '${id}' was changed concurrently, so this update was not applied. Read the state again, and retry.`,
);
export const WorkflowFull = defineError(
  'WORKFLOW_FULL',
  { status: 422, retryable: false },
  (id: string, limit: string) =>
    `Workflow '${id}' has reached its history limit of ${limit}. Continue in a new workflow (docs/reference/workflows.md#limits), and return references instead of large results.`,
);
export const WorkflowEnded = defineError(
  'WORKFLOW_ENDED',
  { status: 409, retryable: false },
  (id: string, status: string) =>
    `Workflow '${id}' has ended (${status}), so nothing was changed. To run it again, submit a new workflow.`,
);
export const CannotFork = defineError(
  'CANNOT_FORK',
  { status: 409, retryable: false },
  (id: string, why: string, next: string) => `Workflow '${id}' cannot be forked, because ${why}. ${next}.`,
);
export const ForkLost = defineError(
  'FORK_LOST',
  { status: 410, retryable: false },
  (id: string, original: string) =>
    `Workflow '${id}' is a fork of '${original}', but the steps that it copied are no longer stored. It was stopped, so that it does not repeat them. Fork the original again.`,
);
export const StepNotFound = defineError(
  'STEP_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string, step: string) =>
    `Workflow '${id}' has no finished step '${step}' that is still in effect. Run 'muster workflow show ${id}' to list its steps.`,
);
export const EntryNotFound = defineError(
  'STEP_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string, number: number) =>
    `The timeline of workflow '${id}' has no entry ${number}. Run 'muster workflow steps ${id}' to list its entries.`,
);
export const StepFailed = defineError(
  'STEP_FAILED',
  { status: 424, retryable: false },
  (step: string, message: string) => `Step '${step}' failed: ${message}`,
);
export const UndoFailed = defineError(
  'UNDO_FAILED',
  { status: 409, retryable: false },
  (id: string, undo: string) =>
    `Workflow '${id}' failed earlier, and task '${undo}' failed to undo its steps. No further step was run. Run 'muster dlq replay ${undo}' first, then replay the workflow.`,
);
export const CannotUndo = defineError(
  'CANNOT_UNDO',
  { status: 409, retryable: false },
  (type: string, steps: string) =>
    `The code of workflow '${type}' no longer reaches ${steps}, so there is no 'undo' to call. Run an agent with the earlier code and replay this task, with --to-agent if it has been moved from that release, or undo the effects manually and discard the dead letter.`,
);
export const ReplayUndeclared = defineError(
  'REPLAY_UNDECLARED',
  { status: 409, retryable: false },
  (type: string, step: string) =>
    `Step '${step}' of workflow '${type}' had finished after a step that was then undone, and a replay would skip it. If that 'undo' also removes its effect, give the workflow the option { renewKeys: true }, and otherwise { renewKeys: false } (renew_keys in Python). Deploy that, and replay again.`,
);
export const UndoIncomplete = defineError(
  'UNDO_INCOMPLETE',
  { status: 424, retryable: false },
  (id: string, failures: string) =>
    `Not all steps of workflow '${id}' were undone: ${failures}. All other steps were undone. Fix the cause and replay this task, which repeats only what failed.`,
);
export const FailureIsFinal = defineError(
  'FAILURE_IS_FINAL',
  { status: 409, retryable: false },
  (id: string, step: string, message: string) =>
    `Step '${step}' failed (${message}), and the workflow has acted on that failure, so a replay does not repeat the step. Restore the workflow to an earlier step with 'muster workflow restore ${id} STEP'.`,
);
export const VersionUnavailable = defineError(
  'WORKFLOW_VERSION_UNAVAILABLE',
  { status: 503, retryable: true },
  (type: string, version: string, agent: string) =>
    `This workflow was started by version '${version}' of '${type}', which agent '${agent}' does not have. It waits for an agent that does: keep one running, or list that version in the option 'previous' of workflow().`,
);
export const WorkflowNotSaved = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (id: string, why: string) =>
    `Workflow '${id}' was submitted and may run, but would not survive the loss of Redis yet. Submit it again with the same idempotency key, or cancel it. Saving it failed: ${why}`,
);
export const WorkflowNotRecovered = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (id: string, outcome: string) =>
    `Redis has lost task '${id}' of a workflow, and did not accept it again (${outcome}). Try again; if this persists, check with 'muster task show ${id}' whether another task or run has its id.`,
);
export const WorkspaceLost = defineError(
  'WORKSPACE_LOST',
  { status: 410, retryable: false },
  (task: string, path: string, why: string) =>
    `Task '${task}' needs '${path}' in its workspace, which an earlier attempt wrote and which cannot be restored: ${why}. Next: fix the cause. Then replay the task if the file was saved, and otherwise restore the workflow to before the step that wrote it. A new task would repeat all finished steps (docs/guides/large-values.md).`,
);
export const WorkspaceNotSaved = defineError(
  'WORKSPACE_LOST',
  { status: 410, retryable: false },
  (task: string, path: string, why: string) =>
    `A step of task '${task}' has run, but '${path}' in its workspace cannot be saved: ${why}. Next: fix the cause, or have the step delete its temporary files. Then replay the task, which runs the step again.`,
);
export const UnreadableExport = defineError(
  'INVALID_INPUT',
  { status: 422, retryable: false },
  (where: string, problem: string, next: string) => `${where}: ${problem}. Next: ${next}.`,
);
export const MessageUnread = defineError(
  'WORKFLOW_ENDED',
  { status: 409, retryable: false },
  (id: string, what: string) =>
    `Workflow '${id}' ended without reading ${what}. To deliver it to a running workflow, set 'workflow' with 'muster dlq edit', and replay it.`,
);
