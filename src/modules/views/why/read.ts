// Reads the snapshot from which rules/why.ts explains a task's state, for `muster task why`.

import { type ErrorRecord, errorRecord } from '../../../base/errors/record.js';
import { inBatches } from '../../../base/in-batches.js';
import { agentOf } from '../../../base/instances.js';
import { mayAccess } from '../../../core/permissions.js';
import { totalsByCap } from '../../../core/policies/backlog/waitlist/store.js';
import { tenantOf } from '../../../core/policies/breakers/contract.js';
import { fleetWideBreakers } from '../../../core/policies/breakers/rules.js';
import { approvalKeyOf } from '../../../core/policies/budgets/rules.js';
import type { StoredBudget } from '../../../core/policies/budgets/store.js';
import type { LockState } from '../../../core/policies/locks/store.js';
import { standingOf } from '../../../core/policies/releases/rules.js';
import { markOver } from '../../../core/queue/graph/cancellation/members.js';
import { rootOfTask } from '../../../core/queue/task/lineage.js';
import { findOrSurvivor } from '../../../core/queue/task/merged.js';
import { isCompensation } from '../../../core/queue/task/rules/of-workflow.js';
import { APPROVAL, FIXED_OUTCOME, ORDER, REPLACED } from '../../../core/queue/task/rules/reserved-keys.js';
import type { CoreReader } from '../../../core/stores.js';
import { dataTermsOf, questionsOf } from '../../../core/tasks/approvals/questions.js';
import { isFinal, isSkipped, type Task } from '../../../core/tasks/contract.js';
import { findRefusal, refusalText } from '../../../core/tasks/refusals.js';
import { remedyCommand } from '../../../core/tasks/replay/advice.js';
import { Ancestry } from '../../../core/tasks/replay/ancestry.js';
import { findSupersededTask } from '../../../core/tasks/replay/superseded.js';
import { quotedFailure } from '../../../core/tasks/rules/error-line.js';
import { readFixedOutcome } from '../../../core/tasks/views/fixed-outcome.js';
import { eachTask } from '../../../core/tasks/views/list.js';
import { withMaxAttempts } from '../../../core/tasks/views/max-attempts.js';
import { withAlarm } from '../../../core/worker/outages/alarms.js';
import { pendingTasksOf } from '../../database/outbox/state.js';
import { awaitsSuperseded } from '../../dead-letters/superseded.js';
import { tasksWithPaths } from '../tree/paths.js';
import { approvalBelow } from './approval-below.js';
import { positionOf, readQueue } from './position.js';
import { budgetWaitOf } from './rules/budget.js';
import type { Relative, Why, WhySnapshot } from './rules/snapshot.js';
import { splitByFit } from './rules/unfit.js';
import { why } from './rules/why.js';

const MAX_RELATIVES = 100;

interface Shared {
  readonly ancestry: Ancestry;
  fleet?: Promise<Fleet>;
  /** By task that has ended with a dependency: the task that failed first. */
  readonly origins: Map<string, Task>;
}

const shared = new WeakMap<CoreReader, Shared>();
const sharedBy = (stores: CoreReader): Shared =>
  shared.get(stores) ?? { ancestry: new Ancestry(stores), origins: new Map() };

/** For explaining many tasks of one run at one moment: explanations from these stores share what they have read. */
export function sharingReads<Stores extends CoreReader>(given: Stores): Stores {
  const stores = { ...given };
  shared.set(stores, sharedBy(stores));
  return stores;
}

/** Explains a task's state. Given a run id, explains the task that is delaying the run. */
export async function explain(stores: CoreReader, id: string): Promise<Why> {
  const run = await stores.tasks.findRun(id.split('.', 1)[0]!);
  const task = run?.status === 'open' ? undefined : await findOrSurvivor(stores.tasks, id);
  if (task === undefined && run !== undefined && run.status !== 'open' && !id.includes('.')) {
    const cause = await findBlocker(stores, id);
    const whole = cause === undefined ? undefined : await stores.tasks.find(cause.id);
    if (whole !== undefined) return why(await snapshotOf(stores, whole.id, whole));
  }
  if (task !== undefined) return why(await snapshotOf(stores, task.id, task));
  const whereabouts = run === undefined ? await pendingTasksOf(stores).locate(id) : undefined;
  const relayed = whereabouts === 'stored' ? await findOrSurvivor(stores.tasks, id) : undefined;
  if (relayed !== undefined) return why(await snapshotOf(stores, relayed.id, relayed));
  const holder = run === undefined ? await stores.tasks.survivorOf(id) : undefined;
  if (holder !== undefined) return explain(stores, holder);
  const refusal = run === undefined ? await findRefusal(stores.letters, id) : undefined;
  return why({
    ...(await readFleet(stores)),
    id,
    whereabouts,
    fullCaps: whereabouts === 'nowhere' ? [...totalsByCap(await stores.tasks.waitlists()).keys()] : [],
    refusal: refusal && refusalText(refusal),
    open: run?.status === 'open',
    dependencies: [],
    ...NONE_AHEAD,
  });
}

const NONE_AHEAD = { ahead: { byClass: [0, 0, 0, 0], atLeast: false }, paused: false, broker: 'ready' } as const;

/** The states in which a task can delay its run, most relevant first. */
const BLOCKING_STATES = [
  'ready',
  'dispatched',
  'retrying',
  'running',
  'limited',
  'scheduled',
  'blocked',
  'suspended',
] as const;

/** Whether the task is blocked only by other tasks, one of which is the actual cause. */
const isBehindAnother = ({ status, waiting_for: targets }: Task): boolean =>
  status === 'blocked' &&
  targets.length > 0 &&
  !targets.some((target) => target.startsWith('#') && target !== FIXED_OUTCOME);

/** The task that a run waits for. If the run has ended, the task that failed first. */
async function findBlocker({ tasks }: CoreReader, run: string): Promise<Task | undefined> {
  let best: Task | undefined;
  for await (const task of eachTask(tasks, { run, outline: true, limit: Number.POSITIVE_INFINITY })) {
    if (best === undefined || rankOf(task) < rankOf(best) || (best.status === 'completed' && !isSkipped(task)))
      best = task;
    if (rankOf(best) === 0) break;
  }
  return best;
}

/** Lower for a task that says more about its run. */
function rankOf(task: Task): number {
  const { length } = BLOCKING_STATES;
  if (task.status === 'completed' || isSkipped(task)) return length + 2;
  if (isBehindAnother(task) || task.reason?.startsWith('dependency_')) return length + 1;
  return isFinal(task.status) ? length : BLOCKING_STATES.indexOf(task.status as never);
}

type Fleet = Pick<WhySnapshot, 'nowMs' | 'agents' | 'managers' | 'leaseMs' | 'heartbeatMs'>;

async function readFleet({ agents, config, now }: CoreReader): Promise<Fleet> {
  const [nowMs, records, managers] = await Promise.all([now(), agents.all(), agents.managers()]);
  const { MUSTER_LEASE_MS: leaseMs, MUSTER_HEARTBEAT_MS: heartbeatMs } = config;
  return { nowMs, agents: records, managers: managers.length, leaseMs, heartbeatMs };
}

async function snapshotOf(stores: CoreReader, id: string, task: Task): Promise<WhySnapshot> {
  const waiting = task.status === 'ready' || task.status === 'dispatched';
  const known = sharedBy(stores);
  known.fleet ??= readFleet(stores);
  const [fleet, paused, broker, dependencies, origin, limited, locks, rule, question] = await Promise.all([
    known.fleet,
    stores.agents.pauses(),
    waiting ? stores.broker().then((own) => withAlarm(own, stores.alarms)) : ('ready' as const),
    dependenciesOf(stores, task),
    task.reason?.startsWith('dependency_') === true ? firstFailure(stores, task) : quotedOrigin(stores, task),
    task.status === 'limited' ? limitOf(stores, task) : undefined,
    locksOf(stores, task),
    task.status === 'blocked' && task.risk !== undefined ? stores.risks.rule(task.capability) : undefined,
    questionOf(stores, task),
  ]);
  const releases = waiting && fleet.agents.some(({ release }) => release) ? await stores.releases.all() : [];
  const place = waiting ? await readQueue(stores, task) : undefined;
  // Its run, its parent or a canary may have tied an unpinned task to a release.
  const chosen = place?.own.pinnedTo;
  const release = chosen ?? standingOf(task.capability, fleet.agents, releases).current;
  const breaker = waiting ? await breakerOf(stores, task, release) : undefined;
  const surroundings = { ...fleet, releases, paused, hasOpenBreaker: breaker !== undefined };
  const position = place ? await positionOf(stores, place, surroundings) : { ahead: NONE_AHEAD.ahead };
  const mark = task.status === 'completed' || task.status === 'dead' ? undefined : await markOver(stores.tasks, task);
  const budget = await budgetQuestionOf(stores, task, dependencies);
  const isExplained = mark !== undefined || budget.budgetAsk !== undefined;
  return {
    ...fleet,
    ...(waiting &&
      splitByFit(chosen === undefined ? task : { ...task, release: chosen, pinned: true }, fleet.agents, releases)),
    id,
    task: await withMaxAttempts(stores, task),
    fixed: (await readFixedOutcome(stores.tasks, task))?.status,
    path: (await tasksWithPaths(stores.tasks, [task]))[0]?.path,
    paused: paused.has(task.capability),
    pause: paused.get(task.capability),
    breaker,
    ...position,
    broker,
    dependencies,
    origin: origin && relative(origin),
    originNeedsRemedy: origin !== undefined && needsRemedy(origin),
    limited,
    locks,
    threshold: rule?.threshold,
    mark,
    outage: task.status === 'running' ? await stores.outageWaits.find(task.id) : undefined,
    failedReply: isFinal(task.status) ? await stores.tasks.failedReply(task.id) : undefined,
    ...(await supersededOf(stores, task)),
    openApproval: isExplained ? undefined : await openApprovalOf(stores, task, fleet.nowMs),
    ...question,
    order: task.waiting_for.includes(ORDER) ? await orderOf(stores, task) : undefined,
    replaced: task.waiting_for.includes(REPLACED) ? await replacedOf(stores, task) : undefined,
    ...budget,
  };
}

/** The task is explained even while PostgreSQL is unavailable. A replay checks for itself. */
async function supersededOf(
  stores: CoreReader,
  task: Task,
): Promise<Pick<WhySnapshot, 'superseded' | 'awaitsSuperseded'>> {
  if (task.status !== 'dead' || task.retired_by !== undefined) return {};
  try {
    const superseded = await findSupersededTask(sharedBy(stores).ancestry, task.id);
    if (superseded) return { superseded };
    return { awaitsSuperseded: (await mayAccess(stores, 'deadLetters')) && (await awaitsSuperseded(stores, task)) };
  } catch (error) {
    if (errorRecord(error).code === 'STORE_UNAVAILABLE') return {};
    throw error;
  }
}

async function openApprovalOf({ tasks }: CoreReader, task: Task, now: number): Promise<WhySnapshot['openApproval']> {
  if (task.attempt === 0 || isFinal(task.status)) return undefined;
  const isSuspendedForOwn = task.waiting_for.some((target) => target.startsWith(APPROVAL));
  const [own] = isSuspendedForOwn ? [] : await questionsOf(tasks, task, now);
  return own === undefined ? approvalBelow(tasks, task, now) : { ...own, task: task.id };
}

/** The task in which a nested failure began, unless it has been replayed since. */
async function quotedOrigin({ tasks }: CoreReader, { status, error }: Task): Promise<Task | undefined> {
  const failure = status === 'dead' ? quotedFailure(error?.message ?? '') : undefined;
  const origin = failure && (await tasks.find(failure.task));
  if (failure === undefined || origin?.error === undefined) return undefined;
  const { message } = origin.error;
  return message.startsWith(failure.quoted) || failure.quoted.startsWith(message) ? origin : undefined;
}

async function budgetQuestionOf(
  { budgets }: CoreReader,
  task: Task,
  dependencies: readonly Relative[],
): Promise<Partial<WhySnapshot>> {
  const wait = budgetWaitOf(task);
  const waitsOnlyForTasks = task.status === 'suspended' && !task.waiting_for.some((target) => target.startsWith('#'));
  if (task.budgeted && waitsOnlyForTasks && dependencies.some(({ status }) => status === 'suspended'))
    return budgetAskOf(await budgets.find(rootOfTask(task)));
  const budget = wait && (await budgets.find(wait.root));
  return budget?.tenant === undefined ? budgetAskOf(budget) : { tenantBudget: budget };
}

function budgetAskOf(budget: StoredBudget | undefined): Partial<WhySnapshot> {
  if (budget?.asker === undefined) return {};
  const budgetAsk = { task: budget.asker, key: approvalKeyOf(budget.round) };
  return { budgetAsk, question: budget.offers.at(-1)?.question };
}

async function orderOf({ tasks }: CoreReader, { id, order_key }: Task): Promise<WhySnapshot['order']> {
  const place = await tasks.placeInOrder(id, order_key!);
  const head = place === undefined || place.ahead === 0 ? undefined : await tasks.find(place.head);
  return head && { head: relative(head), ahead: place!.ahead };
}

async function replacedOf({ tasks }: CoreReader, { id }: Task): Promise<WhySnapshot['replaced']> {
  const awaited = new Set(Object.values(await tasks.replacements()));
  const target = (await tasks.waitOf(id, 10))?.targets.find((one) => awaited.has(one));
  const task = target === undefined ? undefined : await tasks.find(target);
  return task && { ...relative(task), agent: task.agent };
}

/** The handler's question for the approver. */
async function questionOf({ tasks }: CoreReader, task: Task): Promise<Pick<WhySnapshot, 'question' | 'dataTerms'>> {
  const approval = task.waiting_for.find((target) => target.startsWith(`${APPROVAL}:`));
  if (task.status !== 'suspended' || approval === undefined) return {};
  const key = approval.slice(APPROVAL.length + 1);
  const [question, dataTerms] = await Promise.all([tasks.question(task.id, key), dataTermsOf(tasks, task.id, key)]);
  return { question, dataTerms };
}

/** The open breaker of the task's capability, or else that of its tenant, or of the service that it waits for. */
async function breakerOf(
  { breakers }: CoreReader,
  task: Task,
  release: string | undefined,
): Promise<WhySnapshot['breaker']> {
  const { id, capability, tenant, parameters, waits_for_breaker: service } = task;
  if (isCompensation(id, parameters)) return undefined;
  const all = await breakers.list();
  const find = (name: string) =>
    all.find((breaker) => breaker.name === name && breaker.state?.state !== 'closed')?.state;
  const name = fleetWideBreakers(capability, tenant, release).find(find);
  if (name !== undefined) return { ...find(name)!, name, tenant: tenantOf(name)?.tenant };
  const ofService = service === undefined ? undefined : find(service);
  return ofService && { ...ofService, name: service!, service };
}

/** The limit at which the task waits and its position there, or undefined if it waits at none. */
async function limitOf({ limits }: CoreReader, task: Task): Promise<WhySnapshot['limited']> {
  const place = task.limits === undefined ? undefined : await limits.place(task.id);
  const seen = place && (await limits.find(place.limit));
  return seen && { seen, place: place! };
}

const MAX_LOCKS = 100;

/** The held locks that a limited task needs, or the locks that a running handler waits for. */
async function locksOf({ locks }: CoreReader, task: Task): Promise<readonly LockState[]> {
  if (task.status === 'running' && task.agent !== undefined) {
    const own = await locks.list({ agent: agentOf(task.agent), task: task.id }, MAX_LOCKS);
    return own.filter(({ line }) => line.some((party) => party.task === task.id));
  }
  if (task.status !== 'limited') return [];
  const found = await Promise.all((task.locks ?? []).map((lock) => locks.find(lock)));
  return found.filter((state) => state !== undefined && state.holders.length > 0) as LockState[];
}

/** The dependencies that the task waits for, or waited for; completed ones last. */
async function dependenciesOf(stores: CoreReader, task: Task): Promise<Relative[]> {
  const keys = task.waiting_for.filter((key) => !key.startsWith('#'));
  const wanted = keys.length > 0 ? keys : isFinal(task.status) ? task.after.map((edge) => edge.task) : [];
  const found = task.status === 'suspended' ? await loadAll(stores, wanted) : await load(stores, task.run, wanted);
  return found.map(relative).sort((a, b) => Number(a.status === 'completed') - Number(b.status === 'completed'));
}

/** Follows failed dependencies back to the task that failed first. */
async function firstFailure(stores: CoreReader, task: Task): Promise<Task | undefined> {
  const { origins } = sharedBy(stores);
  const passed = new Set<string>();
  let at = task;
  while (!origins.has(at.id) && !passed.has(at.id)) {
    passed.add(at.id);
    at = (await failedDependency(stores, at)) ?? at;
  }
  const origin = origins.get(at.id) ?? at;
  for (const id of passed) origins.set(id, origin);
  return origin.id === task.id ? undefined : origin;
}

/** Prefers a dependency that has failed by itself. */
async function failedDependency(stores: CoreReader, { run, after }: Task): Promise<Task | undefined> {
  const keys = after.map((edge) => edge.task);
  for (const batch of inBatches(keys, MAX_RELATIVES)) {
    const some = await load(stores, run, batch);
    const failed = some.filter((one) => one.status === 'dead' || (one.status === 'cancelled' && !isSkipped(one)));
    if (failed.length > 0) return failed.find(({ reason }) => reason?.startsWith('dependency_') !== true) ?? failed[0];
  }
  return undefined;
}

const needsRemedy = ({ id, reason, error }: Task): boolean =>
  remedyCommand({ task: id, reason, error: error as ErrorRecord | undefined }) !== undefined;

const load = (stores: CoreReader, run: string, keys: readonly string[]): Promise<Task[]> =>
  loadAll(
    stores,
    keys.map((key) => `${run}.${key}`),
  );

async function loadAll({ tasks }: CoreReader, ids: readonly string[]): Promise<Task[]> {
  const found = await Promise.all(ids.slice(0, MAX_RELATIVES).map((id) => tasks.find(id)));
  return found.filter((task) => task !== undefined);
}

function relative({ id, step, status, reason, error }: Task): Relative {
  return {
    id,
    ...(step !== undefined && { step }),
    status,
    reason,
    ...(error === undefined ? {} : { error: error.message }),
  };
}
