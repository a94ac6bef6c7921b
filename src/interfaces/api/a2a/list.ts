// ListTasks: a caller's tasks of one capability, the most recently changed first.
import { type Task as A2aTask, type ListTasksRequest, type ListTasksResponse, TaskState } from '@a2a-js/sdk';
import { z } from 'zod';
import { validate } from '../../../base/validation/validate.js';
import type { Task } from '../../../core/tasks/contract.js';
import { eachTask } from '../../../core/tasks/views/list.js';
import type { HandlerDeps } from './deps.js';
import { AGENT_LABEL, CONTEXT_LABEL, contextOf } from './status.js';
import type { TaskView } from './task-view.js';

/** No index has the order that A2A prescribes, so each call sorts up to this many of the newest tasks. */
const MAX_LISTED = 1000;
/** A page ends after the task that takes it past this many characters. */
const MAX_PAGE_LENGTH = 4_194_304;

const listRequest = z.object({
  contextId: z.string(),
  status: z.enum(TaskState).refine((state) => state !== TaskState.UNRECOGNIZED, 'is not a state'),
  pageSize: z.int().min(1).max(100).default(50),
  pageToken: z.string().regex(/^$|^\d{4}-\S+Z \S+$/, 'is not the token of a page'),
  historyLength: z.int().min(0).default(0),
  statusTimestampAfter: z.iso.datetime({ offset: true }).optional(),
  includeArtifacts: z.boolean().default(false),
});

interface ListDeps extends HandlerDeps {
  readonly viewOf: (task: Task) => TaskView;
}

/** `contextId`: '' for all contexts. */
async function newestTasks({ instance, guest, capability }: ListDeps, contextId: string): Promise<Task[]> {
  // Tasks of early builds of 0.1 have the context unscoped.
  const filters = contextId === '' ? [{}] : [guest.scoped(contextId), contextId].map((id) => ({ [CONTEXT_LABEL]: id }));
  const found: Task[] = [];
  for (const filter of filters) {
    const labels = { ...guest.labels, [AGENT_LABEL]: capability, ...filter };
    const query = { labels, roots: true, outline: true, limit: MAX_LISTED };
    for await (const task of eachTask(instance.ports.tasks, query)) {
      if (guest.owns(task) && (contextId === '' || contextOf(task) === contextId)) found.push(task);
      if (found.length === MAX_LISTED) return found;
    }
  }
  return found;
}

export async function listTasks(deps: ListDeps, request: ListTasksRequest): Promise<ListTasksResponse> {
  const { instance, viewOf } = deps;
  const {
    contextId,
    status: wanted,
    pageSize,
    pageToken,
    statusTimestampAfter,
    ...shown
  } = validate(listRequest, request, 'The request');
  const found = await newestTasks(deps, contextId);

  const since = statusTimestampAfter === undefined ? 0 : Date.parse(statusTimestampAfter);
  const matching: { readonly id: string; readonly token: string }[] = [];
  for (const task of found) {
    const { state, timestamp } = await viewOf(task).status({ isShown: false });
    if ((wanted === TaskState.TASK_STATE_UNSPECIFIED || state === wanted) && Date.parse(timestamp!) >= since)
      matching.push({ id: task.id, token: `${timestamp} ${task.id}` });
  }
  const left = matching.filter(({ token }) => pageToken === '' || token < pageToken);
  left.sort((a, b) => (a.token < b.token ? 1 : -1));

  const tasks: A2aTask[] = [];
  let [taken, length] = [0, 0];
  while (taken < Math.min(pageSize, left.length) && length <= MAX_PAGE_LENGTH) {
    const task = await instance.ports.tasks.find(left[taken++]!.id);
    if (task === undefined) continue;
    tasks.push(await viewOf(task).show(shown));
    length += JSON.stringify(tasks.at(-1)).length;
  }
  const nextPageToken = taken < left.length ? left[taken - 1]!.token : '';
  return { tasks, nextPageToken, pageSize, totalSize: matching.length };
}
