// Long-polling routes for the outcome of a task or run. With `wait`, they respond as soon as it finishes.

import { z } from 'zod';
import { runId, splitTaskId, TASK_ID_PATTERN, taskId } from '../../../base/names.js';
import { tenantFilter } from '../../../base/paging.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { missingPermission } from '../../../core/access/rules.js';
import { VALUE_ERRORS } from '../../../core/data/values/errors.js';
import { TaskNotFound } from '../../../core/queue/task/errors.js';
import { NotATask } from '../../../core/queue/waits/outcomes.js';
import { isFinal, run, sourceId, type TaskOutcome, taskOutcome, taskState } from '../../../core/tasks/contract.js';
import { isNotFound } from '../../../core/tasks/pending.js';
import { findRefusal, refusedOutcome } from '../../../core/tasks/refusals.js';
import { forgetWait, recordWaitOverHttp } from '../../../core/tasks/replay/client-waits.js';
import { areInScope, isInScope } from '../../../core/tasks/scope.js';
import { resolveSourceId } from '../../../core/tasks/source-id.js';
import { namedAgent } from '../actor.js';
import { longPoll, waitQuery } from '../long-poll.js';
import { type Call, ok, type RouteResponse, route } from '../route.js';

const outcome = gives('Outcome', taskOutcome);
const pendingTask = gives(
  'PendingTask',
  z.strictObject({ id: taskId, status: taskState.exclude(['completed', 'dead', 'cancelled']) }),
);
const runOutcome = gives('RunOutcome', z.strictObject({ run: runId, status: z.enum(['completed', 'failed']) }));
const pendingRun = gives(
  'PendingRun',
  z.strictObject({
    run: runId,
    status: run.shape.status.exclude(['completed', 'failed']),
    done: z.int(),
    total: z.int(),
  }),
);

type Lookup = Pick<Call, 'client' | 'principal'>;

export const taskResult = route({
  method: 'GET',
  path: '/api/v1/tasks/{task_id}/result',
  id: 'taskResult',
  tag: 'tasks',
  scope: { work: ({ task_id: id }) => [{ id, orRefusal: true, orSourceId: true }] },
  summary: 'Get the outcome of a task, or wait for it',
  description: 'If no task has this id, it may be the id of a message that a trigger has read, or an idempotency key.',
  role: 'viewer',
  params: z.strictObject({ task_id: sourceId.meta({ description: 'The id of a task, or its source id.' }) }),
  query: z.strictObject({
    ...waitQuery,
    tenant: tenantFilter.meta({ description: 'The tenant whose source id is meant.' }),
  }),
  responses: {
    200: { description: 'The task has finished: it is completed, dead or cancelled.', schema: outcome },
    202: { description: 'The task has not finished. Poll again.', schema: pendingTask },
  },
  errors: ['TASK_NOT_FOUND', 'ID_AMBIGUOUS', 'CLOSED', ...VALUE_ERRORS],
  async handle(call) {
    const { client, params, query, principal } = call;
    const { task_id: named } = params;
    try {
      if (!TASK_ID_PATTERN.test(named)) throw TaskNotFound(named);
      return await resultOfTask(call, named, query.wait);
    } catch (error) {
      const within = { scope: principal.scope, tenant: query.tenant };
      const id = isNotFound(error) ? await resolveSourceId(client.instance.ports.tasks, named, within) : undefined;
      if (id === undefined) throw error;
      return resultOfTask(call, id, query.wait);
    }
  },
});

async function resultOfTask(call: Call<unknown, unknown, unknown>, id: string, wait: number): Promise<RouteResponse> {
  const { client } = call;
  if (await isHidden(call, id)) return ok(await outcomeOfRefusal(call, id));
  const waiter = await recordWait(call, id);
  const ended = await longPoll(call, wait, (signal) => client.outcome(id, signal));
  // The task may have been in the outbox at first.
  if (waiter === undefined && ended?.status !== 'completed') await recordWait(call, id);
  if (waiter !== undefined && ended?.status === 'completed') await forgetWait(client.instance.ports.tasks, waiter, id);
  return ended === undefined ? currentState(call, id) : ok(ended);
}

/** Records the wait of a handler, and resolves to its task. A replay may have come first, so it drops a cached failure. */
async function recordWait(
  { client, headers, principal }: Pick<Call, 'client' | 'headers' | 'principal'>,
  id: string,
): Promise<string | undefined> {
  const { ports, outcomes } = client.instance;
  const named = missingPermission(principal, 'agent') ? undefined : taskId.safeParse(headers['muster-submitter']).data;
  const isOwn =
    named !== undefined && (principal.scope === undefined || (await areInScope(ports.tasks, principal.scope, [named])));
  const waiter = await recordWaitOverHttp(ports.tasks, id, {
    agent: namedAgent(headers),
    submitter: isOwn ? named : undefined,
  });
  if (waiter !== undefined) outcomes.invalidate(id);
  return waiter;
}

/** The response after a timeout: the task's state, or its outcome if it has just finished. */
async function currentState(call: Lookup, id: string): Promise<RouteResponse> {
  const { client } = call;
  const { tasks } = client.instance.ports;
  const task = await tasks.find(id);
  if (task === undefined) {
    const survivor = await tasks.survivorOf(id);
    if (survivor !== undefined) return currentState(call, survivor);
    // A message that conflicted with this run has left a refusal under its id.
    if ((await tasks.findRun(id)) !== undefined) throw NotATask(id);
    return ok(await outcomeOfRefusal(call, id));
  }
  // client.outcome() would wait for an unavailable blob store, past the time that the caller allowed.
  if (task.result_blob !== undefined) await client.instance.values.read(task.result_blob);
  if (isFinal(task.status)) return ok(await client.outcome(id));
  return { status: 202, body: { id, status: task.status } };
}

export const runResult = route({
  method: 'GET',
  path: '/api/v1/runs/{run_id}/result',
  id: 'runResult',
  tag: 'runs',
  scope: { work: ({ run_id: id }) => [{ id, reach: 'run', orRefusal: true }] },
  summary: 'Get the outcome of a run, or wait for it',
  role: 'viewer',
  params: z.strictObject({ run_id: runId }),
  query: z.strictObject(waitQuery),
  responses: {
    200: { description: 'All tasks of the run have finished.', schema: runOutcome },
    202: { description: 'The run has not finished. Poll again.', schema: pendingRun },
  },
  errors: ['TASK_NOT_FOUND', 'CLOSED'],
  async handle(call) {
    const { client, params, query } = call;
    const { run_id: id } = params;
    if (await isHidden(call, id)) return refusedRun(call, id);
    await recordWait(call, id);
    const ended = await longPoll(call, query.wait, (signal) => client.runOutcome(id, signal));
    return ended === undefined ? currentRunState(call, id) : ok(ended);
  },
});

async function currentRunState(call: Lookup, id: string): Promise<RouteResponse> {
  const found = await call.client.runState(id);
  if (found === undefined) {
    const survivor = await call.client.instance.ports.tasks.survivorOf(id);
    return survivor === undefined ? refusedRun(call, id) : currentRunState(call, splitTaskId(survivor).run);
  }
  const { status, done, total } = found;
  if (status !== 'completed' && status !== 'failed') return { status: 202, body: { run: id, status, done, total } };
  return ok({ run: id, status });
}

/** Whether the caller's scope has no such work. The request has then been admitted for a refusal, and may read only that. */
const isHidden = async ({ client, principal: { scope } }: Lookup, id: string): Promise<boolean> =>
  scope !== undefined && !(await isInScope(client.instance.ports.tasks, scope, id));

/** Rejects with TASK_NOT_FOUND unless a message with this id was refused. */
async function outcomeOfRefusal({ client, principal }: Lookup, id: string): Promise<TaskOutcome> {
  const refusal = await findRefusal(client.instance.ports.letters, id, principal.scope);
  if (refusal === undefined) throw TaskNotFound(id);
  return refusedOutcome(id, refusal);
}

async function refusedRun(call: Lookup, id: string): Promise<RouteResponse> {
  await outcomeOfRefusal(call, id);
  return ok({ run: id, status: 'failed' });
}
