// Operations on runs: submit, list, show and cancel them, list their tasks, and show their waterfall.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { runId, taskId } from '../../base/names.js';
import { flag, fromCursor, many, pageQuery, tenantFilter, toCursor } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { requireOwnWork } from '../../core/policies/untrusted/operator-actions.js';
import { ownersOfParent } from '../../core/queue/submit/parent.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { readLabels } from '../../core/queue/task/labels.js';
import type { TaskStore } from '../../core/stores.js';
import { type Run, run, runSpec, sourceId } from '../../core/tasks/contract.js';
import { taskNotFound } from '../../core/tasks/refusals.js';
import { listedRun, runSummary, waterfall } from '../../modules/views/tasks/contract.js';
import { listRuns, summarize } from '../../modules/views/tasks/runs.js';
import { MAX_ROWS, readWaterfall } from '../../modules/views/tasks/waterfall.js';
import { operation, storeQuery } from './operation.js';
import { listOf, OF_PARENT, ofRun } from './scoping.js';
import { listQuery } from './task-filters.js';
import { pageOfTasks, placeInRun, placeOfRun, taskPage } from './tasks.js';

const submission = takes('RunSubmission', runSpec);
const submitted = gives(
  'SubmittedRun',
  z.strictObject({
    id: runId,
    tasks: z.array(taskId),
    deduplicated: z
      .literal(true)
      .optional()
      .meta({ description: 'Set if nothing was stored, because the run with this `id` holds the same unique key.' }),
  }),
);
const storedRun = gives('Run', run);
const cancelled = gives(
  'CancelledRun',
  z.strictObject({
    run: runId,
    cancelled: z.int().meta({ description: "The number of the run's own tasks that this call cancelled." }),
    descendants: z
      .int()
      .optional()
      .meta({ description: 'The number of descendants outside the run that it cancelled, if there are any.' }),
  }),
);
const params = z.strictObject({ run_id: runId });
const OF_KEY = /^key-[0-9a-f]{40}$/;

const submitRun = operation({
  id: 'submitRun',
  path: 'POST /api/v1/runs',
  carriesValues: true,
  command: 'run',
  role: 'agent',
  scope: OF_PARENT,
  summary: 'Submit tasks atomically as one run',
  input: submission,
  output: submitted,
  answer: 'The run was stored.',
  creates: { location: '/api/v1/runs/{id}', locationMeans: 'The path of the run.' },
  idempotency:
    'Same as `idempotency_key` in the body: repeating a request with the same key and body returns the same run.',
  errors: [
    'CYCLIC_RUN',
    'UNKNOWN_DEPENDENCY',
    'DUPLICATE_TASK',
    'IDEMPOTENCY_CONFLICT',
    'SUBMISSION_IN_PROGRESS',
    'TASK_NOT_FOUND',
    'ORDER_KEY_FULL',
    'BACKLOG_FULL',
    'THROTTLED',
    'BROKER_UNAVAILABLE',
  ],
  capabilities: ({ tasks }) => tasks.map(({ capability }) => capability),
  owners: ownersOfParent,
  async run({ client, idempotencyKey: key }, spec) {
    if (key !== undefined && spec.idempotency_key !== undefined && key !== spec.idempotency_key)
      throw InvalidInput(
        'The run',
        'its idempotency_key differs from the idempotency-key header; set only one of them',
      );
    // Such ids are derived from idempotency keys. If another run took one, the submission with that key would be
    // rejected.
    if (OF_KEY.test(spec.id ?? ''))
      throw InvalidInput(
        'The run',
        "id: 'key-' and 40 digits is reserved for runs with an idempotency key; choose another id",
      );
    return client.run(key === undefined ? spec : { ...spec, idempotency_key: key });
  },
});

export const showRun = storeQuery({
  id: 'showRun',
  path: 'GET /api/v1/runs/{run_id}',
  command: 'task show',
  role: 'viewer',
  scope: ofRun('run'),
  summary: 'Get a run',
  params,
  output: storedRun,
  answer: 'The run.',
  errors: ['TASK_NOT_FOUND'],
  async run({ tasks, letters }, { run_id: id }) {
    const found = await tasks.findRun(id);
    if (found === undefined) throw await taskNotFound({ letters, tasks }, id);
    return found;
  },
});

const listRunTasks = storeQuery({
  id: 'listRunTasks',
  path: 'GET /api/v1/runs/{run_id}/tasks',
  command: 'task list',
  role: 'viewer',
  scope: ofRun('run'),
  summary: 'List the tasks of a run in submission order',
  params,
  input: z.strictObject(listQuery),
  output: taskPage,
  answer: 'A page of tasks.',
  errors: ['TASK_NOT_FOUND'],
  async run({ tasks }, { run_id: id, ...query }) {
    await findRun(tasks, id);
    return pageOfTasks(tasks, { ...query, run: id });
  },
});

export const listStoredRuns = storeQuery({
  id: 'listRuns',
  path: 'GET /api/v1/runs',
  command: 'runs',
  role: 'viewer',
  scope: listOf('id'),
  summary: 'List runs, newest first',
  description: 'A standalone task is listed as a run of one task, with its capability.',
  input: z.strictObject({
    status: many(run.shape.status).meta({
      description: 'Only runs with this status; may be repeated. `open` selects all unfinished runs.',
    }),
    label: many(z.string().min(1).max(321)).meta({
      description: 'Only runs with this label: `name=value`, or `name` for any value. If repeated, all must match.',
    }),
    tenant: tenantFilter.meta({ description: 'Only runs whose tasks all belong to this tenant.' }),
    source_id: sourceId.optional().meta({ description: 'Only the runs with this message id or idempotency key.' }),
    alone: flag.meta({ description: 'Set to false to exclude standalone tasks.' }),
    ...pageQuery,
  }),
  output: page('RunPage', listedRun),
  answer: 'A page of runs.',
  async run(stores, { status, label, source_id, cursor, ...rest }) {
    const states = status?.includes('open') ? [...status, 'running' as const] : status;
    const filter = { ...rest, states, labels: readLabels(label), sourceId: source_id };
    const from = fromCursor('runs', placeOfRun, cursor);
    const { items, next } = await listRuns(stores, filter, from);
    return { items, ...(next && { next: toCursor('runs', next) }) };
  },
});

export const showRunSummary = storeQuery({
  id: 'showRunSummary',
  path: 'GET /api/v1/runs/{run_id}/summary',
  command: 'task show',
  role: 'viewer',
  scope: ofRun('run'),
  summary: 'Count the tasks of a run by capability and state',
  params,
  output: runSummary,
  answer: 'The counts.',
  errors: ['TASK_NOT_FOUND'],
  run: (stores, { run_id: id }) => summarize(stores, id),
});

export const showWaterfall = storeQuery({
  id: 'showWaterfall',
  path: 'GET /api/v1/runs/{run_id}/waterfall',
  command: 'task show',
  role: 'viewer',
  scope: ofRun('run'),
  summary: 'Show how long each task of a run waited and ran',
  description: `Returns up to ${MAX_ROWS} tasks; use \`next\` for the rest. Does not require a trace collector.`,
  params,
  input: z.strictObject({
    ...listQuery,
    limit: z.coerce
      .number()
      .int()
      .min(1)
      .max(MAX_ROWS)
      .default(MAX_ROWS)
      .meta({ description: 'The maximum number of rows.' }),
  }),
  output: waterfall,
  answer: 'One row per task, with its time segments in ms since the run was submitted.',
  errors: ['TASK_NOT_FOUND'],
  async run(stores, { run_id: id, state: states, capability, limit, cursor }) {
    const from = fromCursor('waterfall', placeInRun, cursor);
    const { view, next } = await readWaterfall(stores, { run: id, states, capability, limit }, from);
    return { ...view, ...(next && { next: toCursor('waterfall', next) }) };
  },
});

export const cancelRun = operation({
  id: 'cancelRun',
  path: 'POST /api/v1/runs/{run_id}/cancel',
  command: 'task cancel',
  role: 'operator',
  scope: ofRun('below'),
  summary: 'Cancel all unfinished tasks of a run, and their descendants',
  description: 'Detached descendants and compensation continue.',
  params,
  output: cancelled,
  answer: 'The number of cancelled tasks.',
  errors: ['TASK_NOT_FOUND'],
  changes: ({ run_id: id }) => ({
    action: 'run.cancel',
    object: id,
    async state({ tasks }) {
      const found = await tasks.findRun(id);
      return found && { status: found.status, failed: found.failed };
    },
  }),
  async run({ client }, { run_id: run }) {
    await requireOwnWork(client.instance.ports.tasks, client.callerContext, { run });
    const { cancelled, descendants } = await client.instance.taskCommands.trees.cancelRun(run, client.identity);
    return { run, cancelled, ...(descendants > 0 && { descendants }) };
  },
});

export const operations = [submitRun, listStoredRuns, showRun, showRunSummary, listRunTasks, showWaterfall, cancelRun];

async function findRun(tasks: TaskStore, id: string): Promise<Run> {
  const found = await tasks.findRun(id);
  if (found === undefined) throw TaskNotFound(id);
  return found;
}
