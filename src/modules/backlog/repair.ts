// Applies one change to every unfinished task that matches a filter.
//
// Invariant: a task changes only if it was submitted by the cutoff and still matches at its turn, which the store
// checks together with the change. The repair stores nothing else, so it may be interrupted and repeated at any point.
import { waitForAll } from '../../base/async/wait-for-all.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { CoreInstance } from '../../core/instance.js';
import { scheduleOfTask } from '../../core/queue/schedules/rules.js';
import type { Task, TaskState } from '../../core/queue/tasks/contract.js';
import { isWantedTask, rootOfTask } from '../../core/queue/tasks/records.js';
import { stateName } from '../../core/queue/tasks/rules/state-names.js';
import {
  type AsSelected,
  PAGE_BYTES,
  type PagedTask,
  type PageFilter,
  type ReadyTask,
} from '../../core/queue/tasks/store-types.js';
import { eachTask } from '../../core/queue/tasks/views/list.js';
import { MAX_REFUSALS, type RepairReport } from './contract.js';

export type RepairFilter = Omit<PageFilter, 'limit'>;
export type Verdict = 'changed' | 'skipped' | { readonly code: string; readonly why: string };

export interface Outcome {
  readonly verdict: Verdict;
  /** The repair dispatches these. */
  readonly ready?: readonly ReadyTask[];
}

/** The verdict, or the function that changes the task. */
export type Plan = Exclude<Verdict, 'changed'> | ((conditions: AsSelected) => Promise<Outcome>);

export interface TaskChange {
  /** The states to which the change can apply. */
  readonly states: readonly TaskState[];
  /** Reorders the tasks, which are given oldest first. */
  readonly order?: (tasks: PagedTask[]) => Promise<PagedTask[]>;
  /** Changes nothing. The task may be an outline, and out of date. */
  readonly plan: (task: Task) => Promise<Plan>;
  /** For a dry run: how many other tasks would end together with these. */
  readonly countDependents?: (tasks: readonly Task[]) => Promise<number>;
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

/** The number of concurrent changes. The store divides them into short calls, between which it serves other clients. */
const BATCH = 250;
const PAGE = 1000;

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
  const changed: Task[] = [];
  while (report.left > 0 && report.changed < limit && signal?.aborted !== true) {
    const from = ordered.length - report.left;
    const batch = withinBytes(ordered.slice(from, from + Math.min(BATCH, limit - report.changed)));
    await dispatcher.waitForCapacity();
    const verdicts = await changeBatch({ instance, filter, change, isDryRun }, batch);
    for (const [i, verdict] of verdicts.entries()) addVerdict(report, batch[i]!, verdict);
    changed.push(...batch.filter((_, i) => verdicts[i] === 'changed'));
    onProgress?.(from + batch.length, ordered.length);
  }
  if (isDryRun && change.countDependents !== undefined) report.dependents = await change.countDependents(changed);
  return report;
}

/** Ends a batch of large tasks early, since their bodies are in memory together. */
function withinBytes(tasks: readonly PagedTask[]): readonly Task[] {
  let bytes = 0;
  for (const [i, task] of tasks.entries()) {
    bytes += task.bytes ?? 0;
    if (bytes >= PAGE_BYTES) return tasks.slice(0, i + 1);
  }
  return tasks;
}

interface Job {
  readonly instance: CoreInstance;
  readonly filter: RepairFilter & { readonly states: readonly string[] };
  readonly change: TaskChange;
  readonly isDryRun: boolean;
}

/** A refusal may be due to a change since the selection, so only the refused tasks are read again. */
async function changeBatch(job: Job, batch: readonly Task[]): Promise<Verdict[]> {
  const verdicts = await apply(job, batch);
  const refused = batch.filter((_, i) => typeof verdicts[i] !== 'string');
  const current = await waitForAll(refused.map(({ id }) => job.instance.ports.tasks.find(id)));
  // These two cannot change, and `root` may name any member of the tree.
  const changeable = { ...job.filter, root: undefined, text: undefined };
  const matching = current.filter((task): task is Task => task !== undefined && isWantedTask(task, changeable));
  const second = new Map((await apply(job, matching)).map((verdict, i) => [matching[i]!.id, verdict]));
  return verdicts.map((verdict, i) =>
    typeof verdict === 'string' ? verdict : (second.get(batch[i]!.id) ?? 'skipped'),
  );
}

/** All plans come first, so that the changes reach the store in order. */
async function apply({ instance, filter, change, isDryRun }: Job, tasks: readonly Task[]): Promise<Verdict[]> {
  const plans = await waitForAll(tasks.map(change.plan));
  const backlogStates = filter.states.map((state) => (state === 'dispatched' ? 'ready' : state));
  const carryOut = async (plan: Plan, { capability, assigned_to, agent }: Task): Promise<Outcome> => {
    if (typeof plan !== 'function') return { verdict: plan };
    if (isDryRun) return { verdict: 'changed' };
    const holder = filter.agent === undefined ? undefined : agent;
    return plan({ backlogStates, seen: { capability, assignedTo: assigned_to, holder } });
  };
  const outcomes = plans.map((plan, i) => carryOut(plan, tasks[i]!));
  const dispatchInOrder = async (): Promise<void> => {
    for (const outcome of outcomes) instance.taskCommands.release((await outcome).ready ?? []);
  };
  await waitForAll([...outcomes, dispatchInOrder()]);
  return (await Promise.all(outcomes)).map(({ verdict }) => verdict);
}

function statesOf({ states }: RepairFilter, change: TaskChange): readonly string[] {
  const wrong = states?.find((state) => !change.states.includes(state as TaskState));
  if (wrong === undefined) return states ?? change.states;
  const names = [...new Set(change.states.map(stateName))].join(', ');
  throw InvalidInput('The state', `this does not apply to ${stateName(wrong)} tasks; use one of ${names}`);
}

/** The matching tasks, oldest first, and the names of the schedules that have submitted them. */
async function select({ ports }: CoreInstance, filter: RepairFilter, signal: AbortSignal | undefined) {
  const found: PagedTask[] = [];
  const sources = new Set<string | undefined>();
  for await (const task of eachTask(ports.tasks, { ...filter, outline: true, forRepair: true, limit: PAGE })) {
    found.push(task);
    sources.add(scheduleOfTask(rootOfTask(task)));
    if (signal?.aborted) break;
  }
  return { found: found.sort(byAge), sources };
}

/** The tasks of one run compare as equal, and so stay in their order. */
function byAge(a: PagedTask, b: PagedTask): number {
  if (a.submitted_at !== b.submitted_at) return a.submitted_at < b.submitted_at ? -1 : 1;
  if (a.arrival !== b.arrival) return (a.arrival ?? -1) - (b.arrival ?? -1);
  if (a.run !== b.run) return a.run < b.run ? -1 : 1;
  return 0;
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

function addVerdict(report: RepairReport, { id, status }: Task, verdict: Verdict): void {
  report.left -= 1;
  report[typeof verdict === 'string' ? verdict : 'refused'] += 1;
  if (verdict === 'changed') report.states[status] = (report.states[status] ?? 0) + 1;
  else if (verdict !== 'skipped' && report.refused <= MAX_REFUSALS) report.refusals.push({ task: id, ...verdict });
}
