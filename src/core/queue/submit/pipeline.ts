// New work arrives as a single task, a run or a published message, and all of it needs the same checks. submit() lists
// the stages that it passes through. Each kind of submission supplies only what differs: single.ts, run.ts and
// published.ts.

import { BrokerUnavailable, Throttled } from '../../../base/errors/errors.js';
import { checkColocated, isSpread } from '../../../base/partitions.js';
import type { QueueCommandsDeps } from '../deps.js';
import { withInputOffloaded } from '../task/large-input.js';
import { withDefaults } from '../task/lineage.js';
import type { Origin } from '../task/origin.js';
import { confine, refuseChosenId, scopeOfSubmission } from './confine.js';
import { atTenantLimits, newRunId } from './placement.js';
import { oversize } from './prepare.js';
import { hasRelativeTime, withAbsoluteTimes } from './relative-times.js';
import { isRepeatable, type Placed, type SubmitRequest, writesFirst } from './request.js';
import type { NewTask } from './store.js';
import { idOfSubmission } from './tenant-keys.js';
import { closedBy, type Entrance } from './watermark.js';
import { checkDepth, contextOf } from './writer.js';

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
  deps: QueueCommandsDeps,
  submission: Submission<Answer, Result>,
  caller: Origin,
): Promise<Result> {
  // An alarm of RabbitMQ ends only if the messages that it already has are consumed.
  if (submission.request.message === undefined) {
    if (deps.bus.state === 'connecting' && deps.bus.reconnected !== undefined) await deps.bus.reconnected();
    checkAccepting(deps);
  }
  for (const policy of deps.policies) {
    const loading = policy.load?.();
    if (loading !== undefined) await loading;
  }
  const origin = await submission.admit(caller);
  let placed = await place(deps, submission.request, origin);
  if ((placed.origin.hops ?? 0) > 0 && submission.request.message !== 'restored') await checkDepth(deps, placed.origin);
  if (placed.tasks.some(hasRelativeTime)) placed = await resolveTimes(deps, placed);
  const records = await submission.build(placed);
  const entrance = await provision(deps, submission.request, placed, records);
  const answer = await submission.store(placed, records, entrance);
  return submission.conclude(placed, records, entrance, answer);
}

/** Rejects a submission while RabbitMQ is unavailable. Called first, so that a rejected task is never stored. */
function checkAccepting({ bus }: QueueCommandsDeps): void {
  if (bus.state === 'blocked') throw Throttled('its memory or disk alarm is on');
  if (bus.state !== 'ready') throw BrokerUnavailable('the configured address', `the connection is ${bus.state}`);
}

/** Decides the tenant of each task, and the id, which also selects the partition. */
async function place(deps: QueueCommandsDeps, request: SubmitRequest, origin: Origin): Promise<Placed> {
  if (request.message === 'restored') return { id: request.id!, origin, tasks: request.tasks };
  refuseChosenId(origin.scope, request.id);
  const tasks = request.tasks.map((task) =>
    confine(withDefaults(task, origin), scopeOfSubmission(origin), deps.policies),
  );
  const { key } = request;
  const given = request.appendTo ?? request.id;
  // A key must always map to the same partition, even if partitions are added.
  const ofKey =
    given === undefined && key !== undefined
      ? await idOfSubmission(deps.tasks, key, tasks[0] ?? {}, origin)
      : undefined;
  // The unique key of a run confines it to the first partition, as that of a task would.
  const { unique } = request;
  const needs = unique === undefined ? request.tasks : [{ ...request.tasks[0]!, unique }];
  let id = given ?? ofKey ?? newRunId(deps, needs, origin);
  if (isSpread(id)) id = await atTenantLimits(deps, id, request.tasks, origin, given === undefined);
  checkColocated(id, needs);
  for (const policy of deps.policies) policy.check?.(request);
  return { id, origin, tasks };
}

/** One reading of the store's clock serves all tasks of a run. */
async function resolveTimes(deps: QueueCommandsDeps, placed: Placed): Promise<Placed> {
  const now = await deps.storeTime();
  return { ...placed, tasks: placed.tasks.map((task) => withAbsoluteTimes(task, now)) };
}

/**
 * Writes what must exist before the tasks: references to artifacts, large inputs, recovered workflows that hold their
 * ids or keys, and what the policies need. Replaces the records whose input has moved to the blob store.
 */
async function provision(
  deps: QueueCommandsDeps,
  request: SubmitRequest,
  placed: Placed,
  records: NewTask[],
): Promise<Entrance> {
  const { id, origin } = placed;
  const kept = records.flatMap((task) => deps.blobs.keepFor(task.id, task.body) ?? []);
  if (kept.length > 0) await Promise.all(kept);
  for (let i = 0; i < records.length; i++)
    if (oversize(records[i]!, deps.limits) !== undefined)
      records[i] = await withInputOffloaded(deps, records[i]!, contextOf(deps, id, origin).root);
  const { backup } = deps;
  if (backup !== undefined) await Promise.all(records.map((task) => backup.prepare(task, isRepeatable(request))));
  const entrance = await deps.watermark.entrance(id, origin, writesFirst(request));
  if (entrance.refusal !== undefined) return entrance;
  const submission = { ...placed, request, records, entrance, backup };
  for (const policy of deps.policies) {
    const pending = policy.provision?.(deps.stores, submission);
    const refusal = pending && (await pending);
    if (refusal !== undefined) return closedBy(refusal);
  }
  return entrance;
}
