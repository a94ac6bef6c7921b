// Operations on tasks: submit, list, show, explain, cancel, reprioritize and approve them.

import { z } from 'zod';
import type { Client } from '../../app/client/client.js';
import { clip } from '../../base/clip.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { json } from '../../base/json/value.js';
import { name, runId, taskId } from '../../base/names.js';
import { fromCursor, pageQuery, tenantFilter, toCursor } from '../../base/paging.js';
import { PRIORITIES, priorityInput, toPriority } from '../../base/priority.js';
import { redactText } from '../../base/telemetry/redact.js';
import { withAlternatives } from '../../base/validation/alternatives.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { HTTP_ALTERNATIVES } from '../../base/wire/task-alternatives.js';
import { logsOfFailure } from '../../core/data/output/logs/read.js';
import { VALUE_ERRORS } from '../../core/data/values/errors.js';
import { ownCost } from '../../core/policies/costs/read.js';
import { requireOwnWork } from '../../core/policies/untrusted/operator-actions.js';
import { ownersOfParent } from '../../core/queue/submit/parent.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { findOrSurvivor } from '../../core/queue/task/merged.js';
import type { TaskStore } from '../../core/stores.js';
import { whichAreAbout } from '../../core/tasks/about.js';
import { submitTask } from '../../core/tasks/client.js';
import { parentTask, risk, singleTaskSpec, type TaskState, task, taskState } from '../../core/tasks/contract.js';
import type { PageFilter } from '../../core/tasks/queries/store.js';
import { taskNotFound } from '../../core/tasks/refusals.js';
import { MAX_QUESTION } from '../../core/tasks/rules/approvals.js';
import { sourceIdOfKey } from '../../core/tasks/source-id.js';
import { readFixedOutcome } from '../../core/tasks/views/fixed-outcome.js';
import { withRoot } from '../../core/tasks/views/list.js';
import { withMaxAttempts } from '../../core/tasks/views/max-attempts.js';
import { readyForWork } from '../../core/tasks/views/ready.js';
import { earlierDecision } from '../../modules/views/approvals/contract.js';
import { readEarlierDecision } from '../../modules/views/approvals/earlier.js';
import { listApprovals } from '../../modules/views/tasks/approvals.js';
import { shownTask, waitingApproval, why } from '../../modules/views/tasks/contract.js';
import { tasksWithPaths } from '../../modules/views/tree/paths.js';
import { explain } from '../../modules/views/why/read.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';
import { listOf, OF_DESCENDANTS, OF_TASK, workOf } from './scoping.js';
import { aboutFilters, label, listQuery, taskFilters } from './task-filters.js';

const storedTask = gives('Task', task);
export const taskPage = page('TaskPage', storedTask);
export const submission = takes(
  'TaskSubmission',
  withAlternatives(singleTaskSpec, HTTP_ALTERNATIVES).extend({
    id: runId.optional().meta({
      description: 'The id of the task. Repeating the request returns the same task. Default: a generated id.',
    }),
    parent: parentTask,
    after: z.array(taskId).max(1000).optional().meta({
      description: 'Ids of tasks that must finish first. They must belong to one run, which the new task joins.',
    }),
  }),
);
const submitted = gives(
  'SubmittedTask',
  z.strictObject({
    id: taskId,
    deduplicated: z
      .boolean()
      .meta({ description: 'True if nothing was stored because the task with this `id` holds the same unique key.' }),
  }),
);
export const cancelled = gives(
  'CancelledTask',
  z.strictObject({
    id: taskId,
    cancelled: z.boolean().meta({ description: 'False if the task itself had already finished; see `state`.' }),
    state: taskState,
    descendants: z.int().meta({ description: 'The number of descendants that this call cancelled.' }),
  }),
);
const earlier = earlierDecision
  .optional()
  .meta({ description: 'If this request had no effect: the decision that the approval already has, if any.' });
const approved = gives(
  'ApprovedTask',
  z.strictObject({
    id: taskId,
    approved: z.boolean().meta({ description: 'False if the task was not waiting for approval.' }),
    earlier,
    status: taskState,
  }),
);
const refused = gives(
  'RefusedTask',
  z.strictObject({
    id: taskId,
    refused: z.boolean().meta({ description: 'False if the task was not waiting for approval.' }),
    earlier,
    status: taskState,
  }),
);
const approvalKey = z
  .string()
  .min(1)
  .max(100)
  .optional()
  .meta({ description: 'Selects the approval that the handler requested under this key.' });
const shownQuestion = z.string().max(MAX_QUESTION).optional().meta({
  description: 'The question that the approver saw. If the question has changed since, the request has no effect.',
});
/** For the question of a decision that had no effect. */
const MAX_IN_JOURNAL = 1000;
const remark = z.string().min(1).max(1000);
const readyTasks = gives(
  'ReadyTasks',
  z.strictObject({
    items: z.array(
      z.strictObject({
        id: taskId,
        capability: name,
        priority: z.enum(PRIORITIES),
        dispatched: z.boolean().meta({ description: 'False if its message has not reached RabbitMQ yet.' }),
      }),
    ),
  }),
);
const params = z.strictObject({ task_id: taskId });
// Cursors are validated strictly: a malformed one would cause a Redis error that looks like an outage.
/** The position of a run in the list of runs. */
export const placeOfRun = z.strictObject({ at: z.string().regex(/^\d{1,15}(\.\d{1,20})?$/), run: runId });
const placeOf = (at: RegExp) => z.strictObject({ at: z.string().regex(at), run: runId, offset: z.int().min(0) });
const place = placeOf(/^\d{1,15}(\.\d{1,20})?$/);
export const placeOfTask = place.extend({ run: taskId });
export const placeInRun = placeOf(/^$/);

/** An entry of the list of approvals. */
const approvalEntry = z.string().regex(/^\d{13} [\w.-]{1,128}$/);

const changed = (action: string, id: string): Change => ({
  action,
  object: id,
  async state({ tasks }) {
    const found = await tasks.find(id);
    return found && { status: found.status };
  },
});

/** `outcome`: the field of the response that tells whether the decision has had an effect. */
const decided = (
  action: string,
  outcome: 'approved' | 'refused' | 'changed',
  { task_id: id, key, question }: { task_id: string; key?: string | undefined; question?: string | undefined },
  reason: string | undefined,
): Change => ({
  ...changed(action, id),
  ...(reason !== undefined && { reason }),
  ...((key ?? question) !== undefined && {
    details: { key, question: question && clip(redactText(question), MAX_IN_JOURNAL) },
  }),
  hadEffect: (done) => Object(done)[outcome],
  isDecision: true,
});

const sendTask = operation({
  id: 'submitTask',
  path: 'POST /api/v1/tasks',
  command: 'submit',
  role: 'agent',
  scope: {
    work: ({ parent, after = [] }) => [
      workOf(parent),
      ...[...new Set(after)].map((id, i) => workOf(id, i === 0 ? 'run' : 'self')),
    ],
  },
  summary: 'Submit a task',
  description:
    'The task is stored before the 201 response. A priority is P0 (most urgent) to P3, critical to low, or 10 to 1.',
  input: submission,
  carriesValues: true,
  output: submitted,
  answer: 'The task was stored.',
  creates: { location: '/api/v1/tasks/{id}', locationMeans: 'The path of the task.' },
  idempotency:
    'Repeating a request with the same key and body returns the same task. Reusing the key with a different body is rejected. Each tenant has one set of keys.',
  errors: [
    'IDEMPOTENCY_CONFLICT',
    'SUBMISSION_IN_PROGRESS',
    'TASK_NOT_FOUND',
    'DUPLICATE_TASK',
    'UNKNOWN_DEPENDENCY',
    'ORDER_KEY_FULL',
    'BACKLOG_FULL',
    'THROTTLED',
    'BROKER_UNAVAILABLE',
  ],
  capabilities: ({ capability }) => [capability],
  owners: ownersOfParent,
  async run({ client, origin, idempotencyKey }, { id: chosen, after, parent, ...spec }) {
    if (chosen !== undefined && (after?.[0] ?? parent ?? spec.budget ?? idempotencyKey) !== undefined)
      throw InvalidInput('The task', "'id' cannot be combined with 'after', 'parent', 'budget' or an idempotency key");
    if (after !== undefined && after.length > 0) refuseTogether(spec, idempotencyKey);
    else if (spec.key !== undefined)
      throw InvalidInput('The task', "'key' names a task within a run; also set 'after', or omit 'key'");
    if (after !== undefined) await client.instance.pendingTasks.awaitAll(after);
    const { id, deduplicated } = await submitTask(client.instance, spec, origin, {
      idempotencyKey,
      sourceId: sourceIdOfKey(idempotencyKey, { ...client.callerContext.carried, parent: parent ?? origin?.parent }),
      after,
      parent,
      id: chosen,
      ...client.callerContext.carried,
    });
    if (!deduplicated) client.callerContext.recordStarted([id]);
    return { id, deduplicated };
  },
});

const listTasks = storeQuery({
  id: 'listTasks',
  path: 'GET /api/v1/tasks',
  command: 'task list',
  role: 'viewer',
  scope: { ...listOf('id'), work: ({ run, root, parent }) => [workOf(run), workOf(root), workOf(parent)] },
  summary: 'List tasks, newest runs first',
  description:
    'Paging neither skips nor repeats tasks while they are added or changed. A page of large tasks may have fewer than `limit` items; continue while `next` is set.',
  input: z.strictObject({
    ...listQuery,
    ...taskFilters,
  }),
  output: taskPage,
  answer: 'A page of tasks.',
  run: async (
    { tasks },
    { id: ids, label, assigned_to: assignedTo, pinned_to: pinnedTo, source_id: sourceId, ...query },
  ) =>
    pageOfTasks(
      tasks,
      await withRoot(tasks, { ...query, ids, assignedTo, pinnedTo, sourceId, labels: readLabels(label) }),
    ),
});

export const getReadyTasks = storeQuery({
  id: 'getReadyTasks',
  path: 'GET /api/v1/ready-tasks',
  command: 'task ready',
  role: 'viewer',
  summary: 'List ready tasks, most urgent first',
  description:
    'These tasks are waiting only for a free agent. Within a priority, the longest waiting task comes first.',
  input: z.strictObject({ limit: pageQuery.limit, label }),
  output: readyTasks,
  answer: 'Ready tasks.',
  run: async (stores, { limit, label }) => ({ items: await readyForWork({ ports: stores }, limit, readLabels(label)) }),
});

export const showTask = storeQuery({
  id: 'showTask',
  path: 'GET /api/v1/tasks/{task_id}',
  command: 'task show',
  role: 'viewer',
  scope: OF_TASK,
  summary: 'Get a task and its earlier attempts',
  params,
  // Not strict: existing clients may send other parameters, such as a timestamp that bypasses caches.
  input: z.object({
    max_bytes: z.coerce.number().int().min(0).optional().meta({
      description:
        'Do not load a larger input or result from the blob store. `parameters_blob` or `result_blob` has its size.',
    }),
  }),
  output: shownTask,
  answer: 'The task.',
  errors: ['TASK_NOT_FOUND', ...VALUE_ERRORS],
  async run({ tasks, agents, letters, risks, costs, values }, { task_id: id, max_bytes }) {
    const [found, attempts, given] = await Promise.all([tasks.find(id), tasks.history(id), risks.given(id)]);
    if (found === undefined) throw await taskNotFound({ letters, tasks }, id);
    const cost = await ownCost({ costs }, found);
    const loaded = await values.load(await withMaxAttempts({ tasks, agents }, found), max_bytes);
    const [named = found] = await tasksWithPaths(tasks, [loaded]);
    const fixed = await readFixedOutcome(tasks, found);
    return {
      ...named,
      ...cost,
      attempts: [...attempts],
      ...(fixed && { fixed_outcome: fixed }),
      ...(given && { approved_by_rules: [...given] }),
    };
  },
});

export const whyTask = storeQuery({
  id: 'whyTask',
  path: 'GET /api/v1/tasks/{task_id}/why',
  command: 'task why',
  role: 'viewer',
  scope: OF_TASK,
  summary: 'Explain why a task or run is waiting, failed or still running',
  params,
  output: why,
  answer: 'The reason.',
  errors: ['TASK_NOT_FOUND'],
  async run(stores, { task_id: id }) {
    const answer = await explain(stores, id);
    if (answer.reason === 'unknown_id') throw await taskNotFound(stores, id);
    return { ...answer, ...(await logsOfFailure(stores, answer.id)) };
  },
});

export const cancelTask = operation({
  id: 'cancelTask',
  path: 'POST /api/v1/tasks/{task_id}/cancel',
  command: 'task cancel',
  role: 'operator',
  scope: OF_DESCENDANTS,
  summary: 'Cancel a task and its descendants',
  description:
    'The task may have finished. Queued descendants never start, running ones are aborted, and new ones are refused. Detached tasks and compensation continue. Dependents follow their failure rules. The id of a run cancels all its tasks, which count as descendants.',
  params,
  output: cancelled,
  answer: 'Whether the task was cancelled, its state, and the number of cancelled descendants.',
  errors: ['TASK_NOT_FOUND'],
  changes: ({ task_id: id }) => changed('task.cancel', id),
  async run({ client }, { task_id: id }) {
    if (!(await isRun(client, id))) return { id, ...(await client.cancel(id)) };
    const { ports, taskCommands } = client.instance;
    await requireOwnWork(ports.tasks, client.callerContext, { run: id });
    const { cancelled: tasks, descendants } = await taskCommands.trees.cancelRun(id, client.identity);
    const state = (await ports.tasks.findRun(id))?.status === 'completed' ? 'completed' : 'cancelled';
    return { id, cancelled: tasks > 0, state, descendants: tasks + descendants };
  },
});

export const cancelTree: typeof cancelTask = {
  ...cancelTask,
  id: 'cancelTree',
  path: 'POST /api/v1/tasks/{task_id}/tree/cancel',
  description: 'The same as `POST /api/v1/tasks/{task_id}/cancel`.',
};

export const setTaskPriority = operation({
  id: 'setTaskPriority',
  path: 'POST /api/v1/tasks/{task_id}/priority',
  command: 'task priority',
  role: 'operator',
  scope: OF_TASK,
  summary: 'Change the priority of a waiting task, or of a run',
  description:
    'The task has not started, or is between attempts. Its later attempts and new descendants have the new priority. The id of a run changes all such tasks of the run, and those that are added later.',
  params,
  input: z.strictObject({ priority: priorityInput }),
  output: gives(
    'ChangedPriority',
    z.strictObject({ id: taskId, priority: z.enum(PRIORITIES), previous: z.enum(PRIORITIES) }),
  ),
  answer: 'The new and the previous priority.',
  errors: ['TASK_NOT_FOUND', 'PRIORITY_FIXED'],
  changes: ({ task_id: id }) => ({
    action: 'task.priority',
    object: id,
    async state({ tasks }) {
      const found = (await tasks.find(id)) ?? (await tasks.findRun(id));
      return found && { priority: found.priority };
    },
  }),
  async run({ client }, { task_id: id, priority }) {
    return { id, priority: toPriority(priority), previous: await client.setPriority(id, priority) };
  },
});

export const isRun = async (client: Client, id: string): Promise<boolean> =>
  !id.includes('.') &&
  // In this order, since the relay may store a standalone task between the two reads.
  (await client.instance.ports.tasks.findRun(id)) !== undefined &&
  (await client.instance.ports.tasks.find(id)) === undefined;

export const approveTask = operation({
  id: 'approveTask',
  path: 'POST /api/v1/tasks/{task_id}/approve',
  command: 'task approve',
  role: 'operator',
  scope: OF_TASK,
  summary: 'Approve a task that is waiting for approval',
  params,
  input: z.strictObject({
    key: approvalKey,
    note: remark.optional().meta({
      description: 'A comment for the journal and the event. A graph that asked a question receives it as the answer.',
    }),
    data: json.optional().meta({ description: 'Data for a handler that waits with `decision()` and a schema.' }),
    question: shownQuestion,
    risk: risk.optional().meta({ description: 'Likewise, the risk that the approver saw.' }),
  }),
  output: approved,
  answer: 'Whether the task was approved, and its state.',
  errors: ['TASK_NOT_FOUND', 'APPROVAL_AMBIGUOUS'],
  changes: (given) => decided('task.approve', 'approved', given, given.note),
  async run({ client, actor: by, label: byLabel }, { task_id: id, ...how }) {
    const approved = await client.approve(id, { ...how, by, byLabel });
    return {
      id,
      approved,
      status: await statusOf(client, id),
      ...(!approved && (await earlierOf(client, id, how.key, by))),
    };
  },
});

export const refuseTask = operation({
  id: 'refuseTask',
  path: 'POST /api/v1/tasks/{task_id}/refuse',
  command: 'task refuse',
  role: 'operator',
  scope: OF_TASK,
  summary: 'Refuse the approval that a task is waiting for',
  description:
    'A task that needs the approval before it runs is cancelled with the reason `refused`. If a handler waits for it, `context.approval()` resolves to false.',
  params,
  input: z.strictObject({
    reason: remark.meta({ description: 'The reason, recorded in the task, the journal and the event.' }),
    key: approvalKey,
    question: shownQuestion,
  }),
  output: refused,
  answer: 'Whether the approval was refused, and the state of the task.',
  errors: ['TASK_NOT_FOUND', 'APPROVAL_AMBIGUOUS'],
  changes: (given) => decided('task.refuse', 'refused', given, given.reason),
  async run({ client, actor: by, label: byLabel }, { task_id: id, ...how }) {
    const refused = await client.refuse(id, { ...how, by, byLabel });
    return {
      id,
      refused,
      status: await statusOf(client, id),
      ...(!refused && (await earlierOf(client, id, how.key, by))),
    };
  },
});

async function earlierOf({ instance: { ports } }: Client, id: string, key: string | undefined, caller: string) {
  const found = await readEarlierDecision(ports, { id, key, caller }, ports.clock.now());
  return found && { earlier: found };
}

const resolved = gives(
  'ResolvedTask',
  z.strictObject({
    id: taskId,
    changed: z.boolean().meta({ description: 'False if an earlier request has done the same.' }),
    status: taskState.meta({ description: '`blocked` if the task ends only once its dependencies have completed.' }),
  }),
);
const resolving = {
  role: 'operator',
  scope: OF_DESCENDANTS,
  params,
  output: resolved,
  answer: 'The state of the task.',
  errors: ['TASK_NOT_FOUND', 'OUTCOME_FIXED'],
} as const;
const resolveReason = remark.meta({ description: 'The reason, recorded in the journal.' });

export const skipTask = operation({
  ...resolving,
  id: 'skipTask',
  path: 'POST /api/v1/tasks/{task_id}/skip',
  command: 'task skip',
  summary: 'Skip an unfinished or dead task, and let its dependents run',
  description:
    'The task is cancelled with the reason `skipped_by_request`, which does not fail its run. A running handler is aborted, its descendants are cancelled, and its dead letter is removed.',
  input: z.strictObject({ reason: resolveReason }),
  changes: (given) => decided('task.skip', 'changed', given, given.reason),
  async run({ client, actor: by, label: byLabel }, { task_id: id, reason }) {
    await refuseRun(client, id);
    return { id, changed: await client.skip(id, { reason, by, byLabel }), status: await statusOf(client, id) };
  },
});

export const supplyResult = operation({
  ...resolving,
  id: 'supplyResult',
  path: 'POST /api/v1/tasks/{task_id}/complete',
  command: 'task complete',
  summary: 'Complete an unfinished or dead task with a result, and let its dependents run',
  description: 'Acts like a skip, but the task completes, with the reason `completed_by_request`.',
  input: z.strictObject({
    result: json.meta({ description: 'It must match the output schema that the agents of the capability declare.' }),
    reason: resolveReason,
  }),
  carriesValues: true,
  changes: (given) => decided('task.complete', 'changed', given, given.reason),
  async run({ client, actor: by, label: byLabel }, { task_id: id, result, reason }) {
    await refuseRun(client, id);
    const changed = await client.complete(id, result, { reason, by, byLabel });
    return { id, changed, status: await statusOf(client, id) };
  },
});

async function refuseRun(client: Client, id: string): Promise<void> {
  if (await isRun(client, id)) throw InvalidInput('The id', `'${id}' is a run of several tasks; name one of its tasks`);
}

async function statusOf(client: Client, id: string): Promise<TaskState> {
  const task = await findOrSurvivor(client.instance.ports.tasks, id);
  if (task === undefined) throw TaskNotFound(id);
  return task.status;
}

export const listWaitingApprovals = storeQuery({
  id: 'listApprovals',
  path: 'GET /api/v1/approvals',
  command: 'approvals',
  role: 'viewer',
  scope: listOf('task'),
  summary: 'List tasks awaiting approval, longest waiting first',
  description: 'A task that also waits for other tasks is listed once they have finished.',
  input: z.strictObject({ tenant: tenantFilter, ...aboutFilters, ...pageQuery }),
  output: page('ApprovalPage', waitingApproval),
  answer: 'A page of tasks. With a filter, a page with `next` may be short or empty.',
  async run({ tasks }, { tenant, label, source_id: sourceId, limit, cursor }) {
    const { items, next } = await listApprovals(tasks, limit, fromCursor('approvals', approvalEntry, cursor), tenant);
    const wanted = await whichAreAbout(tasks, items, { tenant, labels: readLabels(label), sourceId });
    return { items: wanted, ...(next && { next: toCursor('approvals', next) }) };
  },
});

export const operations = [
  sendTask,
  listTasks,
  getReadyTasks,
  showTask,
  whyTask,
  cancelTask,
  cancelTree,
  setTaskPriority,
  listWaitingApprovals,
  approveTask,
  refuseTask,
  skipTask,
  supplyResult,
];

export async function pageOfTasks(
  tasks: TaskStore,
  query: Omit<PageFilter, 'states' | 'since' | 'until'> & {
    readonly state?: readonly string[] | undefined;
    readonly since?: string | undefined;
    readonly until?: string | undefined;
    readonly cursor?: string | undefined;
  },
) {
  const { state: states, since, until, cursor, ...filter } = query;
  const from = fromCursor('tasks', filter.run === undefined ? place : placeInRun, cursor);
  const [first, last] = [since, until].map((time) => (time === undefined ? undefined : Date.parse(time)));
  const { tasks: items, next } = await tasks.page({ ...filter, states, since: first, until: last }, from);
  return { items: await tasksWithPaths(tasks, items, filter.tenant), ...(next && { next: toCursor('tasks', next) }) };
}

/** Rejects the options that are not allowed for a task added to a run. */
function refuseTogether(spec: { readonly unique?: unknown }, idempotencyKey: string | undefined): void {
  const instead = "give the task a 'key' instead: a run refuses a second task with the same key";
  if (spec.unique !== undefined) throw InvalidInput('The task', `'unique' cannot be used with 'after'; ${instead}`);
  if (idempotencyKey !== undefined)
    throw InvalidInput('The task', `an idempotency key cannot be used with 'after'; ${instead}`);
}
