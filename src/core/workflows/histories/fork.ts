// Starts a new workflow from a step of another one, which it only reads.
//
// Invariant: the whole history of the fork is stored in one write, before its task exists. After a crash between the two,
// a repeated request submits the task, or a manager deletes the history. The id derives from the idempotency key, so
// concurrent requests write one history and submit one task.

import { Forbidden } from '../../../base/errors/http-errors.js';
import { digestOf } from '../../../base/json/digest.js';
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { forbiddenCapability } from '../../access/rules.js';
import type { CoreInstance } from '../../instance.js';
import type { BudgetTerms } from '../../policies/budgets/contract.js';
import { checkBudgetTerms } from '../../policies/budgets/open.js';
import { marked } from '../../policies/untrusted/marked.js';
import { idOfKey } from '../../queue/submit/prepare.js';
import { IdempotencyConflict } from '../../queue/task/errors.js';
import { placeOf } from '../../queue/task/lineage.js';
import type { Origin } from '../../queue/task/origin.js';
import { levelField } from '../../queue/task/rules/level.js';
import { markOfResult, strictest } from '../../queue/task/untrusted/contract.js';
import { submitTask, TaskHandle } from '../../tasks/client.js';
import type { SingleTaskSpec, Task, TaskMessage } from '../../tasks/contract.js';
import { CannotFork, WorkflowFull, WorkflowNotFound } from './errors.js';
import { ForkHistory } from './fork-history.js';
import { FORK_LABEL } from './fork-label.js';
import { eventKey } from './outside.js';
import { submissionOf } from './recovery.js';
import { findStep } from './restore.js';
import { FIRST_CHECK_MS, MAX_HISTORY, type StoredWorkflow } from './store.js';
import { findWorkflow, statusOf } from './view.js';

export interface ForkRequest extends BudgetTerms {
  /** The original. */
  readonly workflow: string;
  /** As for a restore. */
  readonly step: string | number;
  readonly version?: string | undefined;
  readonly idempotencyKey?: string | undefined;
}

export interface Forker extends Pick<Origin, 'caller' | 'scope'> {
  readonly identity: string;
}

/** What the fork takes from the task of the original. `task` is unset if Redis has lost it. */
interface Original {
  readonly history: StoredWorkflow;
  readonly task: Task | undefined;
  readonly message: TaskMessage;
}

export async function fork(instance: CoreInstance, request: ForkRequest, forker: Forker): Promise<TaskHandle> {
  const { ports, emitter, backup } = instance;
  const { idempotencyKey: key, workflow, step, version } = request;
  checkBudgetTerms(request);
  // Other submissions may use the same key.
  const id = key === undefined ? ports.names.runId() : idOfKey(key, `fork ${forker.caller ?? ''}`);
  const digest = digestOf({ ...request });
  const checkSame = (found: StoredWorkflow | undefined): void => {
    if (found?.fork?.request !== digest) throw IdempotencyConflict(key ?? id, { details: { id } });
  };
  const earlier = key === undefined ? undefined : await ports.workflows.find(id);
  if (earlier !== undefined) {
    checkSame(earlier);
    if (await isSubmitted(instance, earlier)) return new TaskHandle(id);
    // A manager's check would delete it now.
    await ports.workflows.scheduleCheck(id, ports.clock.now() + FIRST_CHECK_MS);
  }

  const original = await readOriginal(instance, workflow, forker);
  const { history, task } = original;
  const point = await findStep(instance, history, step, 'The fork point');
  const { to, progress } = point;
  const named = typeof step === 'string' ? step : undefined;
  const { name = named } = progress.pointAt(to) as { readonly name?: string };
  const isBeingUndone = history.undo !== undefined && statusOf(history, task) === 'failed';
  const copy = new ForkHistory(instance, id, { original: history, point, name, isBeingUndone, by: forker.identity });
  const mark = strictest([task, original.message, progress, history].map((each) => each?.untrusted));
  const untrusted = markOfResult({ id: workflow, untrusted: mark });
  const spec = await specOf(instance, original, request);

  if (earlier === undefined) {
    const { outcome } = await ports.workflows.write(id, {
      creates: { type: history.type, hasTask: true, ifExists: 'refuse', isHidden: true },
      entries: await copy.build(),
      set: {
        fork: { of: workflow, to, name, request: digest },
        state: copy.state,
        ...(version !== undefined && { codeVersion: version }),
        ...marked(untrusted),
      },
    });
    if (outcome === 'full') throw WorkflowFull(workflow, MAX_HISTORY);
    if (outcome === 'exists') checkSame(await ports.workflows.find(id));
  }
  for (const event of copy.events) await ports.workflows.write(id, { once: eventKey(event) });
  backup?.types.markWorkflow(history.type);
  const submitted = await submitTask(instance, spec, undefined, { id, untrusted });
  const about = {
    workflow: id,
    workflow_type: history.type,
    original: workflow,
    step: String(step),
    by: forker.identity,
  };
  emitter.emit('workflow.forked', about);
  return submitted;
}

/** Whether an earlier request has done everything. A task becomes the `owner` of its history when it starts. */
async function isSubmitted({ ports, backup }: CoreInstance, { id, owner, isSaved }: StoredWorkflow): Promise<boolean> {
  if (backup !== undefined) return isSaved === true;
  return owner !== undefined || (await ports.tasks.missing([id])).length === 0;
}

/** Rejects with WORKFLOW_NOT_FOUND, CANNOT_FORK or FORBIDDEN. */
export async function readOriginal(instance: CoreInstance, id: string, { scope }: Forker): Promise<Original> {
  const { tasks, workflows } = instance.ports;
  const history = await findWorkflow(workflows, id);
  if (history === undefined) throw WorkflowNotFound(id);
  if (!history.hasTask)
    throw CannotFork(id, 'your own program drives it, so Muster has no code to run', 'Create another with its state');
  // A scope also covers the descendants of its capabilities, but a fork is a root.
  const forbidden = forbiddenCapability(scope?.capabilities, [history.type]);
  if (forbidden !== undefined) throw Forbidden(`Forking workflow '${id}'`, forbidden);
  const [task, stored, handoffs] = await Promise.all([tasks.find(id), tasks.body(id), tasks.handoffs(id)]);
  const body = stored ?? (await submissionOf(instance, id))?.body;
  if (body === undefined)
    throw CannotFork(id, 'its task has expired, and with it the input', 'Start a new workflow instead');
  const message = await instance.values.load(JSON.parse(body) as TaskMessage);
  if (handoffs.length > 0 || history.laterVersions !== undefined)
    throw CannotFork(id, 'its task has a handoff, which a new task cannot continue', 'Start a new workflow instead');
  instance.modules.checkFork(id, message);
  return { history, task, message };
}

/** The task of the fork. It has none of the fields that tie the original to a time, a tree or other submissions. */
export async function specOf(
  instance: CoreInstance,
  original: Original,
  request: ForkRequest,
): Promise<SingleTaskSpec & Pick<TaskMessage, 'results_of' | 'workflow_type' | 'fork_of' | 'defaults'>> {
  const { history, task, message } = original;
  const { parameters, tenant, limits, locks, retry, constraints, assigned_to, requires, route, workflow_type } =
    message;
  const { budget, on_budget_spent } = request.budget === undefined ? await budgetOf(instance, original) : request;
  return {
    capability: history.type,
    priority: task?.priority ?? message.priority,
    parameters,
    tenant,
    limits,
    locks,
    retry,
    constraints,
    assigned_to,
    requires,
    route,
    workflow_type,
    budget,
    on_budget_spent,
    labels: { ...message.labels, [FORK_LABEL]: history.id },
    results_of: message.results_of ?? (await dependenciesOf(instance, history.id)),
    fork_of: history.id,
    ...levelField(history),
  };
}

/** The limits of the original's tree. */
async function budgetOf(instance: CoreInstance, { history: { id }, task, message }: Original): Promise<BudgetTerms> {
  const root = task?.root ?? placeOf(id, message).root;
  const { limits = {}, onSpent } = (await instance.ports.budgets.find(root)) ?? {};
  if (Object.keys(limits).length > 0) return { budget: limits, on_budget_spent: onSpent === 'ask' ? 'ask' : 'fail' };
  if (message.budgeted !== true) return {};
  const saved = await submissionOf(instance, root);
  if (saved?.budget === undefined) throw CannotFork(id, 'its budget is no longer stored', 'Give the fork a budget');
  return saved;
}

/** The completed tasks of its run that the original depends on. */
async function dependenciesOf({ ports }: CoreInstance, id: string): Promise<TaskMessage['results_of']> {
  const completed = Object.entries(await ports.tasks.dependencies(id)).flatMap(([key, { status }]) =>
    status === 'completed' ? { key, task: joinTaskId(splitTaskId(id).run, key) } : [],
  );
  return completed.length === 0 ? undefined : completed;
}
