// Lists tasks by filter, for the SDK, the CLI and the HTTP API.

import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { agentName, limitKey, splitTaskId, taskId } from '../../../base/names.js';
import { type PointInTime, plainTimes } from '../../../base/time/temporal.js';
import { unknownName } from '../../../base/validation/closest.js';
import { validate } from '../../../base/validation/validate.js';
import { rootOfTask } from '../../queue/task/lineage.js';
import type { TaskCursor, TaskLookup } from '../../queue/task/lookup.js';
import { sourceId, type Task, taskState } from '../contract.js';
import type { PagedTask, PageFilter, TaskFilter, TaskListing } from '../queries/store.js';
import { statesNamed } from '../rules/state-names.js';

type Tasks = TaskListing & TaskLookup;

/** The filter of `client.tasks()`. A task must match all fields. */
export interface TaskListOptions extends Partial<TaskFilter> {
  /** The tasks of one tree: the id of its root, or of any task or run in it. */
  readonly root?: string;
  /** The tasks that this task submitted. */
  readonly parent?: string;
  /** The tasks with all of these labels. null matches any value. */
  readonly labels?: LabelFilter;
  /** The tasks with this message id or idempotency key. */
  readonly sourceId?: string;
  /** The tasks of this tenant. */
  readonly tenant?: string;
  /** The tasks that are addressed to this agent. */
  readonly assignedTo?: string;
  /** The tasks that require all of these tags. */
  readonly requires?: readonly string[];
  /** Inclusive bounds on the submission time. A task that was added to a run from before `since` is not found. */
  readonly since?: PointInTime;
  /** The latest submission time; see `since`. */
  readonly until?: PointInTime;
}
/** The labels that a task must have. null matches any value. */
export type LabelFilter = Readonly<Record<string, string | null>>;

export const labelFilter = z.record(z.string(), z.string().nullable());
export const listOptions = z.looseObject({
  root: taskId.optional(),
  parent: taskId.optional(),
  labels: labelFilter.optional(),
  tenant: limitKey.optional(),
  sourceId: sourceId.optional(),
  assignedTo: agentName.optional(),
  requires: z.array(z.string()).optional(),
  states: z.array(z.string()).optional(),
  since: z.date().optional(),
  until: z.date().optional(),
});

const PAGE = 1000;

function statesMeantBy(word: string): readonly string[] {
  const states = statesNamed(word);
  if (states.length === 0) throw InvalidInput('The filter', `states: ${unknownName(word, taskState.options)}`);
  return states;
}

/** All tasks that match, or the first `limit`. Rejects with INVALID_INPUT. */
export async function listTasks(tasks: Tasks, options: TaskListOptions): Promise<readonly Task[]> {
  const { since, until, limit, ...given } = plainTimes(options);
  validate(listOptions, { ...given, since, until }, 'The filter');
  const states = given.states?.flatMap(statesMeantBy);
  const filter = { ...given, states, limit: limit ?? PAGE, since: since?.getTime(), until: until?.getTime() };
  // The index of a state is cheaper to read, but has no cursor.
  const first = await findTasks(tasks, filter);
  if (limit !== undefined || first.length < PAGE) return first;
  return Array.fromAsync(eachTask(tasks, filter));
}

/** Up to `filter.limit` tasks. A filter by state alone reads the index of that state, in the order of that index. */
export async function findTasks(tasks: Tasks, filter: PageFilter): Promise<readonly Task[]> {
  const { states: _, capability: __, run: ___, limit, labels = {}, outline, ...rest } = filter;
  if (Object.keys(labels).length === 0 && Object.values(rest).every((value) => value === undefined))
    return outline ? tasks.outlines(filter) : tasks.list(filter);
  const found: Task[] = [];
  for await (const task of eachTask(tasks, filter)) if (found.push(task) >= limit) break;
  return found;
}

/** All tasks that match, newest run first. `filter.limit` only bounds the size of each read. */
export async function* eachTask(tasks: Tasks, filter: PageFilter): AsyncGenerator<PagedTask> {
  const indexed = { ...(await withRoot(tasks, filter)), limit: Math.min(PAGE, filter.limit) };
  let from: TaskCursor | undefined;
  do {
    const page = await tasks.page(indexed, from);
    yield* page.tasks;
    from = page.next;
  } while (from !== undefined);
}

/** Whether no stored task of this tree or run has another tenant, or none. */
export async function isOfTenant(
  tasks: Tasks,
  part: Pick<PageFilter, 'root' | 'run'>,
  tenant: string,
): Promise<boolean> {
  return (await findTasks(tasks, { ...part, exceptTenant: tenant, outline: true, limit: 1 })).length === 0;
}

/** Sets `root` to the root of the given member or parent, so that the store reads only that tree. */
export async function withRoot<Filter extends Pick<PageFilter, 'root' | 'parent'>>(
  tasks: Tasks,
  filter: Filter,
): Promise<Filter> {
  const { root, parent } = filter;
  if (root !== undefined) return { ...filter, root: await findRoot(tasks, root) };
  // The children of a deleted parent are found by a scan of all tasks.
  return parent === undefined ? filter : { ...filter, root: await rootOfMember(tasks, parent) };
}

/**
 * The root of the tree that contains this task or run. An id that is not stored is taken as a root, since a root may
 * expire before its descendants, or be submitted later.
 */
export const findRoot = async (tasks: Pick<Tasks, 'find' | 'page'>, id: string): Promise<string> =>
  (await rootOfMember(tasks, id)) ?? splitTaskId(id).run;

/** The root of a task or run, or undefined if it is not stored. */
export async function rootOfMember(tasks: Pick<Tasks, 'find' | 'page'>, id: string): Promise<string | undefined> {
  const task = (await tasks.find(id)) ?? (await tasks.page({ run: id, limit: 1, outline: true })).tasks[0];
  return task && rootOfTask(task);
}
