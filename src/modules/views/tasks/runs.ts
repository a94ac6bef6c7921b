// Lists runs and summarizes their tasks.

import { splitTaskId } from '../../../base/names.js';
import { TaskNotFound } from '../../../core/queue/task/errors.js';
import type { RunCursor } from '../../../core/queue/task/lookup.js';
import type { CoreReader, TaskStore } from '../../../core/stores.js';
import { isFinal, type TaskState } from '../../../core/tasks/contract.js';
import type { RunFilter, TaskCount } from '../../../core/tasks/queries/store.js';
import { idsOfSource } from '../../../core/tasks/source-id.js';
import type { ListedRun, RunSummary } from './contract.js';

const MAX_CAPABILITIES = 500;
const MAX_PER_MS = 1000;

/** Newest first. `from` is the previous page's `next`. */
export async function listRuns(
  { tasks, now }: Pick<CoreReader, 'tasks' | 'now'>,
  { sourceId, ...filter }: RunFilter & { readonly sourceId?: string | undefined },
  from?: RunCursor,
): Promise<{ readonly items: ListedRun[]; readonly next?: RunCursor }> {
  const read = sourceId === undefined ? tasks.runs(filter, from) : runsOfSource(tasks, sourceId, filter);
  const [{ runs, next }, nowMs] = await Promise.all([read, now()]);
  const items = runs.map(({ run, ...about }) => {
    const ends = run.finished_at === undefined ? nowMs : Date.parse(run.finished_at);
    const duration_ms = Math.max(0, ends - Date.parse(run.submitted_at));
    return { ...run, duration_ms, ...about };
  });
  return { items, ...(next && { next }) };
}

/** Few runs share a source id, so they are one page. Each is looked up in the list by its time, which applies the filter. */
async function runsOfSource(tasks: TaskStore, sourceId: string, filter: RunFilter): ReturnType<TaskStore['runs']> {
  const ids = new Set((await idsOfSource(tasks, sourceId, filter.tenant)).map((id) => splitTaskId(id).run));
  const pages = await Promise.all(
    [...ids].map(async (id) => {
      const run = await tasks.findRun(id);
      if (run === undefined) return [];
      const at = Date.parse(run.submitted_at);
      const { runs } = await tasks.runs({ ...filter, since: at, until: at + 1, limit: MAX_PER_MS });
      return runs.filter((listed) => listed.run.id === id);
    }),
  );
  return { runs: pages.flat().slice(0, filter.limit) };
}

/** Throws TASK_NOT_FOUND. */
export async function summarize({ tasks }: Pick<CoreReader, 'tasks'>, id: string): Promise<RunSummary> {
  const [run, counts] = await Promise.all([tasks.findRun(id), tasks.countTasks(id)]);
  if (run === undefined) throw TaskNotFound(id);
  return { run, ...summaryOf(counts) };
}

type States = Partial<Record<TaskState, number>>;

export function summaryOf(counts: readonly TaskCount[]): Omit<RunSummary, 'run'> {
  const states: States = {};
  const capabilities = new Map<string, { capability: string; tasks: number; states: States }>();
  for (const { capability, status, tasks } of counts) {
    states[status] = (states[status] ?? 0) + tasks;
    const of = capabilities.getOrInsert(capability, { capability, tasks: 0, states: {} });
    of.tasks += tasks;
    of.states[status] = tasks;
  }
  const sorted = [...capabilities.values()].sort(
    (a, b) => urgency(a.states) - urgency(b.states) || b.tasks - a.tasks || (a.capability < b.capability ? -1 : 1),
  );
  return {
    states,
    capabilities: sorted.slice(0, MAX_CAPABILITIES),
    other_capabilities: Math.max(0, sorted.length - MAX_CAPABILITIES),
  };
}

/** 0: some tasks failed, 1: some are unfinished, 2: all completed. */
function urgency(states: States): number {
  if ((states.dead ?? 0) + (states.cancelled ?? 0) > 0) return 0;
  return (Object.keys(states) as TaskState[]).some((state) => !isFinal(state)) ? 1 : 2;
}
