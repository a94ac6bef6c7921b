// Operations on workflows: start, list, show, pause, resume, send events and messages, restore and fork.

import { z } from 'zod';
import type { Client } from '../../app/client/client.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { json } from '../../base/json/value.js';
import { identity, MAX_PARTICIPANTS, name, releaseName, runId, taskId } from '../../base/names.js';
import { chronologicalCursor, fromCursor, pageQuery, tenantFilter, toCursor } from '../../base/paging.js';
import { priorityInput } from '../../base/priority.js';
import { inWorkflow } from '../../base/telemetry/tracing.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { tenantWithin } from '../../core/access/rules.js';
import { VALUE_ERRORS } from '../../core/data/values/errors.js';
import { budgetFields } from '../../core/policies/budgets/contract.js';
import { keyOfTenant } from '../../core/queue/submit/confine.js';
import { ownersOfParent } from '../../core/queue/submit/parent.js';
import { rootOptions } from '../../core/tasks/client.js';
import { parentTask, rootFields, tenant } from '../../core/tasks/contract.js';
import {
  conversationKey,
  entryNumber,
  stateData,
  stepName,
  stepOrPosition,
  workflow,
  workflowStep,
} from '../../core/workflows/histories/contract.js';
import { EntryNotFound, WorkflowNotFound } from '../../core/workflows/histories/errors.js';
import { whichInterrupted } from '../../core/workflows/histories/interrupted.js';
import { pageOfTenantWorkflows, pageOfWorkflows, viewIf } from '../../core/workflows/histories/list.js';
import { ownersOfWorkflow as owners } from '../../core/workflows/histories/owners.js';
import { previewRewind } from '../../core/workflows/histories/preview-rewind.js';
import { findWorkflow, readStep, readTimeline, viewWorkflow } from '../../core/workflows/histories/view.js';
import { schemaChecks } from '../../modules/dead-letters/schema.js';
import { operation, storeQuery, unlessAgent } from './operation.js';
import { listOf, OF_PARENT, ofWorkflow } from './scoping.js';
import { cancelled, placeOfTask } from './tasks.js';

const stored = gives('Workflow', workflow);
const storedStep = gives('WorkflowStep', workflowStep);
const started = gives('StartedWorkflow', z.strictObject({ workflow_id: taskId }));
const params = z.strictObject({ workflow_id: taskId });
const ended = ['WORKFLOW_NOT_FOUND', 'WORKFLOW_ENDED'] as const;

/** Without this check, an invalid input would fail only after an agent has taken the task. */
async function checkInput(client: Client, type: string, input: unknown): Promise<void> {
  const problems = schemaChecks(await client.instance.ports.agents.all())(type, input ?? {});
  if (problems.length > 0) throw InvalidInput(`The input of workflow '${type}'`, problems.join('; '));
}

export const startWorkflow = operation({
  id: 'startWorkflow',
  path: 'POST /api/v1/workflows',
  carriesValues: true,
  command: 'workflow start',
  role: 'agent',
  scope: { ...OF_PARENT, calls: ({ type }) => [type] },
  summary: 'Start a workflow',
  description:
    'Equivalent to submitting a task of the capability. `muster agent list` shows which agents offer workflows.',
  input: takes(
    'WorkflowStart',
    z.strictObject({
      type: name.meta({ description: 'The name of the workflow: a capability that an agent offers.' }),
      input: json.optional(),
      parent: parentTask,
      tenant,
      priority: priorityInput.optional(),
      ...rootFields,
    }),
  ),
  output: started,
  answer: 'The id of the workflow.',
  creates: { location: '/api/v1/workflows/{workflow_id}', locationMeans: 'The path of the workflow.' },
  idempotency: 'Repeating a request with the same key returns the same workflow.',
  errors: ['IDEMPOTENCY_CONFLICT', 'PAYLOAD_TOO_LARGE', 'TASK_NOT_FOUND'],
  owners: ownersOfParent,
  capabilities: ({ type }) => [type],
  changes: unlessAgent(({ type }) => ({ action: 'workflow.start', object: type })),
  async run({ client, idempotencyKey, origin }, { type, input, priority, parent, tenant, ...root }) {
    await checkInput(client, type, input);
    const options = {
      ...rootOptions(root),
      parent,
      tenant,
      ...(priority && { priority }),
      ...(idempotencyKey && { idempotencyKey }),
    };
    const from = origin === undefined ? client : client.onBehalfOf(origin);
    const task = await inWorkflow(root.labels?.workflow_type ?? type, () => from.submit(type, input, options));
    return { workflow_id: String(task) };
  },
});

export const listWorkflows = storeQuery({
  id: 'listWorkflows',
  path: 'GET /api/v1/workflows',
  command: 'workflow list',
  role: 'viewer',
  scope: listOf('workflow_id'),
  summary: 'List workflows, newest first',
  input: z.strictObject({
    type: name.optional(),
    status: stored.shape.status.optional().meta({
      description:
        'Only workflows with this status. Among more than 100,000 workflows, a page may be short or empty; continue while `next` is set.',
    }),
    version: name.optional().meta({ description: 'Only workflows with this `code_version`.' }),
    release: releaseName.optional().meta({ description: 'Only workflows with this `release`.' }),
    tenant: tenantFilter.meta({ description: 'Only the workflows of this tenant, in the order of their tasks.' }),
    id: taskId.optional().meta({ description: 'Only the workflow with this id: the page is empty if there is none.' }),
    ...pageQuery,
  }),
  output: page('WorkflowPage', stored),
  answer: 'A page of workflows.',
  async run(stores, { type, tenant, id, limit, cursor, ...filter }) {
    if (tenant !== undefined && id === undefined) {
      const from = fromCursor('workflows', placeOfTask, cursor);
      const { items, next } = await pageOfTenantWorkflows(stores, { tenant, type, limit, ...filter }, from);
      return { items, ...(next && { next: toCursor('workflows', next) }) };
    }
    const after = fromCursor('workflows', chronologicalCursor, cursor);
    if (id !== undefined) {
      const one = await findWorkflow(stores.workflows, id);
      const view =
        one && (type ?? one.type) === one.type ? await viewIf(stores, one, { ...filter, tenant }) : undefined;
      return { items: view === undefined ? [] : [view] };
    }
    const { items, next } = await pageOfWorkflows(
      stores,
      { ...(type && { type }), ...(after && { after }), limit },
      filter,
    );
    return { items, ...(next && { next: toCursor('workflows', next) }) };
  },
});

export const showWorkflow = storeQuery({
  id: 'showWorkflow',
  path: 'GET /api/v1/workflows/{workflow_id}',
  command: 'workflow show',
  role: 'viewer',
  scope: ofWorkflow(),
  summary: 'Show the state of a workflow',
  params,
  output: stored,
  answer: 'The workflow.',
  errors: ['WORKFLOW_NOT_FOUND', ...VALUE_ERRORS],
  async run({ workflows, tasks, values }, { workflow_id: id }) {
    const found = await findWorkflow(workflows, id);
    if (found === undefined) throw WorkflowNotFound(id);
    const task = found.hasTask ? await tasks.find(id) : undefined;
    const { result: output } = await values.load({ result: task?.result, result_blob: task?.result_blob });
    return { ...viewWorkflow(found, task), ...(output !== undefined && { output }) };
  },
});

export const listWorkflowSteps = storeQuery({
  id: 'listWorkflowSteps',
  path: 'GET /api/v1/workflows/{workflow_id}/steps',
  command: 'workflow steps',
  role: 'viewer',
  scope: ofWorkflow(),
  summary: 'Show the timeline of a workflow: each step with its agent and outcome',
  params,
  input: z.strictObject({
    after: z.coerce.number().int().min(0).default(0).meta({ description: 'Only entries after this number.' }),
    interrupted: whichInterrupted.meta({
      description: 'With `all`, also the interrupted calls that have been made again. Default: `last`.',
    }),
    ...pageQuery,
  }),
  output: page('WorkflowStepPage', storedStep),
  answer: 'A page of its timeline, in order.',
  errors: ['WORKFLOW_NOT_FOUND'],
  async run({ workflows, tasks }, { workflow_id: id, after, interrupted, limit, cursor }) {
    const found = await findWorkflow(workflows, id);
    if (found === undefined) throw WorkflowNotFound(id);
    const from = fromCursor('workflow-steps', z.int().min(0), cursor) ?? after;
    const { items, last } = await readTimeline({ workflows, tasks }, found, from, limit, interrupted);
    return { items, ...(last < found.entries && { next: toCursor('workflow-steps', last) }) };
  },
});

const showWorkflowStep = storeQuery({
  id: 'showWorkflowStep',
  path: 'GET /api/v1/workflows/{workflow_id}/steps/{number}',
  command: 'workflow step',
  role: 'viewer',
  scope: ofWorkflow(),
  summary: 'Show one entry of the timeline, with its result from the blob store',
  params: params.extend({ number: entryNumber.meta({ description: 'The number of the entry in the timeline.' }) }),
  output: storedStep,
  answer: 'The entry.',
  errors: ['WORKFLOW_NOT_FOUND', 'STEP_NOT_FOUND', ...VALUE_ERRORS],
  async run(stores, { workflow_id: id, number }) {
    const found = await findWorkflow(stores.workflows, id);
    if (found === undefined) throw WorkflowNotFound(id);
    const step = await readStep(stores, found, number);
    if (step === undefined) throw EntryNotFound(id, number);
    return step;
  },
});

const changed = ['WORKFLOW_NOT_FOUND', 'WORKFLOW_STATE_CHANGED', 'WORKFLOW_FULL'] as const;
const changeOf =
  (action: string) =>
  ({ workflow_id: object, ...details }: { readonly workflow_id: string } & object) => ({
    action: `workflow.${action}`,
    object,
    ...(Object.keys(details).length === 0 ? {} : { details }),
  });

export const cancelWorkflow = operation({
  id: 'cancelWorkflow',
  path: 'POST /api/v1/workflows/{workflow_id}/cancel',
  command: 'workflow cancel',
  role: 'operator',
  scope: ofWorkflow('below'),
  summary: 'Cancel a workflow and the tasks that it submitted, and undo its steps',
  description: 'Equivalent to cancelling its task.',
  params,
  output: cancelled,
  answer: 'Whether the workflow was cancelled, the state of its task, and the number of cancelled descendants.',
  errors: ['WORKFLOW_NOT_FOUND'],
  changes: changeOf('cancel'),
  async run({ client }, { workflow_id: id }) {
    try {
      return { id, ...(await client.cancel(id)) };
    } catch (error) {
      if (errorRecord(error).code !== 'TASK_NOT_FOUND') throw error;
      if ((await client.instance.ports.workflows.find(id))?.hasTask !== false) throw WorkflowNotFound(id);
      throw InvalidInput('The workflow', `'${id}' has no task to cancel; update its status instead`);
    }
  },
});

const pauseWorkflow = operation({
  id: 'pauseWorkflow',
  path: 'POST /api/v1/workflows/{workflow_id}/pause',
  command: 'workflow pause',
  role: 'operator',
  scope: ofWorkflow(),
  summary: 'Pause a workflow before its next step',
  params,
  output: stored,
  answer: 'The workflow.',
  errors: ended,
  changes: changeOf('pause'),
  run: ({ client }, { workflow_id: id }) => client.workflows.pause(id),
});

const resumeWorkflow = operation({
  id: 'resumeWorkflow',
  path: 'POST /api/v1/workflows/{workflow_id}/resume',
  command: 'workflow resume',
  role: 'operator',
  scope: ofWorkflow(),
  summary: 'Resume a paused workflow',
  params,
  output: stored,
  answer: 'The workflow.',
  errors: ended,
  changes: changeOf('resume'),
  run: ({ client }, { workflow_id: id }) => client.workflows.resume(id),
});

export const sendWorkflowEvent = operation({
  id: 'sendWorkflowEvent',
  path: 'POST /api/v1/workflows/{workflow_id}/events',
  carriesValues: true,
  command: 'workflow send',
  role: 'agent',
  scope: ofWorkflow(),
  summary: 'Send an event to a workflow, which receives it now or later',
  params,
  input: takes(
    'WorkflowEvent',
    z.strictObject({
      event: stepName.meta({ description: 'The name of the step that waits for it.' }),
      data: json.optional(),
    }),
  ),
  output: gives(
    'SentEvent',
    z.strictObject({
      sent: z.boolean().meta({ description: 'false: the workflow already has an event with this name.' }),
    }),
  ),
  answer: 'Whether the event was sent.',
  errors: ended,
  owners,
  changes: unlessAgent(({ workflow_id: object, event }) => ({ action: 'workflow.send', object, details: { event } })),
  run: async ({ client }, { workflow_id: id, event, data }) => ({ sent: await client.workflows.send(id, event, data) }),
});

const message = {
  inbox: stepName.meta({ description: 'The name that the workflow passes to `flow.inbox()`.' }),
  data: json.optional(),
};
const REPEATED_MESSAGE = 'A message with a key that the inbox has received before is ignored.';

const postWorkflowMessage = operation({
  id: 'postWorkflowMessage',
  path: 'POST /api/v1/workflows/{workflow_id}/messages',
  carriesValues: true,
  command: 'workflow post',
  role: 'agent',
  scope: ofWorkflow(),
  summary: 'Append a message to an inbox of a workflow',
  params,
  input: takes('WorkflowMessage', z.strictObject(message)),
  output: gives(
    'PostedMessage',
    z.strictObject({ posted: z.boolean().meta({ description: 'false: a message with this key was already posted.' }) }),
  ),
  answer: 'Whether the message was posted.',
  idempotency: REPEATED_MESSAGE,
  errors: ended,
  owners,
  changes: unlessAgent(({ workflow_id: object, inbox }) => ({ action: 'workflow.post', object, details: { inbox } })),
  run: async ({ client, idempotencyKey }, { workflow_id: id, inbox, data }) => ({
    posted: await client.workflows.post(id, inbox, data, { idempotencyKey }),
  }),
});

const postOrStartWorkflow = operation({
  id: 'postOrStartWorkflow',
  path: 'POST /api/v1/conversations',
  carriesValues: true,
  command: 'workflow post-or-start',
  role: 'operator',
  scope: { calls: ({ type }) => [type] },
  summary: 'Post a message to the workflow of a conversation, and start that workflow unless it is running',
  input: takes(
    'ConversationMessage',
    z.strictObject({
      type: name.meta({ description: 'The name of the workflow.' }),
      key: conversationKey.meta({ description: 'Identifies the conversation within this workflow type.' }),
      ...message,
      input: json.optional().meta({ description: 'The input of the workflow, if the call starts it.' }),
      tenant,
      ...rootFields,
    }),
  ),
  output: gives('Conversation', z.strictObject({ workflow_id: taskId })),
  answer: 'The id of the workflow that received the message.',
  idempotency: REPEATED_MESSAGE,
  capabilities: ({ type }) => [type],
  changes: unlessAgent(({ type, key, inbox }) => ({ action: 'workflow.post', object: type, details: { key, inbox } })),
  async run({ client, idempotencyKey, origin }, { type, key, input, inbox, data, tenant: named, ...root }) {
    await checkInput(client, type, input);
    const { workflows } = origin === undefined ? client : client.onBehalfOf(origin);
    const tenant = tenantWithin(origin?.scope, named, "'postOrStartWorkflow'");
    // Receipts are stored under the key, apart from the task.
    const own = origin?.scope?.tenants === undefined ? key : keyOfTenant(tenant!, key);
    const conversation = { workflow: type, key: own, input, tenant, ...rootOptions(root) };
    return { workflow_id: await workflows.postOrStart(conversation, inbox, data, { idempotencyKey }) };
  },
});

export const restoreWorkflow = operation({
  id: 'restoreWorkflow',
  path: 'POST /api/v1/workflows/{workflow_id}/restore',
  command: 'workflow restore',
  role: 'operator',
  scope: ofWorkflow('below'),
  summary: 'Restore a workflow to an earlier step; later steps run again',
  description: 'The effects of later steps are not undone. Failed workflows can be restored too.',
  params,
  input: takes('WorkflowRestore', z.strictObject({ step: stepOrPosition })),
  output: stored,
  answer: 'The workflow.',
  errors: [...ended, 'STEP_NOT_FOUND', 'BROKER_UNAVAILABLE', 'NOT_SUPPORTED'],
  changes: changeOf('restore'),
  run: ({ client }, { workflow_id: id, step }) => client.workflows.restoreCheckpoint(id, step),
});

export const forkWorkflow = operation({
  id: 'forkWorkflow',
  path: 'POST /api/v1/workflows/{workflow_id}/forks',
  command: 'workflow fork',
  role: 'operator',
  scope: ofWorkflow(),
  summary: 'Start a new workflow from a step of another; later steps run again for real',
  description:
    "The original is not changed, and may have ended. Without `budget`, the fork gets the limits of the original's budget.",
  params,
  input: takes(
    'WorkflowFork',
    z.strictObject({
      step: stepOrPosition,
      version: name.optional().meta({ description: 'The version of the code. Default: the current one.' }),
      ...budgetFields,
    }),
  ),
  output: started,
  answer: 'The id of the fork.',
  creates: { location: '/api/v1/workflows/{workflow_id}', locationMeans: 'The path of the fork.' },
  idempotency: 'Repeating a request with the same key returns the same fork.',
  errors: ['WORKFLOW_NOT_FOUND', 'STEP_NOT_FOUND', 'CANNOT_FORK', 'IDEMPOTENCY_CONFLICT', ...VALUE_ERRORS],
  changes: changeOf('fork'),
  async run({ client, idempotencyKey, origin }, { workflow_id: id, step, on_budget_spent: onBudgetSpent, ...rest }) {
    const { workflows } = origin === undefined ? client : client.onBehalfOf(origin);
    return { workflow_id: String(await workflows.fork(id, step, { ...rest, onBudgetSpent, idempotencyKey })) };
  },
});

const agents = z.array(identity).max(MAX_PARTICIPANTS).optional().meta({
  description: 'The participants, who may update the workflow. The creator and the caller always are.',
});

const preview = z.union([
  z.strictObject({ again: z.array(z.string()).meta({ description: 'The steps that would run again.' }) }),
  z.strictObject({ refused: z.string().meta({ description: 'Why it would be refused.' }) }),
]);

export const previewWorkflowRewind = operation({
  id: 'previewWorkflowRewind',
  path: 'GET /api/v1/workflows/{workflow_id}/steps/{number}/rewind',
  role: 'operator',
  scope: ofWorkflow(),
  summary: 'Show what a restore or a fork after a step would do, without changing anything',
  params: params.extend({ number: entryNumber.meta({ description: 'The number of the entry in the timeline.' }) }),
  output: gives('RewindPreview', z.strictObject({ restore: preview, fork: preview })),
  answer: 'The preview.',
  errors: ['WORKFLOW_NOT_FOUND'],
  run: ({ client, actor, origin }, { workflow_id: id, number }) =>
    previewRewind(client.instance, id, number, { identity: actor, scope: origin?.scope }),
});

const createWorkflow = operation({
  id: 'createWorkflow',
  path: 'PUT /api/v1/workflows/{workflow_id}',
  command: 'workflow create',
  role: 'agent',
  summary: 'Create a workflow that your own program drives',
  params: z.strictObject({ workflow_id: runId }),
  input: takes('NewWorkflow', z.strictObject({ type: name, state: stateData.default({}), agents })),
  output: stored,
  answer: 'The workflow.',
  errors: ['WORKFLOW_EXISTS'],
  changes: unlessAgent(({ workflow_id: object, type }) => ({ action: 'workflow.create', object, details: { type } })),
  run: ({ client }, { workflow_id: id, type, state, agents: named = [] }) =>
    client.workflows.createWorkflow(type, { id, state, agents: [...new Set([client.identity, ...named])] }),
});

const updateWorkflow = operation({
  id: 'updateWorkflow',
  path: 'PATCH /api/v1/workflows/{workflow_id}',
  command: 'workflow update',
  role: 'agent',
  scope: ofWorkflow(),
  summary: 'Update the state of a workflow',
  params,
  input: takes(
    'WorkflowUpdate',
    z.strictObject({
      state: stateData.default({}).meta({ description: 'The keys to set. Other keys are unchanged.' }),
      version: z.int().optional().meta({ description: 'Update only if the state still has this version.' }),
      step: stepName.optional().meta({ description: 'The name of the current step.' }),
      agents,
      status: workflow.shape.status
        .optional()
        .meta({ description: 'Only for a workflow that your own program drives.' }),
    }),
  ),
  output: stored,
  answer: 'The workflow.',
  errors: changed,
  owners,
  changes: unlessAgent(({ workflow_id: object }) => ({ action: 'workflow.update', object })),
  async run({ client: { workflows } }, { workflow_id: id, state, agents: named, ...rest }) {
    // A participant must not lock out the creator, who is the first.
    const creator = named && (await workflows.getState(id))?.agents.slice(0, 1);
    return workflows.updateState(id, state, {
      ...rest,
      ...(creator && { agents: [...new Set([...creator, ...named])] }),
    });
  },
});

const checkpointWorkflow = operation({
  id: 'checkpointWorkflow',
  path: 'POST /api/v1/workflows/{workflow_id}/checkpoints',
  command: 'workflow checkpoint',
  role: 'agent',
  scope: ofWorkflow(),
  summary: 'Save the current state under a name, so that it can be restored',
  params,
  input: takes('WorkflowCheckpoint', z.strictObject({ name: stepName })),
  output: stored,
  answer: 'The workflow.',
  errors: changed,
  owners,
  changes: unlessAgent(changeOf('checkpoint')),
  run: ({ client }, { workflow_id: id, name: checkpoint }) => client.workflows.checkpoint(id, checkpoint),
});

export const operations = [
  startWorkflow,
  listWorkflows,
  showWorkflow,
  listWorkflowSteps,
  showWorkflowStep,
  cancelWorkflow,
  pauseWorkflow,
  resumeWorkflow,
  sendWorkflowEvent,
  postWorkflowMessage,
  postOrStartWorkflow,
  restoreWorkflow,
  forkWorkflow,
  previewWorkflowRewind,
  createWorkflow,
  updateWorkflow,
  checkpointWorkflow,
];
