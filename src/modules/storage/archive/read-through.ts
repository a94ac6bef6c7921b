// Puts the archive behind the stores of one partition, so that their callers cannot tell where a tree is.

import { overlay } from '../../../base/overlay.js';
import type { OutputStore } from '../../../core/data/output/store.js';
import { toStoredBudget } from '../../../core/policies/budgets/fields.js';
import type { BudgetStore } from '../../../core/policies/budgets/store.js';
import { rowsOfTask, toStepRow } from '../../../core/policies/costs/redis-store.js';
import { totalOf } from '../../../core/policies/costs/rules.js';
import type { CostStore } from '../../../core/policies/costs/store.js';
import { ArchiveAccess } from './access.js';
import { Archive, type ArchiveDeps } from './archive.js';
import { ArchiveLists } from './lists.js';
import type { ArchiveStores } from './ports.js';
import type { TreeLine } from './record.js';
import { withArchivedTasks } from './tasks.js';

export type ArchiveConnections = Omit<ArchiveDeps, 'tasks' | 'retentionMs'>;

export function withArchive<All extends ArchiveStores>(stores: All, connections: ArchiveConnections): All {
  const archive = new Archive({
    ...connections,
    tasks: stores.tasks,
    retentionMs: () => stores.retention.known.tasksMs,
  });
  const access = new ArchiveAccess(archive.marks, archive.reader);
  return {
    ...stores,
    archives: [archive],
    tasks: withArchivedTasks(stores.tasks, access, new ArchiveLists(access, archive.tables)),
    output: withArchivedOutput(stores.output, access, archive),
    budgets: withArchivedBudgets(stores.budgets, access),
    costs: withArchivedCosts(stores.costs, access),
  };
}

function withArchivedOutput(live: OutputStore, access: ArchiveAccess, { reader }: Archive): OutputStore {
  return overlay(live, {
    read: (query) =>
      access.read(query.root ?? query.id, {
        live: () => live.read(query),
        isSure: (page) => typeof page === 'object' && 'records' in page && page.records.length > 0,
        async archived(tree, location) {
          if (query.root === undefined && tree.task(query.id) === undefined) return undefined;
          return (await reader.output(tree, location)).read(query);
        },
      }),
  });
}

/** Reads what is stored under a root. */
function ofRoot<T>(
  access: ArchiveAccess,
  root: string,
  live: () => Promise<T>,
  isSure: (found: T) => boolean,
  archived: (line: TreeLine) => T,
): Promise<T> {
  return access.read(root, {
    live,
    isSure,
    archived: ({ record: { tree } }) => (tree.root === root ? archived(tree) : undefined),
  });
}

function withArchivedBudgets(live: BudgetStore, access: ArchiveAccess): BudgetStore {
  return overlay(live, {
    find: (root) =>
      ofRoot(
        access,
        root,
        () => live.find(root),
        (found) => found !== undefined,
        ({ budget }) => budget && toStoredBudget(new Map(Object.entries(budget))),
      ),
    open: (...args) => access.change(() => live.open(...args)),
    raise: (...args) => access.change(() => live.raise(...args)),
    refuse: (...args) => access.change(() => live.refuse(...args)),
    ask: (...args) => access.change(() => live.ask(...args)),
    descend: (...args) => access.change(() => live.descend(...args)),
    spend: (...args) => access.change(() => live.spend(...args)),
    reserve: (...args) => access.change(() => live.reserve(...args)),
    release: (...args) => access.change(() => live.release(...args)),
  });
}

function withArchivedCosts(live: CostStore, access: ArchiveAccess): CostStore {
  const rowsOf = ({ costs = {} }: TreeLine, fields: readonly string[] = []) =>
    fields.flatMap((field) => (Object.hasOwn(costs, field) ? [rowsOfTask(field, costs[field]!)] : []));
  return overlay(live, {
    ofTasks: (root, tasks) =>
      ofRoot(
        access,
        root,
        () => live.ofTasks(root, tasks),
        (found) => found.size === tasks.length,
        (tree) => new Map(rowsOf(tree, tasks).map((rows) => [rows[0]!.task, totalOf(rows)])),
      ),
    ofRoot: (root) =>
      ofRoot(
        access,
        root,
        () => live.ofRoot(root),
        () => false,
        (tree) => rowsOf(tree, tree.spenders).flat(),
      ),
    ofSteps: (root) =>
      ofRoot(
        access,
        root,
        () => live.ofSteps(root),
        () => false,
        (tree) => rowsOf(tree, tree.spending_steps).flat().map(toStepRow),
      ),
  });
}
