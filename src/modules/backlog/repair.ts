// Applies one change to every unfinished task that matches a filter.
//
// Invariant: a task changes only if it was submitted by the cutoff and still matches at its turn, which the store
// checks together with the change. A task that it takes from a waitlist is held by a delay until it has been changed, and
// every repair treats a held task as ready. So a repair may be interrupted and repeated at any point.
import { waitForAll } from '../../base/async/wait-for-all.js';
import { InvalidInput } from '../../base/errors/errors.js';
import type { CoreInstance } from '../../core/instance.js';
import type { Admitted } from '../../core/policies/backlog/waitlist/entry.js';
import { HeldWaitlists, type Waitlisted } from '../../core/policies/backlog/waitlist/held.js';
import type { AsSelected } from '../../core/queue/graph/cancellation/store.js';
import { rootOfTask } from '../../core/queue/task/lineage.js';
import type { ReadyTask } from '../../core/queue/task/store-types.js';
import { scheduleOfTask } from '../../core/schedules/rules.js';
import type { Task, TaskState } from '../../core/tasks/contract.js';
import { isWantedTask } from '../../core/tasks/queries/records.js';
import { PAGE_BYTES, type PagedTask, type PageFilter } from '../../core/tasks/queries/store.js';
import { stateName } from '../../core/tasks/rules/state-names.js';
import { waitForIngest } from '../../core/tasks/unstored.js';
import { eachTask } from '../../core/tasks/views/list.js';
import type { RepairReport } from './contract.js';
import { Tally, type TallyOptions, type Verdict } from './tally.js';

export type RepairFilter = Omit<PageFilter, 'limit'>;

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
  /** Counts the other tasks that end together with the changed ones. The first two are forecasts for a dry run. */
  readonly dependents?: {
    readonly ofStored: (tasks: readonly Task[]) => Promise<number>;
    readonly ofWaitlisted: (message: Waitlisted) => number;
    readonly ended: () => number;
  };
}

export interface RepairOptions extends TallyOptions {
  /** The caller may learn only of its own tasks, and of the schedules that submitted them. */
  readonly isScoped: boolean;
}

/** The number of concurrent changes. The store divides them into short calls, between which it serves other clients. */
const BATCH = 250;
const PAGE = 1000;

export async function repair(
  instance: CoreInstance,
  given: RepairFilter,
  change: TaskChange,
  options: RepairOptions,
): Promise<RepairReport> {
  const { ports } = instance;
  const { isDryRun, isScoped, signal } = options;
  const states = statesOf(given, change);
  await ports.recovery?.completed();
  const notIngested = await waitForIngest(instance, signal);
  const now = await ports.schedules.now();
  const until = Math.min(given.until ?? Number.POSITIVE_INFINITY, now);
  const filter = { ...given, states, until };
  const waitlists = await HeldWaitlists.open(instance, filter);
  try {
    const { found, sources } = await select(instance, filter, signal);
    const schedules = await refillingSchedules(instance, sources, isScoped ? {} : filter);
    const tally = new Tally(options, { until, schedules, size: found.length + waitlists.size });
    const job = { instance, filter, change, isDryRun, tally };
    await changeStored(job, found);
    const waitlistedDependents = await changeWaitlisted(job, waitlists);
    if (waitlists.size > 0) {
      // A manager may have stored some between the selection and their turn.
      const { found: current } = await select(instance, filter, signal);
      await changeStored(job, tally.unselected(current));
    }
    const { report } = tally;
    const { dependents } = change;
    if (isDryRun && dependents !== undefined)
      report.dependents =
        waitlistedDependents + (await dependents.ofStored(found.filter(({ id }) => tally.hasChanged(id))));
    else if (dependents?.ended()) report.dependents = dependents.ended();
    if (isScoped) return report;
    const unstored =
      notIngested.unstored + (await waitlists.missed()) + (await countOverflow(instance, filter.capability));
    if (unstored > 0) report.unstored = unstored;
    if (notIngested.unrouted > 0) report.unrouted = notIngested.unrouted;
    return report;
  } finally {
    waitlists.close();
  }
}

/** The published tasks that a cap has refused, and that could not be waitlisted. */
async function countOverflow({ ports }: CoreInstance, capability: string | undefined): Promise<number> {
  const overflows = [...(await ports.tasks.overflows())];
  return overflows.reduce((sum, [name, tasks]) => sum + ((capability ?? name) === name ? tasks : 0), 0);
}

/** Ends a batch of large tasks early, since their bodies are in memory together. */
function withinBytes(tasks: readonly PagedTask[]): readonly PagedTask[] {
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
  readonly tally: Tally;
}

async function changeStored(job: Job, found: PagedTask[]): Promise<void> {
  const { instance, change, tally } = job;
  const ordered = (await change.order?.(found)) ?? found;
  tally.select(ordered);
  for (let from = 0; from < ordered.length && tally.room > 0;) {
    const batch = withinBytes(ordered.slice(from, from + Math.min(BATCH, tally.room)));
    await instance.dispatcher.waitForCapacity();
    tally.add(batch, await changeBatch(job, batch));
    if (!job.isDryRun)
      await resume(
        instance,
        batch.filter(({ id, isHeld }) => isHeld && tally.hasChanged(id)),
      );
    tally.advance(batch.length);
    from += batch.length;
  }
}

/** In a dry run, resolves to the number of dependents that would end. */
async function changeWaitlisted(job: Job, waitlists: HeldWaitlists): Promise<number> {
  const { instance, change, isDryRun, tally } = job;
  let dependents = 0;
  // A change with its own order does not need the oldest first.
  const isSorted = !isDryRun && change.order === undefined;
  for await (const { found, read } of waitlists.matches(BATCH, isSorted)) {
    const taken: Waitlisted[] = [];
    let { room } = tally;
    for (const message of found) {
      const outlines = tally.unselected(message.outlines);
      // A run is stored whole, so it stays waitlisted unless the limit allows all of its changes.
      const fits = outlines.length <= room;
      if (fits) room -= outlines.length;
      if (isDryRun || !fits) tally.select(outlines);
      if (!fits || outlines.length === 0) continue;
      if (isDryRun) {
        tally.add(outlines, Array(outlines.length).fill('changed'));
        dependents += change.dependents?.ofWaitlisted(message) ?? 0;
      } else taken.push(message);
    }
    if (taken.length > 0) {
      await instance.dispatcher.waitForCapacity();
      const heldUntil = await waitlists.holdingTime();
      await changeHeld(job, await waitlists.store(taken, heldUntil), heldUntil);
    }
    tally.advance(read);
    if (tally.isAborted) break;
  }
  return dependents;
}

/** Changes the tasks that were just stored from a waitlist, and then lets them start. */
async function changeHeld(job: Job, stored: readonly Admitted[], heldUntil: number): Promise<void> {
  const { instance, change, tally } = job;
  const { tasks } = instance.ports;
  const records = (await waitForAll(stored.map(({ id }) => tasks.find(id)))).filter((task) => task !== undefined);
  const isHeld = ({ due_at = '' }: Task): boolean => Date.parse(due_at) === heldUntil;
  const selected = records.map((task) => asSelected({ ...task, isHeld: isHeld(task) }));
  // A run counts as submitted now, and its message has passed the cutoff already.
  const filter = { ...job.filter, since: undefined, until: undefined };
  const matching = tally.unselected(selected.filter((task) => isWantedTask(task, filter)));
  const batch = (await change.order?.(matching)) ?? matching;
  tally.select(batch);
  tally.add(batch, await changeBatch({ ...job, filter }, batch));
  await resume(instance, records.filter(isHeld));
  instance.taskCommands.release(stored.flatMap(({ id, ready }) => (ready && !tally.hasChanged(id) ? ready : [])));
}

const asSelected = (task: PagedTask): PagedTask =>
  task.isHeld && task.status === 'scheduled' ? { ...task, status: 'ready' } : task;

async function resume({ ports, taskCommands }: CoreInstance, held: readonly Task[]): Promise<void> {
  const resumed = await waitForAll(held.map(({ id }) => ports.tasks.runNow(id, { backlogStates: ['scheduled'] })));
  taskCommands.release(resumed.flatMap(({ ready }) => ready));
}

/** A refusal may be due to a change since the selection, so only the refused tasks are read again. */
async function changeBatch(job: Job, batch: readonly PagedTask[]): Promise<Verdict[]> {
  const verdicts = await apply(job, batch);
  const refused = batch.filter((_, i) => typeof verdicts[i] !== 'string');
  const current = await waitForAll(refused.map(({ id }) => job.instance.ports.tasks.find(id)));
  // These two cannot change, and `root` may name any member of the tree.
  const changeable = { ...job.filter, root: undefined, text: undefined };
  const matching = current
    .flatMap((task, i) => (task === undefined ? [] : asSelected({ ...task, isHeld: refused[i]!.isHeld })))
    .filter((task) => isWantedTask(task, changeable));
  const second = new Map((await apply(job, matching)).map((verdict, i) => [matching[i]!.id, verdict]));
  return verdicts.map((verdict, i) =>
    typeof verdict === 'string' ? verdict : (second.get(batch[i]!.id) ?? 'skipped'),
  );
}

/** All plans come first, so that the changes reach the store in order. */
async function apply({ instance, filter, change, isDryRun }: Job, tasks: readonly PagedTask[]): Promise<Verdict[]> {
  const plans = await waitForAll(tasks.map(change.plan));
  const backlogStates = filter.states.map((state) => (state === 'dispatched' ? 'ready' : state));
  const carryOut = async (plan: Plan, { capability, assigned_to, agent, isHeld }: PagedTask): Promise<Outcome> => {
    if (typeof plan !== 'function') return { verdict: plan };
    if (isDryRun) return { verdict: 'changed' };
    const holder = filter.agent === undefined ? undefined : agent;
    const states = isHeld ? [...backlogStates, 'scheduled'] : backlogStates;
    return plan({ backlogStates: states, seen: { capability, assignedTo: assigned_to, holder } });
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
async function select({ ports }: CoreInstance, filter: Job['filter'], signal: AbortSignal | undefined) {
  const found: PagedTask[] = [];
  const sources = new Set<string | undefined>();
  const states = filter.states.includes('ready') ? [...new Set([...filter.states, 'scheduled'])] : filter.states;
  for await (const stored of eachTask(ports.tasks, {
    ...filter,
    states,
    outline: true,
    forRepair: true,
    limit: PAGE,
  })) {
    const task = asSelected(stored);
    if (filter.states.includes(task.status)) {
      found.push(task);
      sources.add(scheduleOfTask(rootOfTask(task)));
    }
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
