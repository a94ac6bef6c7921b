// Decides whether the work of a dead task is still wanted.
//
// Invariant: a dead task is superseded if it, or any task above it, has been given up: by the parent that waited for
// it, or by its conversation. The search ends at a detached task and at compensation, which outlive their trees.
//
// The dead task is not marked. The result follows from the tasks above it, so it covers tasks that die later and data of
// earlier releases, and a task is wanted again if its workflow returns to that step. The store checks in the redrive
// that none of those tasks has acted since it was read.

import { type Clock, sleep } from '../../../base/time/clock.js';
import type { Superseded, TreePosition } from '../../dead-letters/contract.js';
import { isIdOfKey } from '../prepare.js';
import { hasUndoKey } from '../rules/of-workflow.js';
import type { Premise } from '../store-types.js';
import type { Ancestry, Awaited, Member } from './ancestry.js';
import { type FailedWait, findFailedWait, isFailure } from './failed-waits.js';
import { positionIn } from './position.js';

/** A running parent records the failure of a step within milliseconds, unless its agent is lost. */
const MAX_TRIES = 10;
const RETRY_MS = 200;

interface Judgment {
  readonly superseded?: Superseded | undefined;
  /** A running task may have learned of the failure without having recorded it yet. */
  readonly isUndecided?: boolean;
  readonly premises?: readonly Premise[];
}

async function judge(ancestry: Ancestry, id: string, position: TreePosition | undefined): Promise<Judgment> {
  if (position === undefined) return {};
  const { ancestors, step, detached_at: detachedAt, conversation } = position;
  const wanted = { isUndecided: false, premises: [] as Premise[] };
  let child: Child = { id, isStep: step !== undefined, status: 'dead' };
  for (const by of ancestors.toReversed()) {
    if (hasUndoKey(child.id)) return wanted;
    const parent = await ancestry.member(by);
    const { task, history } = parent;
    const ofStep = history?.tasks.get(child.id);
    const mayHaveRead = ofStep === undefined && task !== undefined && child.status !== 'completed';
    const { wait, values = {} } = mayHaveRead ? await findFailedWait(ancestry.stores.tasks, by, child.id) : {};
    const awaited = ofStep ?? (wait && (await awaitedByClient(ancestry, parent, wait)));
    const cause = causeAt(parent, child, awaited, child.id === detachedAt);
    if (cause !== undefined) return { superseded: { by, cause, why: `${nameOf(parent)} ${CAUSES[cause]}` } };
    if (awaited === 'pending' && child.id !== detachedAt && (await ancestry.isDiscarded(parent)))
      return { superseded: { by, cause: 'deleted', why: `the dead letter of ${nameOf(parent)} was discarded` } };
    wanted.isUndecided ||= ofStep === 'pending' && parent.status === 'running' && isFailure(child.status);
    wanted.premises.push({ id: by, attempt: task?.attempt ?? 0, isRetired: task?.retired_by !== undefined, values });
    if (child.id === detachedAt) return wanted;
    child = childOf(parent);
  }
  if (conversation === undefined || hasUndoKey(child.id)) return wanted;
  const why = await whyTurnIsClosed(ancestry, conversation, child);
  return why === undefined ? wanted : { superseded: { by: child.id, cause: 'conversation', why } };
}

/** Rejects with STORE_UNAVAILABLE. */
export async function findSuperseded(
  ancestry: Ancestry,
  id: string,
  position: TreePosition | undefined,
): Promise<Superseded | undefined> {
  return (await judge(ancestry, id, position)).superseded;
}

/**
 * Calls `replay` if the work is wanted. `replay` must pass the premises to the store, and resolves to 'changed' if the
 * store refuses them. Resolves to 'undecided' if the tasks above keep running or changing.
 */
export async function replayIfWanted<Result>(
  { ancestry, clock }: { readonly ancestry: Ancestry; readonly clock: Clock },
  id: string,
  position: TreePosition | undefined,
  replay: (premises: Judgment['premises']) => Promise<Result | 'changed'>,
): Promise<{ readonly result: Result } | { readonly superseded: Superseded } | 'undecided'> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    if (tries > 0) await sleep(clock, RETRY_MS);
    const { superseded, isUndecided, premises } = await judge(ancestry, id, position);
    if (superseded !== undefined) return { superseded };
    const result = isUndecided ? 'changed' : await replay(premises);
    if (result !== 'changed') return { result };
  }
  return 'undecided';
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
function causeAt(
  parent: Member,
  child: Child,
  awaited: Awaited | 'resubmits' | undefined,
  isDetached: boolean,
): keyof typeof CAUSES | undefined {
  if (child.isRetired || awaited === 'given up') return 'continued';
  if (awaited === 'resubmits' || awaited === 'outdated') return 'resubmits';
  // Its compensation has yet to run.
  if (awaited === 'pending' && parent.status === 'dead' && parent.history?.followUndoable.has(child.id))
    return 'resubmits';
  if (isDetached || child.status === 'completed') return undefined;
  // A task from `client.submit()` may have the name of a step too, but the engine always derives the id from a key.
  if (parent.status === 'deleted') return child.isStep && isIdOfKey(child.id) ? 'deleted' : undefined;
  if (awaited !== 'pending') return undefined;
  if (parent.status === 'cancelled') return 'cancelled';
  return parent.status === 'completed' ? 'continued' : undefined;
}

/** A wait of `context.client` is not in the history. Another attempt gets the same child only by an idempotency key. */
async function awaitedByClient({ stores }: Ancestry, { id, status }: Member, wait: FailedWait) {
  if (status === 'completed') return 'given up';
  const lastFailed = (await stores.tasks.history(id)).at(-1)?.attempt ?? 0;
  if (status !== 'dead' && lastFailed < wait.attempt) return 'given up';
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
