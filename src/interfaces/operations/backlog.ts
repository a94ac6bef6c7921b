// Operations that cancel, move or start all tasks that match a filter.
import { z } from 'zod';
import { name } from '../../base/names.js';
import { gives } from '../../base/validation/named-schemas.js';
import { requireAccess } from '../../core/permissions.js';
import { readLabels } from '../../core/queue/task/labels.js';
import { cancelling, moving, runningNow } from '../../modules/backlog/changes.js';
import { type RepairReport, repairReport } from '../../modules/backlog/contract.js';
import { type RepairFilter, repair, type TaskChange } from '../../modules/backlog/repair.js';
import { type BaseCaller, sdkOperation } from './definition.js';
import { journaled } from './journaled.js';
import { type Scoping, workOf } from './scoping.js';
import { listQuery, taskFilters } from './task-filters.js';

const selection = z
  .strictObject({
    state: listQuery.state,
    capability: listQuery.capability,
    ...taskFilters,
    all: z.literal(true).optional().meta({ description: 'Selects every task. Required if there is no other filter.' }),
  })
  .refine(
    (given) =>
      Object.values(given)
        .flat()
        .some((value) => value !== undefined),
    { error: "it is empty; specify a filter, or 'all' for every task" },
  );
export type TaskSelection = z.output<typeof selection>;

const request = z.strictObject({
  select: selection,
  dry_run: z.boolean().optional().meta({ description: 'Reports what would happen, and changes nothing.' }),
  limit: z.int().min(1).optional().meta({ description: 'The maximum number of tasks to change.' }),
  reason: z.string().trim().min(1).max(500).optional().meta({ description: 'The reason, for the journal.' }),
});
type Request = z.output<typeof request> & { readonly to?: string };

const scope: Scoping<Request> = {
  filters: { in: 'select' },
  work: ({ select: { run, root, parent } }) => [workOf(run), workOf(root), workOf(parent)],
  calls: ({ to }) => [to],
};

const shared = {
  role: 'operator',
  scope,
  description:
    'Tasks that are submitted after the request are not selected. If the caller disconnects, the repair stops. Repeat the request for the rest.',
  output: gives('RepairReport', repairReport),
  answer: 'How many tasks were changed, and why others were refused.',
} as const;

export const cancelTasks = sdkOperation({
  ...shared,
  id: 'cancelTasks',
  path: 'POST /api/v1/backlog/cancel',
  command: 'task cancel',
  summary: 'Cancel the unfinished tasks that match a filter and their descendants, except compensation',
  input: request,
  run: (caller, given) =>
    run('backlog.cancel', caller, given, (filter) =>
      cancelling(caller.client.instance, filter, { by: caller.actor, note: given.reason, scope: caller.origin?.scope }),
    ),
});

export const moveTasks = sdkOperation({
  ...shared,
  id: 'moveTasks',
  path: 'POST /api/v1/backlog/move',
  command: 'task move',
  summary: 'Move the unstarted tasks that match a filter to another capability',
  input: request.extend({ to: name.meta({ description: 'The new capability.' }) }),
  capabilities: ({ to }) => [to],
  run: (caller, given) =>
    run('backlog.move', caller, given, (filter) => moving(caller.client.instance, filter, caller.actor, given.to)),
});

export const runTasksNow = sdkOperation({
  ...shared,
  id: 'runTasksNow',
  path: 'POST /api/v1/backlog/run-now',
  command: 'task run-now',
  summary: 'End the delay of the scheduled and retrying tasks that match a filter',
  input: request,
  run: (caller, given) => run('backlog.run_now', caller, given, () => runningNow(caller.client.instance, caller.actor)),
});

export const operations = [cancelTasks, moveTasks, runTasksNow];

export function filterOf(selection: TaskSelection): RepairFilter {
  const { all: _, id, state, label, assigned_to, pinned_to, source_id, since, until, ...rest } = selection;
  return {
    ...rest,
    ids: id,
    states: state,
    labels: readLabels(label),
    assignedTo: assigned_to,
    pinnedTo: pinned_to,
    sourceId: source_id,
    since: since === undefined ? undefined : Date.parse(since),
    until: until === undefined ? undefined : Date.parse(until),
  };
}

async function run(
  action: string,
  { client: { instance }, actor, label, origin, signal, onProgress }: BaseCaller,
  { select, dry_run: isDryRun = false, limit, reason, to }: Request,
  changeOf: (filter: RepairFilter) => TaskChange | Promise<TaskChange>,
): Promise<RepairReport> {
  const filter = filterOf(select);
  await requireAccess(instance.ports, 'journal', `'${action}'`);
  const change = await changeOf(filter);
  const options = { isDryRun, limit, isScoped: origin?.scope !== undefined, signal, onProgress };
  const work = () => repair(instance, filter, change, options);
  if (isDryRun) return work();
  const entry = {
    actor,
    action,
    object: select.capability ?? 'tasks',
    reason,
    details: { select, to, actor_label: label },
  };
  // Also recorded beforehand, since the process may be killed after it has changed some tasks.
  await instance.ports.journal.append({ ...entry, outcome: 'started' });
  return journaled(instance, entry, work, ({ until, changed, refused, left }) => ({ until, changed, refused, left }));
}
