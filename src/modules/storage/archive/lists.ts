// Lists runs and tasks of Redis and of the archive in one order, as if the archive were another partition.

import { inBatches } from '../../../base/in-batches.js';
import type { RunCursor, TaskCursor } from '../../../core/queue/task/lookup.js';
import type { TaskStore } from '../../../core/stores.js';
import { isFinal, type Task } from '../../../core/tasks/contract.js';
import { isWantedRun } from '../../../core/tasks/queries/records.js';
import type { PageFilter, RunFilter, RunPage, TaskFilter, TaskPage } from '../../../core/tasks/queries/store.js';
import { joinRunPages, joinTaskPages } from '../partitions/pages.js';
import type { ArchiveAccess } from './access.js';
import type { ArchiveTables, FoundRun } from './postgres-store.js';
import { queryOfRuns, queryOfTasks, type RunQuery, rowsOfRecord } from './terms.js';
import { PageBuilder } from './tree.js';

/** The number of trees that are open at a time. */
const GROUP = 25;
/** An offset beyond the last task of any run. */
const END = 2 ** 31;

export class ArchiveLists {
  readonly #access: ArchiveAccess;
  readonly #tables: ArchiveTables;

  constructor(access: ArchiveAccess, tables: ArchiveTables) {
    this.#access = access;
    this.#tables = tables;
  }

  runs(live: TaskStore, filter: RunFilter, from: RunCursor | undefined): Promise<RunPage> {
    return this.#access.stable(async () => {
      const page = await live.runs(filter, from);
      // One more, for the run at the cursor.
      const { found, next } = await this.#search(queryOfRuns(filter), from, filter.limit + 1);
      if (found.length === 0 && next === undefined) return page;
      // A run may have been archived after Redis was read.
      const known = new Set([from?.run, ...page.runs.map(({ run }) => run.id)]);
      const runs = found.flatMap(({ run, listed }) => (!known.has(run) && isWantedRun(listed, filter) ? [listed] : []));
      return joinRunPages([page, { runs, next }], filter.limit);
    });
  }

  /** `both` reads from either place. */
  page(live: TaskStore, both: TaskStore, filter: PageFilter, from: TaskCursor | undefined): Promise<TaskPage> {
    return this.#access.stable(async () => {
      const { page, kept } = await this.#staying(await live.page(filter, from), filter);
      const archived = await this.#page(filter, from, kept);
      if (archived.tasks.length === 0 && archived.next === undefined) return page;
      return joinTaskPages([page, archived], filter.limit, () => both);
    });
  }

  list(live: TaskStore, filter: TaskFilter, how: 'list' | 'outlines'): Promise<readonly Task[]> {
    const asPage = { ...filter, outline: how === 'outlines' };
    const { run, limit } = filter;
    if (run !== undefined)
      return this.#access.read(run, {
        live: () => live[how](filter),
        isSure: (tasks) => tasks.some(({ status }) => !isFinal(status)),
        archived(tree) {
          const line = tree.run(run);
          const page = new PageBuilder(asPage, Number.POSITIVE_INFINITY);
          return line && (page.add(tree.placed([line], undefined)) ?? page).tasks;
        },
      });
    return this.#access.stable(async () => {
      const { page, kept } = await this.#staying({ tasks: await live[how](filter) }, asPage);
      const own = page.tasks;
      // If Redis has filled the list, only newer tasks can be among the first.
      const since = own.length === limit ? Date.parse(own.at(-1)!.submitted_at) : undefined;
      const archived: Task[] = [];
      let from: TaskCursor | undefined;
      for (let pages = 0; archived.length < limit && (pages === 0 || from); pages++) {
        const { tasks, next } = await this.#page({ ...asPage, since, limit: limit - archived.length }, from, kept);
        archived.push(...tasks);
        from = next;
      }
      return archived.length === 0 ? own : interleave(own, archived).slice(0, limit);
    });
  }

  /**
   * Each run is taken from one place. Those that were archived while Redis was read may be incomplete, and are dropped.
   * The others are `kept`, even if they are archived a moment later.
   */
  async #staying(
    { tasks, next }: TaskPage,
    filter: PageFilter,
  ): Promise<{ page: TaskPage; kept: ReadonlySet<string> }> {
    const { marks } = this.#access;
    const names = new Set([...tasks.flatMap(({ id, run }) => [id, run]), ...(next === undefined ? [] : [next.run])]);
    const checked = queryOfTasks(filter) === undefined ? [] : [...names];
    const locations = await Promise.all(checked.map((name) => marks.locate(name)));
    const kept = new Set([...names].filter((_, i) => locations[i]?.place !== 'archive'));
    const rest = next && { next: kept.has(next.run) ? next : { ...next, offset: END } };
    return { page: { tasks: tasks.filter(({ id }) => kept.has(id)), ...rest }, kept };
  }

  async #page(filter: PageFilter, from: TaskCursor | undefined, kept: ReadonlySet<string>): Promise<TaskPage> {
    const { found, next } = await this.#search(queryOfTasks(filter), from, filter.limit + 1);
    const page = new PageBuilder(filter);
    for (const group of inBatches(found, GROUP)) {
      const runs = group.filter(({ run }) => !kept.has(run));
      const trees = await this.#access.treesOf(runs.map(({ run }) => run));
      for (const [i, tree] of trees.entries()) {
        const run = tree?.run(runs[i]!.run);
        const full = run && page.add(tree!.placed([run], from));
        if (full !== undefined) return full;
      }
    }
    return { tasks: page.tasks, ...(next && { next: { ...next, offset: END } }) };
  }

  /** Only marked runs: PostgreSQL also has those that are about to leave Redis, and those that have returned. */
  async #search(
    query: RunQuery | undefined,
    from: RunCursor | undefined,
    limit: number,
  ): Promise<{ found: FoundRun[]; next?: RunCursor }> {
    const { marks } = this.#access;
    if (query === undefined || !(await marks.locate('')).isUsed) return { found: [] };
    // A list does not wait for a manager to do this, since it would be incomplete.
    for (let isDue = query.isOfTenant; isDue;) isDue = await this.#tables.addTenantTerms(rowsOfRecord);
    const { found, next } = await this.#tables.search(query, from, limit);
    const locations = await Promise.all(found.map(({ run }) => marks.locate(run)));
    return { found: found.filter((_, i) => locations[i]!.place !== 'redis'), next };
  }
}

/** Merges two lists that have the newest run first, and keeps each run together. */
function interleave(one: readonly Task[], other: readonly Task[]): Task[] {
  const runs = Map.groupBy([...one, ...other], ({ run }) => run);
  const placeOf = ([first]: Task[]): string => `${first!.submitted_at} ${first!.run}`;
  return [...runs.values()].sort((a, b) => (placeOf(a) > placeOf(b) ? -1 : 1)).flat();
}
