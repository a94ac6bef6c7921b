// Decides whether the work of a dead task is still wanted.
//
// Invariant: a dead task is superseded if it, or any task above it, has been given up: by a caller that waited for it,
// by its run, by its replacement, or by its conversation. A caller that has begun to wait has given up unless its records show that it still
// waits, or has failed because of that task. The search ends at a detached task and at compensation, which outlive their
// trees.
//
// A caller whose input was edited has given up the tasks that it started with the old input.
//
// The dead task is not marked. The result follows from the tasks above it, so it covers tasks that die later and data of
// every format, and a task is wanted again if its workflow returns to that step. The store checks in the redrive
// that none of those tasks has acted since it was read.

import { splitTaskId } from '../../../base/names.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { Superseded, TreePosition } from '../../queue/dead-letters/contract.js';
import { positionIn } from '../../queue/dead-letters/position.js';
import type { Premise } from '../../queue/dead-letters/task-store.js';
import { cancelledText, successorOf } from '../../queue/graph/cancellation/rules.js';
import { isIdOfKey } from '../../queue/submit/prepare.js';
import { isRunByManagers } from '../../queue/task/rules/of-managers.js';
import { hasUndoKey } from '../../queue/task/rules/of-workflow.js';
import { type Ancestry, type Awaited, type Dependents, letterIdOf, type Member } from './ancestry.js';
import { type FoundWait, findWait, isFailure } from './client-waits.js';

/** A running parent records the failure of a step within milliseconds, unless its agent is lost. */
const MAX_TRIES = 10;
const RETRY_MS = 200;

/** How many of the tasks that end with a dead one are checked for waits. Callers usually wait for the last. */
const MAX_FALLEN = 100;

/** What the tasks above a dead task say about its replay. */
export interface Standing {
  readonly superseded?: Superseded | undefined;
  /** The dead letter of the caller that has died while it waited for this task. */
  readonly waiter?: string | undefined;
  /** Set if a caller that recorded no wait may have seen the failure, for example by polling. Names that caller. */
  readonly unobserved?: string | undefined;
}

/** One search upwards from a dead task. */
class Judgment {
  /** A running task may have learned of the failure without having recorded it yet. */
  isUndecided = false;
  readonly premises: Premise[] = [];
  waiter: Standing['waiter'];
  unobserved: Standing['unobserved'];
  #dead = '';
  readonly #ancestry: Ancestry;
  readonly #adopters = new Set<string>();

  constructor(ancestry: Ancestry) {
    this.#ancestry = ancestry;
  }

  async ofDead(id: string, position: TreePosition | undefined): Promise<Superseded | undefined> {
    this.#dead = id;
    const { run: root } = splitTaskId(position?.ancestors[0] ?? id);
    const [covered] = await this.#ancestry.stores.tasks.covered(root, [id]);
    const by = covered && successorOf(covered.mark);
    if (by !== undefined) return { by, cause: 'replaced', why: cancelledText(covered!.mark) };
    return this.#above({ id, isStep: position?.step !== undefined, status: 'dead' }, position);
  }

  async #above(first: Child, position: TreePosition | undefined): Promise<Superseded | undefined> {
    const { ancestors = [], detached_at: detachedAt, conversation } = position ?? {};
    let child = first;
    for (const by of [...ancestors.toReversed(), undefined]) {
      if (hasUndoKey(child.id)) return undefined;
      const isIndependent = by === undefined && (await this.#ancestry.isIndependent(child.id));
      const { fallen, continuing } =
        isFailure(child.status) && !isIndependent ? await this.#ancestry.dependents(child.id) : NO_DEPENDENTS;
      const targets = [...new Set([child.id, ...fallen.slice(-MAX_FALLEN), splitTaskId(child.id).run])];
      const byRun = await this.#byRun(continuing);
      if (byRun !== undefined) return byRun;
      if (by === undefined)
        return (await this.#byAdopters(child, targets)) ?? byConversation(this.#ancestry, conversation, child);
      const parent = await this.#ancestry.member(by);
      const byParent = await this.#byCaller(parent, child, targets, child.id === detachedAt);
      if (byParent !== undefined || child.id === detachedAt) return byParent;
      child = childOf(parent);
    }
    return undefined;
  }

  async #byRun(continuing: readonly string[]): Promise<Superseded | undefined> {
    if (continuing.length === 0) return undefined;
    for (const { id, capability, status, attempt } of await this.#ancestry.stores.tasks.findTreeTasks(continuing)) {
      if (attempt > 0 || (status !== 'blocked' && !isFailure(status)))
        return { by: id, cause: 'continued', why: `its run has continued without it, with '${capability}' (${id})` };
      this.premises.push({ id, attempt, isRetired: false, values: {} });
    }
    return undefined;
  }

  async #byAdopters(child: Child, targets: readonly string[]): Promise<Superseded | undefined> {
    for (const id of await this.#ancestry.adopters(child.id, targets)) {
      if (this.#adopters.has(id)) continue;
      this.#adopters.add(id);
      const adopter = await this.#ancestry.member(id);
      const superseded =
        (await this.#byCaller(adopter, child, targets, false)) ??
        (await this.#above(childOf(adopter), positionIn(id, await this.#ancestry.stores.tasks.body(id))));
      if (superseded !== undefined) return superseded;
    }
    return undefined;
  }

  /** `targets`: the tasks and the run whose outcomes show the failure of the child. */
  async #byCaller(
    caller: Member,
    child: Child,
    targets: readonly string[],
    isDetached: boolean,
  ): Promise<Superseded | undefined> {
    const { id: by, task, history, status } = caller;
    // A step cannot wait for a run, whose id may be that of another task.
    const stepTargets = targets.filter((id) => id === child.id || id !== splitTaskId(child.id).run);
    const ofStep = stepTargets.map((id) => history?.tasks.get(id)).find((found) => found !== undefined);
    const mayHaveWaited = ofStep === undefined && task !== undefined && child.status !== 'completed';
    const { wait, values = {} } = mayHaveWaited ? await findWait(this.#ancestry.stores.tasks, by, targets) : {};
    const awaited = ofStep ?? (wait && awaitedByClient(caller, child, wait));
    if (child.id === this.#dead && (awaited === 'pending' || awaited === 'outdated'))
      this.waiter ??= letterIdOf(caller);
    const cause = causeAt(caller, child, awaited, isDetached);
    if (cause !== undefined) return { by, cause, why: `${nameOf(caller)} ${CAUSES[cause]}` };
    if (awaited === 'pending' && !isDetached && (await this.#ancestry.isDiscarded(caller)))
      return { by, cause: 'deleted', why: `the dead letter of ${nameOf(caller)} was discarded` };
    if (awaited === 'pending' && (await this.#predatesEdit(caller)))
      return { by, cause: 'resubmits', why: `${nameOf(caller)} has started it with an input that was edited since` };
    if (awaited === undefined && !isDetached && (await this.#mayHaveSeenFailure(caller, child)))
      this.unobserved ??= `${nameOf(caller)} may have seen '${child.id}' fail, and done its work in another way`;
    this.isUndecided ||= ofStep === 'pending' && status === 'running' && isFailure(child.status);
    this.premises.push({ id: by, attempt: task?.attempt ?? 0, isRetired: task?.retired_by !== undefined, values });
    return undefined;
  }

  /** An edit of the dead task itself shows that the operator wants that task to run. */
  async #predatesEdit(caller: Member): Promise<boolean> {
    const ancestry = this.#ancestry;
    return (await ancestry.hasUnreadEdit(caller)) && !(await ancestry.hasUnreadEdit(await ancestry.member(this.#dead)));
  }

  /** A caller that had ended when its child failed cannot have reacted to that. One that is dead runs again. */
  async #mayHaveSeenFailure({ id, status, task }: Member, child: Child): Promise<boolean> {
    const isInSameRun = splitTaskId(id).run === splitTaskId(child.id).run;
    if (child.status !== 'dead' || status === 'dead' || isInSameRun || isRunByManagers(task?.capability)) return false;
    const dead = await this.#ancestry.member(child.id);
    const failedAt = dead.task?.finished_at ?? dead.letter?.died_at;
    const endedAt = task?.finished_at;
    if (endedAt === undefined || failedAt === undefined) return true;
    // Times have a resolution of 1 ms, and stand still on a virtual clock.
    return endedAt >= failedAt && endedAt !== dead.task?.submitted_at;
  }
}

const NO_DEPENDENTS: Dependents = { fallen: [], continuing: [] };

/** Rejects with STORE_UNAVAILABLE. */
export function findSuperseded(
  ancestry: Ancestry,
  id: string,
  position: TreePosition | undefined,
): Promise<Superseded | undefined> {
  return new Judgment(ancestry).ofDead(id, position);
}

/** Rejects with STORE_UNAVAILABLE. */
export async function findStanding(
  ancestry: Ancestry,
  id: string,
  position: TreePosition | undefined,
): Promise<Standing> {
  const judgment = new Judgment(ancestry);
  const superseded = await judgment.ofDead(id, position);
  return { superseded, waiter: judgment.waiter, unobserved: judgment.unobserved };
}

/**
 * Calls `replay` if the work is wanted. `replay` must pass the premises to the store, and resolves to 'changed' if the
 * store refuses them. Resolves to 'undecided' if the tasks above keep running or changing.
 */
export async function replayIfWanted<Result>(
  { ancestry, clock }: { readonly ancestry: Ancestry; readonly clock: Clock },
  id: string,
  position: TreePosition | undefined,
  replay: (premises: readonly Premise[]) => Promise<Result | 'changed'>,
): Promise<{ readonly result: Result } | { readonly superseded: Superseded } | 'undecided'> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    if (tries > 0) await sleep(clock, RETRY_MS);
    const judgment = new Judgment(ancestry);
    const superseded = await judgment.ofDead(id, position);
    if (superseded !== undefined) return { superseded };
    const result = judgment.isUndecided ? 'changed' : await replay(judgment.premises);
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
  failed: 'has failed, and may have continued without it before',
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
  // A dead letter that a version before 0.3 indexed has no position.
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
  if (awaited === 'abandoned') return parent.status === 'dead' ? 'failed' : 'continued';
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

function awaitedByClient({ status, task }: Member, child: Child, wait: NonNullable<FoundWait['wait']>) {
  if (status === 'completed') return 'given up';
  if (status === 'cancelled' && wait.end !== 'stopped') return 'pending';
  const isRunning = status === 'running' && (wait.isKeyed || task?.attempt === wait.attempt);
  if (isRunning && wait.end === undefined && !isFailure(child.status)) return 'pending';
  if (!wait.isKeyed) return isRunning ? 'given up' : 'resubmits';
  return wait.end === 'fatal' ? 'pending' : 'abandoned';
}

async function byConversation(ancestry: Ancestry, id: string | undefined, top: Child): Promise<Superseded | undefined> {
  const why = id === undefined ? undefined : await ancestry.stores.turns.whyClosed(id, top.id, top.status === 'dead');
  return why === undefined ? undefined : { by: top.id, cause: 'conversation', why };
}
