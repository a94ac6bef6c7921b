// Submission on behalf of a task by a caller that has no handler context: an HTTP, MCP or bus-only agent, or a script.

import { InvalidInput } from '../../../base/errors/errors.js';
import { agentOf } from '../../../base/instances.js';
import { taskId } from '../../../base/names.js';
import { traceIdOf } from '../../../base/telemetry/tracing.js';
import { validate } from '../../../base/validation/validate.js';
import type { Owners } from '../../access/contract.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { CancellationStore } from '../graph/cancellation/store.js';
import { TaskNotFound } from '../task/errors.js';
import { originBelow, placeOf, rootOfTask } from '../task/lineage.js';
import type { TaskLookup } from '../task/lookup.js';
import { findOrSurvivor } from '../task/merged.js';
import type { Origin } from '../task/origin.js';
import { levelOfTask } from '../task/rules/level.js';
import { markOfResult, strictest } from '../task/untrusted/contract.js';

type ParentStore = TaskLookup & Pick<CancellationStore, 'expectChildren'>;

/**
 * The origin that the handler of `parent` would have, with the identity of `caller`. The parent may have finished,
 * because a repeated submission can arrive late. Rejects with TASK_NOT_FOUND or INVALID_INPUT.
 */
export async function originOfParent(tasks: ParentStore, parent: string, caller: Origin | undefined): Promise<Origin> {
  if (caller?.parent === parent) return caller;
  validate(taskId, parent, 'The parent');
  const [task, body] = await Promise.all([tasks.find(parent), tasks.body(parent)]);
  const survivor = task === undefined ? await tasks.survivorOf(parent) : undefined;
  if (survivor !== undefined) return originOfParent(tasks, survivor, caller);
  if (caller?.parent !== undefined)
    throw InvalidInput('The parent', `the handler of '${caller.parent}' cannot submit for another task; omit 'parent'`);
  if (task === undefined || body === undefined) throw TaskNotFound(parent);
  if (task.attempt === 0) await tasks.expectChildren(parent);
  const message = JSON.parse(body) as TaskMessage;
  const stored = task.traceparent ?? '';
  // A span of the caller within the parent's trace is more precise.
  const traceparent = traceIdOf(caller?.traceparent) === traceIdOf(stored) ? (caller?.traceparent ?? stored) : stored;
  const { hops } = placeOf(parent, message);
  const below = originBelow(parent, { message, traceparent, root: rootOfTask(task), hops });
  return {
    ...caller,
    ...below,
    traceExtras:
      caller?.traceExtras === undefined ? below.traceExtras : { ...below.traceExtras, ...caller.traceExtras },
    defaults: levelOfTask(task, message).defaults,
    untrusted: strictest([markOfResult(task), caller?.untrusted]),
  };
}

/** Whether the handler of a request submits work that would otherwise draw on no tree's budget. */
export const mayJoinPayer = ({ payer, parent }: Origin, spec: { budget?: unknown }): boolean =>
  payer !== undefined && parent === undefined && spec.budget === undefined;

/** If the task for which the request was sent has a budget, the work becomes its child. Requires mayJoinPayer(). */
export async function originBelowPayer(tasks: ParentStore, caller: Origin): Promise<Origin> {
  const task = await tasks.find(caller.payer!);
  if (task?.budgeted !== true || (caller.tenant ?? task.tenant) !== task.tenant) return caller;
  return { ...(await originOfParent(tasks, task.id, caller)), traceparent: caller.traceparent };
}

/** A child draws on the budget of its parent, so an agent may name only a task that it runs or ran last. */
export async function ownersOfParent(
  { tasks }: { readonly tasks: TaskLookup },
  { parent }: { readonly parent?: string | undefined },
): Promise<Owners | undefined> {
  const task = parent === undefined ? undefined : await findOrSurvivor(tasks, parent);
  if (task === undefined) return undefined;
  return { agents: task.agent === undefined ? [] : [agentOf(task.agent)], are: 'the agent that runs the parent task' };
}
