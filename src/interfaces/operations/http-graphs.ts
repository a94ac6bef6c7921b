// The operations with which programs store LangGraph checkpoints: in the thread of a task, or in a thread that they name.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { name, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { statedScope, tenantWithin } from '../../core/access/rules.js';
import { tenantName } from '../../core/ports/tenants/contract.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { changeFields, foundCheckpoint, graphName, queryFields } from '../../integrations/langgraph/graphs/contract.js';
import { httpThread } from '../../integrations/langgraph/graphs/names.js';
import {
  findCheckpoint,
  markOfThread,
  markThread,
  saveCheckpoint,
} from '../../integrations/langgraph/graphs/remote.js';
import { fence, ofAttempt, requestOf } from './http-steps.js';
import { type Caller, operation } from './operation.js';
import { type Scoping, workOf } from './scoping.js';

const graphs = () => require('../http-agents/graphs.js') as typeof import('../http-agents/graphs.js');
const found = { output: gives('FoundCheckpoint', foundCheckpoint), answer: 'The first match, if there is one.' };

const openGraph = operation({
  ...ofAttempt,
  id: 'openGraph',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/graph',
  summary: "Take over the thread of a task's graph from earlier attempts",
  input: takes('GraphOpening', fence.extend({ name, version: graphName.max(200) })),
  output: gives(
    'OpenedGraph',
    z.strictObject({
      prefix: z.string().meta({ description: 'Put it before every namespace. It is empty except after a handoff.' }),
      emitted: z.array(z.string()).meta({ description: "The runs of nodes that have chunks in the task's stream." }),
    }),
  ),
  answer: 'The attempt owns the thread.',
  errors: [...ofAttempt.errors, 'GRAPH_CHANGED', 'NOT_SUPPORTED', 'COMMITS_LOST'],
  run: (caller, given) => graphs().openGraph(requestOf(caller, given), given),
});

const saveGraph = operation({
  ...ofAttempt,
  id: 'saveGraph',
  errors: [...ofAttempt.errors, 'COMMITS_LOST'],
  path: 'POST /agents/{agent_id}/tasks/{task_id}/graph/save',
  summary: "Store a checkpoint, values or pending writes of a task's graph",
  input: takes(
    'GraphChange',
    fence.extend({
      ...changeFields,
      has_progressed: z.boolean().default(false).meta({ description: 'Earlier failed attempts no longer count.' }),
    }),
  ),
  answer: 'Stored.',
  run: (caller, given) => graphs().saveGraph(requestOf(caller, given), given, given.has_progressed),
});

const readGraph = operation({
  ...ofAttempt,
  ...found,
  id: 'readGraph',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/graph/find',
  summary: "Find a checkpoint of a task's graph",
  input: takes('GraphQuery', fence.extend(queryFields)),
  run: (caller, given) => graphs().readGraph(requestOf(caller, given), given),
});

const named = z.strictObject({
  thread: graphName,
  tenant: tenantName.optional().meta({ description: 'Default: the tenant of `task`, or that of the credentials.' }),
  task: taskId.optional().meta({ description: 'The task whose handler calls.' }),
});
type Named = z.output<typeof named>;

const ofNamed = {
  role: 'agent',
  scope: { work: ({ task }) => [workOf(task)] } as Scoping<Named>,
  errors: ['TASK_NOT_FOUND'],
} as const;

async function threadOf({ client, origin }: Caller, { thread, tenant, task: id }: Named): Promise<string> {
  const task = id === undefined ? undefined : await client.instance.ports.tasks.find(id);
  if (id !== undefined && task === undefined) throw TaskNotFound(id);
  const own = task?.tenant;
  if (own !== undefined && tenant !== undefined && tenant !== own)
    throw InvalidInput(`The thread '${thread}'`, `task '${id}' belongs to the tenant '${own}', and not to '${tenant}'`);
  const scope = statedScope(origin?.scope);
  return httpThread(
    tenantWithin(scope, own ?? tenant ?? origin?.tenant, `The thread '${thread}'`),
    scope?.capabilities,
    thread,
  );
}

const saveInThread = operation({
  ...ofNamed,
  id: 'saveCheckpoint',
  errors: [...ofNamed.errors, 'COMMITS_LOST', 'GRAPH_THREAD_CHANGED'],
  path: 'POST /api/v1/checkpoints/save',
  summary: 'Store a checkpoint, values or pending writes in a named thread of a graph',
  input: takes('CheckpointChange', named.extend(changeFields)),
  carriesValues: true,
  answer: 'Stored.',
  async run(caller, given) {
    const { instance } = caller.client;
    const thread = await threadOf(caller, given);
    const mark = caller.origin?.untrusted;
    if (mark !== undefined) await markThread(instance.ports.graphs, thread, mark);
    await saveCheckpoint(instance, thread, given);
  },
});

const findInThread = operation({
  ...ofNamed,
  ...found,
  id: 'findCheckpoint',
  path: 'POST /api/v1/checkpoints/find',
  summary: 'Find a checkpoint in a named thread of a graph',
  input: takes('CheckpointQuery', named.extend(queryFields)),
  async run(caller, given) {
    const { instance, callerContext } = caller.client;
    const thread = await threadOf(caller, given);
    const result = await findCheckpoint(instance.ports.graphs, thread, given);
    await callerContext.read(await markOfThread(instance.ports.graphs, thread));
    return result;
  },
});

const deleteThread = operation({
  ...ofNamed,
  id: 'deleteCheckpoints',
  path: 'POST /api/v1/checkpoints/delete',
  summary: 'Delete a named thread of a graph',
  input: takes('CheckpointThread', named),
  answer: 'The thread does not exist any more.',
  run: async (caller, given) => caller.client.instance.ports.graphs.delete(await threadOf(caller, given)),
});

export const operations = [openGraph, saveGraph, readGraph, saveInThread, findInThread, deleteThread];
