// Applies one change to every unfinished task that matches a filter.
//
// Invariant: a task changes only if it was submitted by the cutoff and still matches at its turn. Each change is atomic,
// and the repair stores nothing else, so it may be interrupted and repeated at any point.
import { waitForAll } from '../../base/async/wait-for-all.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { CoreInstance } from '../../core/instance.js';
import { scheduleOfTask } from '../../core/queue/schedules/rules.js';
import type { Task, TaskState } from '../../core/queue/tasks/contract.js';
import { isWantedTask, rootOfTask } from '../../core/queue/tasks/records.js';
import { stateName } from '../../core/queue/tasks/rules/state-names.js';
import type { PageFilter } from '../../core/queue/tasks/store-types.js';
import { eachTask } from '../../core/queue/tasks/views/list.js';
import { MAX_REFUSALS, type RepairReport } from './contract.js';

export type RepairFilter = Omit<PageFilter, 'limit'>;
export type Selected = Pick<Task, 'id' | 'status'> & { readonly submittedAt: number; readonly isChild: boolean };
export type Verdict = 'changed' | 'skipped' | { readonly code: string; readonly why: string };

export interface TaskChange {
  /** The states to which the change can apply. */
  readonly states: readonly TaskState[];
  /** Reorders the tasks, which are given oldest first. */
  readonly order?: (tasks: Selected[]) => Promise<Selected[]>;
  /** Changes nothing. Resolves to the verdict, or to the function that changes the task. */
  readonly plan: (task: Task) => Promise<Exclude<Verdict, 'changed'> | (() => Promise<Verdict>)>;
}

export interface RepairOptions {
  readonly isDryRun: boolean;
  /** The maximum number of tasks to change. */
  readonly limit?: number | undefined;
  /** The caller may learn only of the schedules that submitted its tasks. */
  readonly isScoped: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((done: number, of: number) => void) | undefined;
}

/** The number of concurrent changes. Other clients of Redis wait for at most one batch. */
const BATCH = 50;
const PAGE = 500;

export async function repair(
  instance: CoreInstance,
  given: RepairFilter,
  change: TaskChange,
  { isDryRun, limit = Number.POSITIVE_INFINITY, isScoped, signal, onProgress }: RepairOptions,
): Promise<RepairReport> {
  const { ports, dispatcher } = instance;
  const states = statesOf(given, change);
  await ports.recovery?.completed();
  const until = Math.min(given.until ?? Number.POSITIVE_INFINITY, await ports.schedules.now());
  const filter = { ...given, states, until };
  const { found, sources } = await select(instance, filter, signal);
  const ordered = (await change.order?.(found)) ?? found;
  const overflows = isScoped ? [] : [...(await ports.tasks.overflows())];
  const unstored = overflows.reduce(
    (sum, [name, tasks]) => sum + ((filter.capability ?? name) === name ? tasks : 0),
    0,
  );
  const report: RepairReport = {
    dry_run: isDryRun,
    until: new Date(until).toISOString(),
    selected: ordered.length,
    changed: 0,
    states: {},
    skipped: 0,
    refused: 0,
    refusals: [],
    left: ordered.length,
    ...(unstored > 0 && { unstored }),
    schedules: await refillingSchedules(instance, sources, isScoped ? {} : filter),
  };
  // These two cannot change, and `root` may name any member of the tree.
  const changeable = { ...filter, root: undefined, text: undefined };
  const planOf = async ({ id }: Selected) => {
    const task = await ports.tasks.find(id);
    return task !== undefined && isWantedTask(task, changeable) ? change.plan(task) : 'skipped';
  };
  while (report.left > 0 && report.changed < limit && signal?.aborted !== true) {
    const from = ordered.length - report.left;
    const batch = ordered.slice(from, from + Math.min(BATCH, limit - report.changed));
    await dispatcher.waitForCapacity();
    // All plans come first, so that the changes reach the store in order.
    const plans = await waitForAll(batch.map(planOf));
    const verdicts = await waitForAll(
      plans.map(async (plan): Promise<Verdict> => (typeof plan !== 'function' ? plan : isDryRun ? 'changed' : plan())),
    );
    for (const [i, verdict] of verdicts.entries()) addVerdict(report, batch[i]!, verdict);
    onProgress?.(from + batch.length, ordered.length);
  }
  return report;
}

function statesOf({ states }: RepairFilter, change: TaskChange): readonly string[] {
  const wrong = states?.find((state) => !change.states.includes(state as TaskState));
  if (wrong === undefined) return states ?? change.states;
  const names = [...new Set(change.states.map(stateName))].join(', ');
  throw InvalidInput('The state', `this does not apply to ${stateName(wrong)} tasks; use one of ${names}`);
}

/** The matching tasks, oldest first, and the names of the schedules that have submitted them. */
async function select({ ports }: CoreInstance, filter: RepairFilter, signal: AbortSignal | undefined) {
  const found: Selected[] = [];
  const sources = new Set<string | undefined>();
  for await (const task of eachTask(ports.tasks, { ...filter, outline: true, limit: PAGE })) {
    const { id, status, submitted_at, parent } = task;
    found.push({ id, status, submittedAt: Date.parse(submitted_at), isChild: parent !== undefined });
    sources.add(scheduleOfTask(rootOfTask(task)));
    if (signal?.aborted) break;
  }
  return { found: found.sort((a, b) => a.submittedAt - b.submittedAt), sources };
}

async function refillingSchedules(
  { ports }: CoreInstance,
  sources: ReadonlySet<string | undefined>,
  { capability, tenant }: RepairFilter,
): Promise<string[]> {
  const active = (await ports.schedules.list()).filter(({ nextAt }) => nextAt !== undefined).map(({ spec }) => spec);
  return active
    .filter(
      ({ name, task }) =>
        sources.has(name) || (task.capability === capability && task.tenant === (tenant ?? task.tenant)),
    )
    .map(({ name }) => name);
}

function addVerdict(report: RepairReport, { id, status }: Selected, verdict: Verdict): void {
  report.left -= 1;
  report[typeof verdict === 'string' ? verdict : 'refused'] += 1;
  if (verdict === 'changed') report.states[status] = (report.states[status] ?? 0) + 1;
  else if (verdict !== 'skipped' && report.refused <= MAX_REFUSALS) report.refusals.push({ task: id, ...verdict });
}
