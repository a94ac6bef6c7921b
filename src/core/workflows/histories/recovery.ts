// Recreates the task of a workflow from its submission in PostgreSQL, after Redis has lost it. Several processes may do
// this concurrently: each step is atomic and idempotent, and a manager finishes an interrupted recovery.

import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { isoTime } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { openBudget } from '../../policies/budgets/open.js';
import { restoreBudget } from '../../policies/budgets/restore.js';
import { POLICIES } from '../../policies/index.js';
import { NO_LIMITS, prepareForeign, prepareTask } from '../../queue/submit/prepare.js';
import type { NewTask, SubmitContext } from '../../queue/submit/store.js';
import type { SubmittedWith } from '../../queue/task/backup.js';
import { inherit, originBelow } from '../../queue/task/lineage.js';
import { FROM_MESSAGE, isFromMessage } from '../../queue/task/rules/from-message.js';
import type { ReadyTask } from '../../queue/task/store-types.js';
import { isFinal, type Task, type TaskMessage } from '../../tasks/contract.js';
import { conclude, conclusionOf, readStepTasks, recoveryStoreOf } from './conclusions.js';
import { WorkflowNotRecovered } from './errors.js';
import { adopt } from './ownership.js';
import { readProgress } from './read-progress.js';
import { isCancelledByCaller, isOver } from './rules.js';
import type { StoredWorkflow } from './store.js';

export interface Submission extends SubmittedWith, Pick<NewTask, 'body' | 'dependencies' | 'reply'> {
  /** The requests for replies that it is owed besides `reply`, such as those of repeated messages. */
  readonly otherReplies?: readonly string[];
  /** Its position in its order key, which orders the submissions of one millisecond. */
  readonly position?: number | undefined;
  /** Set if a replay has changed the input: whether that needs a new approval, although the workflow has started. */
  readonly editNeedsApproval?: boolean;
}

/** The task of a workflow that has ended is scheduled for this time, so that it cannot start before it is concluded. */
const NEVER = Date.UTC(9999, 0);

export async function submissionOf({ ports }: CoreInstance, id: string): Promise<Submission | undefined> {
  const text = await ports.workflows.submissions?.find(id);
  return text === undefined ? undefined : (JSON.parse(text) as Submission);
}

/** Whether a history needs a task: it has not ended, or it has steps to undo. */
export const isUnfinished = ({ hasTask, status, undo }: StoredWorkflow): boolean =>
  hasTask && (!isOver(status) || (status === 'failed' && undo !== undefined));

/**
 * Whether the missing task of a history can be recreated. After the retention period, the id is free for a new task.
 */
export async function isRecoverable({ backup, ports }: CoreInstance, history: StoredWorkflow): Promise<boolean> {
  const { isSaved, isHidden, ended, type } = history;
  if (backup === undefined || isSaved !== true) return false;
  if (ended !== undefined && ended.at + (await ports.retention.policy()).tasksMs <= ports.clock.now()) return false;
  // It was saved while no agent offered its capability, and may have turned out to be a plain task.
  return isHidden !== true || (ended?.as !== 'completed' && (await backup.types.isWorkflow(type)) !== false);
}

/**
 * Resolves to whether the task is stored now. `mayReplay`: a workflow that completed without storing its result runs
 * again from its history, which repeats no step.
 */
export async function recover(
  instance: CoreInstance,
  id: string,
  { onlyUnfinished = false, mayReplay = true } = {},
): Promise<boolean> {
  const { ports, emitter, taskCommands } = instance;
  if ((await ports.tasks.missing([id])).length === 0) return true;
  const history = await ports.workflows.find(id);
  if (history === undefined || (onlyUnfinished && !isUnfinished(history))) return false;
  const submission = (await isRecoverable(instance, history)) ? await submissionOf(instance, id) : undefined;
  if (submission === undefined) return false;
  const isConcluded = (await conclusionOf(instance, history)) !== undefined;
  if (!isConcluded && history.ended !== undefined && !mayReplay) return false;

  if (history.isHidden !== true) instance.backup?.types.markWorkflow(history.type);
  const { run, key } = splitTaskId(id);
  const { budget, dependencies } = submission;
  // Otherwise its id would be taken by the run.
  if (key !== '' && submission.labels !== undefined) await recover(instance, run);
  const isWaiting = history.isHidden === true && history.ended === undefined;
  const found = isWaiting
    ? await Promise.all(dependencies.map((on) => recover(instance, joinTaskId(run, on.key))))
    : [];
  await recoverBudget(instance, submission.root || run);
  if (budget !== undefined && (await ports.tasks.findRun(run)) === undefined)
    await openBudget(ports.budgets, run, submission);
  const task = {
    ...taskOf(history, submission, ports.clock.now()),
    ...(isConcluded && { notBefore: NEVER }),
    reply: submission.reply,
  };
  let isHeld = found.includes(false);
  let stored = isHeld ? 'unknown_dependency' : await store(instance, task, submission);
  if (stored === 'unknown_dependency') {
    // Whether the lost dependencies had completed is unknown, so an operator has to decide.
    isHeld = true;
    stored = await store(instance, { ...task, dependencies: [], requiresApproval: true, risk: 1 }, submission);
  }
  const current = await ports.tasks.find(id);
  if (current === undefined) throw WorkflowNotRecovered(id, typeof stored === 'string' ? stored : 'lost again');
  await completeRecovery(instance, history, current);
  for (const request of submission.otherReplies ?? []) await ports.tasks.oweReply(id, request);
  if (typeof stored === 'string') return true;
  taskCommands.release(stored);
  const as = history.ended?.as ?? (isHeld ? 'held' : 'running');
  emitter.emit('workflow.recovered', { workflow: id, workflow_type: history.type, as });
  return true;
}

/** Call before a task is stored from its message. If its workflow has recorded its end, it is stored with that end. */
export async function recoverStep(instance: CoreInstance, task: NewTask, context: SubmitContext): Promise<void> {
  const { tasks, workflows } = instance.ports;
  const history = await workflows.find(task.lineage!.parent!);
  if (history?.ended?.withTree) await recover(instance, history.id);
  const conclusion = history && (await readStepTasks(instance, history)).tasks.get(task.id);
  if (conclusion?.status !== 'completed') return;
  await tasks.submit({ ...withoutConditions(task), notBefore: NEVER }, context, FROM_MESSAGE);
  await recoveryStoreOf(instance, task.id).conclude(task.id, conclusion);
}

/** Call before the tasks of the root can run again. */
export async function recoverBudget({ ports }: CoreInstance, root: string): Promise<void> {
  const history = await ports.workflows.find(root);
  await restoreBudget(ports, root, history?.firstOwner ?? history?.owner);
}

/**
 * Finishes a recovery: the recreated task adopts its history, gets its compensation task, and ends if its history has
 * ended.
 */
export async function completeRecovery(instance: CoreInstance, history: StoredWorkflow, task: Task): Promise<void> {
  const { ports } = instance;
  const { id, ended, undo } = history;
  if (!(await adopt(instance, history, task))) return;
  if (undo !== undefined && ended?.as !== 'completed' && (await ports.tasks.missing([undo])).length > 0)
    await storeUndoTask(instance, task, history);
  if (ended === undefined || isFinal(task.status)) return;
  if (task.due_at !== isoTime(NEVER) && !isCancelledByCaller(history)) {
    // The task or one of its dependencies was replayed. If an attempt has begun since the history was read, the token
    // is stale.
    if (task.status !== 'running' && ended.as !== 'completed')
      await ports.workflows.write(id, { token: history.token, set: { status: 'running', ended: null } });
    return;
  }
  const conclusion = await conclusionOf(instance, history);
  if (conclusion !== undefined) await conclude(instance, history, conclusion);
}

/** For a task that has ended. It keeps its tenant and its place in its tree, by which it is found and authorized. */
function withoutConditions(task: NewTask): NewTask {
  const { id, capability, priority, body, maxAttempts, defaults, tenant, lineage, requires, release } = task;
  return {
    id,
    capability,
    priority,
    body,
    maxAttempts,
    defaults,
    tenant,
    lineage,
    ...(requires && { requires }),
    ...(release && { release }),
    dependencies: [],
    requiresApproval: false,
  };
}

/** Rebuilds the task, without the start conditions that it has already met. */
function taskOf(history: StoredWorkflow, submission: Submission, now: number): NewTask {
  const { id, isHidden, isApproved, ended, owner = now, firstOwner = owner } = history;
  const { body, traceparent, dependencies } = submission;
  const { notBefore, risk, requiresApproval, unique, ...task } = {
    ...prepareForeign(id, JSON.parse(body) as TaskMessage, traceparent, NO_LIMITS, POLICIES),
    body,
    ...(isHidden !== true && { defaults: history.defaults ?? '0.2' }),
    ...(history.release !== undefined && { release: history.release }),
  };
  if (ended !== undefined) return withoutConditions({ ...task, requiresApproval });
  const hasStarted = isHidden !== true;
  const until = typeof unique?.until === 'number' ? firstOwner + unique.until - now : unique?.until;
  const holdsKey = typeof until === 'number' ? until > 0 : until === 'finished' || (until === 'started' && !hasStarted);
  const needsApproval =
    requiresApproval && (!hasStarted || submission.editNeedsApproval === true) && isApproved !== true;
  return {
    ...task,
    requiresApproval: needsApproval,
    ...(needsApproval && risk !== undefined && { risk }),
    ...(!hasStarted && { dependencies, notBefore }),
    ...(holdsKey && { unique: { digest: unique!.digest, until: until! } }),
  };
}

/** Resolves to the tasks that are ready, or to the outcome if this call has stored nothing. */
async function store(
  instance: CoreInstance,
  task: NewTask,
  how: SubmittedWith,
): Promise<readonly ReadyTask[] | string> {
  const { tasks } = instance.ports;
  const { traceparent, root, hops, digest, labels } = how;
  const context: SubmitContext = { owner: '', traceparent, root, hops, isRestored: isFromMessage(digest) };
  if (labels === undefined) {
    const answer = await tasks.submit(task, context, digest);
    // Another task has taken the key since the loss. Both were acknowledged, so both run.
    if (answer.outcome === 'deduplicated') return store(instance, { ...task, unique: undefined }, how);
    return answer.outcome === 'accepted' ? (answer.ready === undefined ? [] : [answer.ready]) : answer.outcome;
  }
  const run = { run: splitTaskId(task.id).run, tasks: [task], labels, digest };
  let answer = await tasks.submitRun({ ...run, append: true }, context);
  if (answer.outcome === 'no_run') answer = await tasks.submitRun({ ...run, append: false }, context);
  // The run was just created for another of its workflows.
  if (answer.outcome === 'duplicate' || answer.outcome === 'conflict')
    answer = await tasks.submitRun({ ...run, append: true }, context);
  return answer.outcome === 'accepted' ? answer.ready : answer.outcome;
}

/** The task that flow/undo-task.ts submitted. */
async function storeUndoTask(instance: CoreInstance, workflow: Task, history: StoredWorkflow): Promise<void> {
  const id = history.undo!;
  const { capability, priority, key, run, root = run, traceparent = '' } = workflow;
  const { hops = 0, labels = {}, body = '{}' } = (await submissionOf(instance, workflow.id)) ?? {};
  const message = JSON.parse(body) as TaskMessage;
  const origin = originBelow(workflow.id, { message, traceparent, root, hops });
  const lineage = { ...inherit(origin, labels), step: 'undo' };
  const spec = {
    capability,
    priority,
    parameters: { $undo: workflow.id },
    limits: message.limits,
    requires: message.requires,
    defaults: workflow.defaults,
    workflow_type: labels.workflow_type,
    ...lineage,
  };
  // A workflow that was replayed during its compensation waits for the rest of it.
  const hasBegun = history.ended === undefined && (await readProgress(instance.ports.workflows, history)).isUndoing;
  const dependencies = hasBegun ? [] : ([{ key, rule: 'continue' }] as const);
  // It would not inherit a release that Redis has lost.
  const pin = workflow.pinned === true && { release: workflow.release };
  const task = { ...prepareTask(id, spec, traceparent, NO_LIMITS, POLICIES), dependencies, ...pin };
  const stored = await store(instance, task, { traceparent, root, hops: hops + 1, digest: '', labels });
  if (typeof stored !== 'string') instance.taskCommands.release(stored);
  else if (stored !== 'task_exists') throw WorkflowNotRecovered(id, stored);
}
