// Decides whether the work of a dead task is still wanted.
//
// Invariant: a dead task is superseded if it, or any task above it, has been given up: by the parent that waited for
// it, or by its conversation. The search ends at a detached task and at compensation, which outlive their trees.
//
// Nothing is marked. The result follows from histories and turns, so it covers tasks that die later and data of earlier
// releases, and a task is wanted again if its workflow returns to that step.

import type { Superseded, TreePosition } from '../../dead-letters/contract.js';
import { isIdOfKey } from '../prepare.js';
import { hasUndoKey } from '../rules/of-workflow.js';
import type { Ancestry, Member } from './ancestry.js';
import { findFailedWait } from './failed-waits.js';
import { positionIn } from './position.js';

/** Rejects with STORE_UNAVAILABLE. */
export async function findSuperseded(
  ancestry: Ancestry,
  id: string,
  position: TreePosition | undefined,
): Promise<Superseded | undefined> {
  if (position === undefined) return undefined;
  const { ancestors, step, detached_at: detachedAt, conversation } = position;
  let child: Child = { id, isStep: step !== undefined, status: 'dead' };
  for (const by of ancestors.toReversed()) {
    if (hasUndoKey(child.id)) return undefined;
    const parent = await ancestry.member(by);
    const cause = await causeAt(ancestry, parent, child, child.id === detachedAt);
    if (cause !== undefined) return { by, cause, why: `${nameOf(parent)} ${CAUSES[cause]}` };
    if (child.id === detachedAt) return undefined;
    child = childOf(parent);
  }
  if (conversation === undefined || hasUndoKey(child.id)) return undefined;
  const why = await whyTurnIsClosed(ancestry, conversation, child);
  return why === undefined ? undefined : { by: child.id, cause: 'conversation', why };
}

/** Like findSuperseded, for a task that is still stored. */
export async function findSupersededTask(ancestry: Ancestry, id: string): Promise<Superseded | undefined> {
  return findSuperseded(ancestry, id, positionIn(id, await ancestry.stores.tasks.body(id)));
}

const CAUSES = {
  continued: 'has continued without it',
  resubmits: 'may submit a new task in its place when it runs again',
  cancelled: 'was cancelled, and no longer waits for it',
  deleted: 'is no longer stored, and may have continued without it',
} as const;

const nameOf = ({ id, task }: Member): string => (task ? `'${task.capability}' (${id})` : `task '${id}'`);

interface Child extends Pick<Member, 'id' | 'status'> {
  readonly isStep: boolean;
  readonly isRetired?: boolean;
}

const childOf = ({ id, status, task, letter }: Member): Child => ({
  id,
  status,
  // A dead letter that an earlier release indexed has no position.
  isStep: task || letter?.position ? (task ?? letter?.position)?.step !== undefined : status === 'dead',
  isRetired: task?.retired_by !== undefined,
});

/** How a parent has given up its child. A child that was submitted without waiting for it remains wanted. */
async function causeAt(
  ancestry: Ancestry,
  parent: Member,
  child: Child,
  isDetached: boolean,
): Promise<keyof typeof CAUSES | undefined> {
  const awaited = parent.history?.tasks.get(child.id) ?? (await awaitedByClient(ancestry, parent, child));
  if (child.isRetired || awaited === 'given up') return 'continued';
  if (awaited === 'resubmits') return awaited;
  if (isDetached || child.status === 'completed') return undefined;
  // A task from `client.submit()` may have the name of a step too, but the engine always derives the id from a key.
  if (parent.status === 'deleted') return child.isStep && isIdOfKey(child.id) ? 'deleted' : undefined;
  if (awaited !== 'pending') return undefined;
  if (parent.status === 'cancelled') return 'cancelled';
  return parent.status === 'completed' ? 'continued' : undefined;
}

/** A wait of `context.client` is not in the history. Another attempt gets the same child only by an idempotency key. */
async function awaitedByClient({ stores }: Ancestry, { id, task }: Member, child: Child) {
  if (task === undefined || child.status === 'completed') return undefined;
  const wait = await findFailedWait(stores.tasks, id, child.id);
  if (wait === undefined) return undefined;
  const hasFailed = task.failed_attempts > 0 || (task.deaths ?? 0) > 0;
  if (!hasFailed || task.status === 'completed') return 'given up';
  return wait.isKeyed ? 'pending' : 'resubmits';
}

async function whyTurnIsClosed({ stores }: Ancestry, id: string, top: Child): Promise<string | undefined> {
  const { conversations } = stores;
  const [conversation, turn] = await Promise.all([conversations.find(id), conversations.turnOf(id, top.id)]);
  if (conversation === undefined) return 'its conversation was deleted';
  if (turn === undefined || turn.state === 'completed') return undefined;
  if (turn.state === 'stopped') return 'its turn of the conversation was stopped';
  const hasFailed = turn.state === 'failed' || top.status === 'dead';
  const isOvertaken = turn.replaced || (hasFailed && conversation.turns > turn.number);
  return isOvertaken ? 'its conversation has continued without it' : undefined;
}
