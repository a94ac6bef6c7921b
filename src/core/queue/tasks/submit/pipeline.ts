// New work arrives as a single task, a run or a published message, and all of it needs the same checks. submit() lists
// the stages that it passes through. Each kind of submission supplies only what differs: single.ts, run.ts and
// published.ts.

import { BrokerUnavailable, InvalidInput, Throttled } from '../../../../base/errors/errors.js';
import { splitTaskId } from '../../../../base/names.js';
import { checkColocated, isSpread } from '../../../../base/partitions.js';
import { backlogFull } from '../../backlog/caps.js';
import type { BudgetTerms } from '../../budgets/contract.js';
import { checkBudgetTerms, openBudget, openKeyedBudget } from '../../budgets/open.js';
import type { TaskCommandsDeps } from '../commands.js';
import { confine, refuseChosenId, scopeOfSubmission } from '../confine.js';
import type { SingleTaskSpec } from '../contract.js';
import { withInputOffloaded } from '../large-input.js';
import { withDefaults } from '../lineage.js';
import type { Origin } from '../origin.js';
import { atTenantLimits, newRunId } from '../placement.js';
import { oversize } from '../prepare.js';
import type { NewTask } from '../store-types.js';
import { idOfSubmission } from '../tenant-keys.js';
import { closedBy, type Entrance } from '../watermark.js';
import { hasRelativeTime, withAbsoluteTimes } from './relative-times.js';
import { contextOf } from './writer.js';

/** What the caller has asked for. */
export interface SubmitRequest {
  readonly tasks: readonly SingleTaskSpec[];
  readonly terms: BudgetTerms;
  /** The id that the caller chose. */
  readonly id?: string | undefined;
  /** The idempotency key from which the id is derived. */
  readonly key?: string | undefined;
  /** The existing run that the tasks join. */
  readonly appendTo?: string | undefined;
  /** Set if the task comes from a message. 'restored': Muster has accepted it before, and no longer has its record. */
  readonly message?: 'published' | 'restored';
}

export interface Placed {
  /** The id of the standalone task, or of the run. */
  readonly id: string;
  readonly origin: Origin;
  /** The tasks with their defaults, as the caller's credentials allow them. */
  readonly tasks: readonly SingleTaskSpec[];
}

export interface Submission<Answer, Result> {
  readonly request: SubmitRequest;
  /** Refuses or delays the call, and finds the place of the work in its tree. */
  admit(caller: Origin): Promise<Origin>;
  /** Validates the tasks and converts them to records. */
  build(placed: Placed): Promise<NewTask[]>;
  /** Stores all records or none. */
  store(placed: Placed, records: readonly NewTask[], entrance: Entrance): Promise<Answer>;
  /** Throws the error for a refusal. Otherwise copies the records to the backup. */
  conclude(placed: Placed, records: readonly NewTask[], entrance: Entrance, answer: Answer): Promise<Result>;
}

/** Once this resolves, the work cannot be lost. */
export async function submit<Answer, Result>(
  deps: TaskCommandsDeps,
  submission: Submission<Answer, Result>,
  caller: Origin,
): Promise<Result> {
  // An alarm of RabbitMQ ends only if the messages that it already has are consumed.
  if (submission.request.message === undefined) {
    if (deps.bus.state === 'connecting' && deps.bus.reconnected !== undefined) await deps.bus.reconnected();
    checkAccepting(deps);
  }
  const origin = await submission.admit(caller);
  let placed = await place(deps, submission.request, origin);
  if (placed.tasks.some(hasRelativeTime)) placed = await resolveTimes(deps, placed);
  const records = await submission.build(placed);
  const entrance = await provision(deps, submission.request, placed, records);
  const answer = await submission.store(placed, records, entrance);
  return submission.conclude(placed, records, entrance, answer);
}

/** Whether the caller may send the same request again. */
export const isRepeatable = ({ id, key }: SubmitRequest): boolean => (id ?? key) !== undefined;

/** Rejects a submission while RabbitMQ is unavailable. Called first, so that a rejected task is never stored. */
function checkAccepting({ bus }: TaskCommandsDeps): void {
  if (bus.state === 'blocked') throw Throttled('its memory or disk alarm is on');
  if (bus.state !== 'ready') throw BrokerUnavailable('the configured address', `the connection is ${bus.state}`);
}

/** Decides the tenant of each task, and the id, which also selects the partition. */
async function place(deps: TaskCommandsDeps, request: SubmitRequest, origin: Origin): Promise<Placed> {
  if (request.message === 'restored') return { id: request.id!, origin, tasks: request.tasks };
  refuseChosenId(origin.scope, request.id);
  const tasks = request.tasks.map((task) => confine(withDefaults(task, origin), scopeOfSubmission(origin)));
  const { key } = request;
  const given = request.appendTo ?? request.id;
  // A key must always map to the same partition, even if partitions are added.
  const ofKey =
    given === undefined && key !== undefined
      ? await idOfSubmission(deps.tasks, key, tasks[0] ?? {}, origin)
      : undefined;
  let id = given ?? ofKey ?? newRunId(deps, request.tasks, origin);
  if (isSpread(id)) id = await atTenantLimits(deps, id, request.tasks, origin, given === undefined);
  checkColocated(id, request.tasks);
  checkBudgetTerms(request.terms);
  return { id, origin, tasks };
}

/** One reading of the store's clock serves all tasks of a run. */
async function resolveTimes(deps: TaskCommandsDeps, placed: Placed): Promise<Placed> {
  const now = await deps.storeTime();
  return { ...placed, tasks: placed.tasks.map((task) => withAbsoluteTimes(task, now)) };
}

/**
 * Writes what must exist before the tasks: references to artifacts, large inputs, recovered workflows that hold their
 * ids or keys, and the budget. Replaces the records whose input has moved to the blob store.
 */
async function provision(
  deps: TaskCommandsDeps,
  request: SubmitRequest,
  { id, origin }: Placed,
  records: NewTask[],
): Promise<Entrance> {
  const kept = records.flatMap((task) => deps.blobs.keepFor(task.id, task.body) ?? []);
  if (kept.length > 0) await Promise.all(kept);
  for (let i = 0; i < records.length; i++)
    if (oversize(records[i]!, deps.limits) !== undefined)
      records[i] = await withInputOffloaded(deps, records[i]!, contextOf(deps, id, origin).root);
  const { backup } = deps;
  if (backup !== undefined) await Promise.all(records.map((task) => backup.prepare(task, isRepeatable(request))));
  const hasBudget = request.terms.budget !== undefined;
  const entrance = await deps.watermark.entrance(id, origin, hasBudget);
  // A refusal would leave the budget behind.
  const capped =
    hasBudget && entrance.watermark && !isUncapped(request, records[0]!) && (await deps.tasks.fullCap(records));
  if (capped) return closedBy(backlogFull(capped));
  const mayBeKnown = isRepeatable(request) && request.appendTo === undefined;
  if ((hasBudget || (mayBeKnown && origin.root === undefined)) && entrance.refusal === undefined)
    await openRootBudget(deps, id, origin, request.terms, mayBeKnown);
  return entrance;
}

/** No cap refuses such a task: see backlog/caps.ts. */
const isUncapped = ({ message }: SubmitRequest, { orderKey, unique, waitlisted }: NewTask): boolean =>
  waitlisted?.isUncapped === true || (message !== undefined && (orderKey ?? unique?.debounce) !== undefined);

/**
 * Sets the budget of a new root. Throws INVALID_INPUT if the submitter is a handler. With `mayBeKnown`, a task or run
 * with this id may already exist, and then keeps its budget.
 */
async function openRootBudget(
  { tasks, budgets, backup }: TaskCommandsDeps,
  id: string,
  { root, hops = 0 }: Origin,
  terms: BudgetTerms,
  mayBeKnown: boolean,
): Promise<void> {
  if (hops > 0 && root !== undefined)
    throw InvalidInput('The budget', `tasks that a handler submits share the budget of their root '${root}'`);
  const owner = root ?? splitTaskId(id).run;
  if (!mayBeKnown) return openBudget(budgets, owner, terms);
  const isKnown = async (each: string) => ((await tasks.find(each)) ?? (await tasks.findRun(each))) !== undefined;
  await openKeyedBudget(budgets, owner, terms, async (isUsed) => {
    if ((await isKnown(id)) || (owner !== id && (await isKnown(owner)))) return true;
    // A recovery restores the budget before it stores the task.
    return isUsed && (await backup?.recover(owner)) === true;
  });
}
