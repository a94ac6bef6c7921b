// Erases finished trees, with the stages of the walk that erases a tenant (tenancy/tenants/data/walk.ts).
//
// Invariant: the ids are barred before anything is deleted, so erased work never runs again, whatever message, row or
// dead letter remains. Tasks are deleted last, so the same selection finds whatever an interrupted erasure has left.

import { InvalidInput } from '../../../base/errors/errors.js';
import { partitionOf } from '../../../base/partitions.js';
import { sleep } from '../../../base/time/clock.js';
import { ERASE_WORK_ACTION } from '../../../core/journal/chain.js';
import { requireAccess } from '../../../core/permissions.js';
import { isFinal, type Labels } from '../../../core/tasks/contract.js';
import { visitOutbox, visitTransactions } from '../../tenancy/tenants/data/application.js';
import { deleteHistory, historyLines } from '../../tenancy/tenants/data/belongings.js';
import { visitHistories, visitLetters } from '../../tenancy/tenants/data/letters.js';
import { visitQueues } from '../../tenancy/tenants/data/queues.js';
import { visitConversations, visitDecisions, visitEvents } from '../../tenancy/tenants/data/records.js';
import { emptySurvey, type Survey, stopNotifications, stopTasks } from '../../tenancy/tenants/data/stop.js';
import { visitDeliveries, visitMismatches } from '../../tenancy/tenants/data/traces.js';
import { visitNotifications, visitTree, wholeRuns } from '../../tenancy/tenants/data/trees.js';
import { dataOf, type Visit } from '../../tenancy/tenants/data/visit.js';
import { checkStores, QUIET_MS } from '../../tenancy/tenants/data/walk.js';
import type { TenantHost } from '../../tenancy/tenants/ports.js';
import { LABEL, seriesName } from '../../views/throughput/charts/measures.js';
import { MAX_LISTED_ROOTS, type Selection, type WorkErasure, workCounts } from './contract.js';
import { TreeOwnership } from './ownership.js';
import { requireFinished, requireOneSubject, selectRoots, sharedBlobs, tasksOf } from './select.js';

export interface EraseWorkOptions {
  readonly dryRun: boolean;
  readonly actor: string;
  readonly actorLabel?: string | undefined;
  /** Called after each step, with the counts so far. */
  readonly onProgress?: ((erasure: WorkErasure) => void) | undefined;
}

interface TreeVisit extends Visit {
  readonly owns: TreeOwnership;
}

interface Plan {
  /** By root: the ids of its stored tasks. */
  readonly trees: ReadonlyMap<string, readonly string[]>;
  /** The runs and standalone tasks to bar. */
  readonly barred: readonly string[];
  readonly survey: Survey;
}

/** Safe to repeat after an interruption. Rejects with NOT_ERASABLE before it changes anything. */
export async function eraseWork(
  instance: TenantHost,
  selection: Selection,
  options: EraseWorkOptions,
): Promise<WorkErasure> {
  const { dryRun, actor, actorLabel, onProgress } = options;
  const { ports } = instance;
  await requireAccess(ports, 'journal', 'An erasure');
  const data = dataOf(instance);
  const counts = Object.fromEntries(Object.keys(workCounts.shape).map((kind) => [kind, 0])) as WorkErasure['counts'];
  const erasure: WorkErasure = { dry_run: dryRun, status: 'incomplete', roots: [], counts, problems: [] };
  const owns = new TreeOwnership(nameOf(selection), instance, data[0], selection.labels);
  const visit: TreeVisit = {
    instance,
    data,
    owns,
    actor,
    purpose: dryRun ? 'count' : 'erase',
    async found(kind, { count, erase }) {
      instance.ending.throwIfAborted();
      if (!dryRun) await erase?.();
      if (kind in counts) counts[kind as keyof typeof counts] += count;
      onProgress?.(erasure);
    },
    problem: (problem) => void erasure.problems.push(problem),
  };
  const record = async (outcome: string, details?: object): Promise<void> => {
    const entry = { actor, action: ERASE_WORK_ACTION, object: owns.name, outcome };
    if (!dryRun) await ports.journal.append({ ...entry, details: { ...details, actor_label: actorLabel } });
  };

  // A recovery would bring back what it has not reached yet.
  await ports.recovery?.completed();
  await checkStores(visit);
  await instance.inputLabels.load();
  const plan = await planOf(visit, await selectRoots(visit, selection));
  const roots = [...plan.trees].flatMap(([root, tasks]) => (tasks.length > 0 ? [root] : []));
  counts.trees = roots.length;
  erasure.roots = roots.slice(0, MAX_LISTED_ROOTS);
  if (!dryRun) await bar(visit, plan);
  // First, since the journal accepts an erased decision only together with this entry.
  await record('begun');
  await visitRecords(visit, plan);
  // Without the tasks, a repetition could not find what this erasure has not reached.
  if (dryRun || erasure.problems.length === 0)
    for (const [root, own] of plan.trees) counts.shared_blobs += await visitTasks(visit, root, own);
  if (erasure.problems.length === 0) erasure.status = 'completed';
  await record(erasure.status === 'completed' ? 'done' : 'incomplete', { counts });
  return erasure;
}

/** The name in the journal. It omits the values of labels, which may identify a person. */
function nameOf({ id, labels }: Selection): string {
  const names = Object.keys(labels ?? {});
  if (id === undefined ? names.length === 0 : labels !== undefined)
    throw InvalidInput('The erasure', 'give either the id of a task, run or workflow, or at least one label');
  return id ?? `label ${names.join(' ')}`;
}

async function planOf(visit: TreeVisit, roots: readonly string[]): Promise<Plan> {
  const { instance, owns } = visit;
  const [trees, barred, survey] = [new Map<string, string[]>(), new Set<string>(), emptySurvey()];
  for (const root of roots) {
    const tasks = await tasksOf(visit, root);
    const ids = tasks.map(({ id }) => id);
    owns.ids.add(root);
    requireOneSubject(root, tasks, owns.labels ?? {});
    await requireFinished(visit, root, tasks);
    await stopTasks(visit, survey, tasks);
    // A task may have joined a run of another tree.
    const whole = new Set((await wholeRuns(visit, ids)).whole);
    for (const { id, run } of tasks) barred.add(whole.has(run) ? run : id);
    for (const id of ids)
      for await (const line of historyLines(instance, id)) {
        const { entry } = Object(line);
        if (entry?.kind === 'wait' && entry.for === 'vote') owns.votes.add(entry.target);
      }
    trees.set(root, ids);
  }
  for (const id of barred) owns.ids.add(id);
  // A dead letter outlives its task, and only its message shows whose it is.
  await visitLetters({ ...visit, purpose: 'count', found: async () => {} });
  return { trees, barred: [...barred, ...owns.expired, ...owns.refused], survey };
}

async function bar(visit: TreeVisit, { trees, barred }: Plan): Promise<void> {
  const mark = async (isErased: boolean): Promise<void> => {
    for (const [partition, store] of visit.data.entries())
      await store.markErased(
        barred.filter((id) => partitionOf(id) === partition),
        isErased,
      );
  };
  await mark(true);
  // A tree may have been replayed since it was read. It must then be able to finish.
  for (const root of trees.keys()) {
    const tasks = await tasksOf(visit, root);
    if (tasks.every(({ status }) => isFinal(status))) continue;
    await mark(false);
    await requireFinished(visit, root, tasks);
  }
}

/** Visits everything that is attributed to the trees through their tasks. */
async function visitRecords(visit: TreeVisit, { trees, survey }: Plan): Promise<void> {
  const { instance, data, owns, found, purpose } = visit;
  const { schedules, clock, recoveries = [] } = instance.ports;
  await visitOutbox(visit, () => true);
  await stopNotifications(visit, survey);
  if (purpose === 'erase') {
    const waitMs = survey.lastEnd + QUIET_MS - (await schedules.now());
    if (waitMs > 0) await sleep(clock, waitMs);
    for (const store of recoveries) await store.forget(survey.lastEnd + 1);
  }
  if (survey.capabilities.size > 0) await visitQueues(visit, survey);
  await visitEvents(visit);
  await visitDeliveries(visit);
  await visitMismatches(visit);
  await visitDecisions(visit);
  await visitHistories(visit);
  await visitLetters(visit);
  await visitTransactions(visit, 'task', [...[...trees.values()].flat(), ...owns.expired]);
  if (owns.labels !== undefined) await visitSums(visit, owns.labels);
  for (const store of data)
    for await (const some of store.references((id) => owns.work(id))) await found('unique_keys', some);
  await visitNotifications(visit, ({ status }) => isFinal(status));
  await visitConversations(visit);
}

/** Charts and costs are summed by single labels. With several labels, each of those sums also covers other work. */
async function visitSums({ data, found }: Visit, labels: Labels): Promise<void> {
  if (Object.keys(labels).length > 1) return;
  const [name, value] = Object.entries(labels)[0]!;
  await found('chart_series', {
    count: 0,
    erase: () => data[0].deleteSeries(new Set([seriesName(LABEL + name, value)])),
  });
  for (const store of data) for await (const some of store.costs([`label:${name}`, value])) await found('costs', some);
}

/** Resolves to the number of blobs that are kept. */
async function visitTasks(visit: Visit, root: string, own: readonly string[]): Promise<number> {
  const { instance, found } = visit;
  const { charges, workflows } = instance.ports;
  const spared = await sharedBlobs(visit, root, own);
  await found('costs', { count: 0, erase: async () => charges?.anonymize(root) });
  // A history may have no task, or outlive it.
  if (own.length === 0 && (await workflows.find(root)) !== undefined)
    await found('histories', { count: 1, erase: () => deleteHistory(instance, root) });
  await visitTree(visit, { root, own, others: [], isSettled: true, isInUse: false, spared });
  return spared.size;
}
