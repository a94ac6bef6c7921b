// Reads tasks for a client. A caller that reads the result of untrusted work becomes untrusted too.
import { listTenant } from '../../base/paging.js';
import { readList } from '../../base/read-list.js';
import { plainTimes } from '../../base/time/temporal.js';
import { checkFilter, checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { findOrSurvivor } from '../../core/queue/task/merged.js';
import { markOfResult, strictest } from '../../core/queue/task/untrusted/contract.js';
import type { RunHandle, TaskHandle } from '../../core/tasks/client.js';
import type { Task } from '../../core/tasks/contract.js';
import { listTasks, type TaskListOptions } from '../../core/tasks/views/list.js';
import { withMaxAttempts } from '../../core/tasks/views/max-attempts.js';
import type { History, HistoryFilter } from '../../modules/views/history/contract.js';
import type { TaskTree } from '../../modules/views/tree/contract.js';
import { runIdOf, type Scope } from './scope.js';

export async function findApprovals(scope: Scope, options: { readonly tenant?: string; readonly limit?: number }) {
  checkOptions('approvals', options, { tenant: true, limit: true });
  checkFilter('approvals', options);
  const { tasks } = scope.instance.ports;
  const { listApprovals } =
    require('../../modules/views/tasks/approvals.js') as typeof import('../../modules/views/tasks/approvals.js');
  const tenant = listTenant(options.tenant);
  const items = await readList(options.limit, (size, after?: string) => listApprovals(tasks, size, after, tenant));
  await scope.caller.readTasks(items.map(({ task }) => task));
  return items;
}

export async function readTask(scope: Scope, id: TaskHandle | string) {
  const { ports, values, pendingTasks } = scope.instance;
  const task = await pendingTasks.orRelayed(String(id), () => findOrSurvivor(ports.tasks, String(id)));
  const { ownCost } =
    require('../../core/policies/costs/read.js') as typeof import('../../core/policies/costs/read.js');
  await scope.caller.read(task && markOfResult(task));
  if (task === undefined) return undefined;
  // For a waiting task, this would read all agents on every poll.
  const shown = task.status === 'running' ? await withMaxAttempts(ports, task) : task;
  return { ...(await values.load(shown)), ...(await ownCost(ports, task)) };
}

export async function readTasks(scope: Scope, filter: TaskListOptions): Promise<readonly Task[]> {
  checkOptions('tasks', filter, {
    states: true,
    capability: true,
    run: true,
    limit: true,
    root: true,
    parent: true,
    labels: true,
    tenant: true,
    sourceId: true,
    assignedTo: true,
    requires: true,
    since: true,
    until: true,
  });
  checkFilter('tasks', filter);
  await scope.awaitRelay([filter.run, filter.root]);
  const found = await listTasks(scope.instance.ports.tasks, filter);
  await scope.caller.read(strictest(found.map(markOfResult)));
  return found;
}

export async function readTree(scope: Scope, member: TaskHandle | RunHandle | string): Promise<TaskTree | undefined> {
  const { storeReader } = require('../stores.js') as typeof import('../stores.js');
  const { readTaskTree } =
    require('../../modules/views/tree/read.js') as typeof import('../../modules/views/tree/read.js');
  const read = () => readTaskTree(storeReader(scope.instance), runIdOf(member), { fold: false });
  const tree = await scope.instance.pendingTasks.orRelayed(runIdOf(member), read);
  await scope.caller.readTasks(tree?.nodes.filter(({ error }) => error !== undefined).map(({ id }) => id) ?? []);
  return tree;
}

export async function findHistory(
  scope: Scope,
  of: TaskHandle | RunHandle | string | HistoryFilter,
): Promise<History | undefined> {
  const { storeReader } = require('../stores.js') as typeof import('../stores.js');
  const { historyQuery } =
    require('../../modules/views/history/contract.js') as typeof import('../../modules/views/history/contract.js');
  const { readHistory } =
    require('../../modules/views/history/read.js') as typeof import('../../modules/views/history/read.js');
  const given = typeof of === 'string' || 'id' in of ? { id: runIdOf(of) } : queryOfFilter(of);
  const query = validate(historyQuery, given, 'The history');
  await scope.awaitRelay([query.id]);
  const history = await readHistory(storeReader(scope.instance), query);
  await scope.caller.readTasks([...new Set(history?.events.flatMap(({ tasks }) => tasks))]);
  return history;
}

function queryOfFilter(filter: HistoryFilter): object {
  checkOptions('history', filter, { labels: true, since: true, tenant: true, limit: true });
  checkFilter('history', filter);
  const { labels = {}, since, ...rest } = plainTimes(filter);
  return { label: Object.entries(labels).map((label) => label.join('=')), since: since?.toISOString(), ...rest };
}
