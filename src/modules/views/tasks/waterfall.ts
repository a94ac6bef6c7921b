// Reads the waterfall of a run: how long each of its tasks waited and ran.

import { TaskNotFound } from '../../../core/queue/task/errors.js';
import type { TaskCursor } from '../../../core/queue/task/lookup.js';
import type { CoreReader } from '../../../core/stores.js';
import type { PageFilter } from '../../../core/tasks/queries/store.js';
import type { Waterfall } from './contract.js';
import { readTooEarly, waterfall } from './rules/waterfall.js';

/** The maximum number of tasks per response. A run may have 200,000. */
export const MAX_ROWS = 5000;

/** Throws TASK_NOT_FOUND. */
export async function readWaterfall(
  { tasks, now }: Pick<CoreReader, 'tasks' | 'now'>,
  filter: PageFilter & { readonly run: string },
  from?: TaskCursor,
): Promise<{ readonly view: Waterfall; readonly next?: TaskCursor }> {
  const run = await tasks.findRun(filter.run);
  if (run === undefined) throw TaskNotFound(filter.run);
  const { tasks: found, next } = await tasks.page({ ...filter, outline: true }, from);
  const again = await Promise.all(readTooEarly(found).map((id) => tasks.find(id)));
  const newer = new Map(again.flatMap((task) => (task === undefined ? [] : [[task.id, task]])));
  const latest = found.map((task) => newer.get(task.id) ?? task);
  const timed = await tasks.findTreeTasks(
    latest.map(({ id }) => id),
    true,
  );
  const view = { ...waterfall(latest, timed, await now(), run.submitted_at), run: filter.run };
  return { view, ...(next && { next }) };
}
