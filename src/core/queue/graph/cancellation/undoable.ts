// Selects the running tasks that a sweep leaves to finish their attempt: those of workflow steps with `undo`.
//
// An aborted handler may take effect all the same, and compensation can undo only a task that has a result. The mark
// still denies such a task any further attempt or child.
import { isStoreOutage } from '../../../../base/errors/store-outage.js';
import { isFinal } from '../../../tasks/contract.js';
import type { TreeTask } from '../../task/lookup.js';
import { hasUndoKey } from '../../task/rules/of-workflow.js';

/** Resolves to those of the tasks whose results the workflow would undo. */
export type FindUndoable = (workflow: string, tasks: readonly string[]) => Promise<readonly string[]>;

export async function runningUndoable(members: readonly TreeTask[], find: FindUndoable): Promise<ReadonlySet<string>> {
  const compensated = new Set(
    members.filter(({ id, status }) => hasUndoKey(id) && !isFinal(status)).map(({ parent }) => parent),
  );
  const running = members.filter(({ status, parent }) => status === 'running' && compensated.has(parent));
  const found = [...Map.groupBy(running, ({ parent }) => parent!)].map(([workflow, tasks]) => {
    const ids = tasks.map(({ id }) => id);
    // A later sweep decides when the history is available again.
    return find(workflow, ids).catch((error) => (isStoreOutage(error) ? ids : Promise.reject(error)));
  });
  return new Set((await Promise.all(found)).flat());
}
