// Answers the queries of the task store from the record of a tree, with the conversions that the Redis store uses.

import { joinTaskId } from '../../../base/names.js';
import type { Values } from '../../../base/redis/fields.js';
import { RUN, TASK } from '../../../core/policies/keys.js';
import { rootOfTask } from '../../../core/queue/task/lineage.js';
import type { PastAttemptTimes, TaskCursor, TreePage, TreeQuery, TreeTask } from '../../../core/queue/task/lookup.js';
import type { Task, TaskOutcome } from '../../../core/tasks/contract.js';
import {
  isNewer,
  isWantedTask,
  runOfOne,
  searchedError,
  sharedTenant,
  timesOfAttempt,
  toDependency,
  toRun,
  toTask,
  toTreeDetails,
  toTreeTask,
} from '../../../core/tasks/queries/records.js';
import { type ListedRun, PAGE_BYTES, type PageFilter, type TaskPage } from '../../../core/tasks/queries/store.js';
import { type RunLine, type TaskLine, type TreeRecord, valuesOf } from './record.js';

/** As in Redis, a task shows at most this many of its dependencies. */
const MAX_AFTER = 1000;

export class ArchivedTree {
  readonly record: TreeRecord;
  readonly #runs: ReadonlyMap<string, RunLine>;
  readonly #tasks: ReadonlyMap<string, TaskLine>;

  constructor(record: TreeRecord) {
    this.record = record;
    this.#runs = new Map(record.runs.map((run) => [run.id, run]));
    this.#tasks = new Map(record.tasks.map((task) => [task.id, task]));
  }

  task(id: string): TaskLine | undefined {
    return this.#tasks.get(id);
  }

  run(id: string): RunLine | undefined {
    return this.#runs.get(id);
  }

  /** In the order of their submission. */
  tasksOf({ id, members }: RunLine): TaskLine[] {
    return (members?.map((key) => joinTaskId(id, key)) ?? [id]).flatMap((task) => this.#tasks.get(task) ?? []);
  }

  listed(run: RunLine): ListedRun {
    const owner = sharedTenant(this.tasksOf(run).map(({ fields }) => fields.tenant));
    if (run.fields !== undefined) return { run: toRun(run.id, valuesOf(RUN, run.fields)), ...owner };
    const task = outlineOf(this.#tasks.get(run.id)!);
    return { run: runOfOne(task), capability: task.capability, ...owner };
  }

  /** The tasks of these runs from a cursor on. */
  *placed(runs: readonly RunLine[], from: TaskCursor | undefined): Generator<PlacedTask> {
    for (const run of runs) {
      const { id, at, members = [undefined] } = run;
      if (from !== undefined && from.run !== id && isNewer({ at, run: id }, from)) continue;
      for (let offset = from?.run === id ? from.offset : 0; offset < members.length; offset++) {
        const key = members[offset];
        const line = this.#tasks.get(key === undefined ? id : joinTaskId(id, key));
        if (line !== undefined) yield { line, place: { at, run: id, offset } };
      }
    }
  }

  treePage(root: string, { limit, from, withDetails }: TreeQuery): TreePage {
    const tasks: TreeTask[] = [];
    for (const { line, place } of this.placed(this.record.runs, from)) {
      if (rootOfTask({ id: line.id, root: line.fields.root }) !== root) continue;
      if (tasks.push(treeTaskOf(line, withDetails)) === limit)
        return { tasks, next: { ...place, offset: place.offset + 1 } };
    }
    return { tasks };
  }
}

export interface PlacedTask {
  readonly line: TaskLine;
  readonly place: TaskCursor;
}

/** Collects one page of tasks, from any number of trees. */
export class PageBuilder {
  readonly tasks: Task[] = [];
  readonly #filter: PageFilter;
  readonly #maxBytes: number;
  #bytes = 0;

  constructor(filter: PageFilter, maxBytes = PAGE_BYTES) {
    this.#filter = filter;
    this.#maxBytes = maxBytes;
  }

  /** Returns the page once it is full. */
  add(candidates: Iterable<PlacedTask>): TaskPage | undefined {
    const { tasks } = this;
    const { outline, limit, text } = this.#filter;
    for (const { line, place } of candidates) {
      const seen = text === undefined ? outlineOf(line) : wholeOf(line);
      if (!isWantedTask(seen, this.#filter, errorOf(line))) continue;
      if (outline !== true) this.#bytes += Buffer.byteLength(line.body ?? '') + Buffer.byteLength(line.outcome ?? '');
      if (this.#bytes > this.#maxBytes && tasks.length > 0) return { tasks, next: place };
      tasks.push(outline === true ? outlineOf(line) : wholeOf(line));
      if (tasks.length === limit) return { tasks, next: { ...place, offset: place.offset + 1 } };
    }
    return undefined;
  }
}

export const fieldsOf = ({ fields }: TaskLine): Values<typeof TASK> => valuesOf(TASK, fields);

function taskOf(line: TaskLine, body: string | null, outcome: string | null): Task {
  const after = (line.after ?? []).slice(0, MAX_AFTER).map(toDependency);
  return toTask(line.id, {
    fields: fieldsOf(line),
    body,
    outcome,
    open: [],
    after,
    dueAt: undefined,
    dispatchAt: undefined,
  });
}

export const wholeOf = (line: TaskLine): Task => taskOf(line, line.body ?? null, line.outcome ?? null);

export function outlineOf(line: TaskLine): Task {
  const { error: _, ...task } = taskOf(line, null, null);
  return task;
}

/** The error that a text search sees. */
export function errorOf({ fields: { state, error }, outcome }: TaskLine): string {
  if (state !== 'completed' && outcome !== undefined) return searchedError((JSON.parse(outcome) as TaskOutcome).error);
  return error === undefined ? '' : searchedError(JSON.parse(error));
}

export function treeTaskOf(line: TaskLine, withDetails = false): TreeTask {
  const fields = fieldsOf(line);
  const task = toTreeTask(line.id, fields);
  if (!withDetails) return task;
  const after = (line.after ?? []).slice(0, MAX_AFTER).map((entry) => toDependency(entry).task);
  const isFirstTry = fields.state === 'completed' && fields.attempt === 1;
  const entries = (isFirstTry ? [] : (line.history ?? [])).map((entry) => JSON.parse(entry) as PastAttemptTimes);
  const past = entries.filter((entry) => !('act' in entry)).map(timesOfAttempt);
  return { ...task, details: toTreeDetails(fields, after, past, line.outcome) };
}
