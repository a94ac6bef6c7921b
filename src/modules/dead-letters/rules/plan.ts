// Decides what a replay would do with one dead letter, or why it would refuse. The store checks again during the
// replay, because another process may have replayed the dead letter in the meantime.

import { splitTaskId } from '../../../base/names.js';
import { ChangeLost, CommitsLost, HistoryDeleted } from '../../../core/ports/recovery/errors.js';
import type { DeadLetter, Superseded } from '../../../core/queue/dead-letters/contract.js';
import { isRunByManagers } from '../../../core/queue/task/rules/of-managers.js';
import { hasUndoKey } from '../../../core/queue/task/rules/of-workflow.js';
import type { Task } from '../../../core/tasks/contract.js';

export interface PlanInput {
  readonly letter: DeadLetter;
  /** The stored task, or undefined if it has no record. */
  readonly task: Task | undefined;
  /** False if neither the store nor the queue has the body. */
  readonly hasBody: boolean;
  readonly isEdited: boolean;
  /** See notice.ts. */
  readonly stepNotes?: readonly string[];
  /** A compensation task that has not completed, and would read the edited input. */
  readonly openUndo?: string | undefined;
  /** The failed steps that may have taken effect, and would take effect again with the edited input. */
  readonly uncertain?: readonly string[];
  /** The finished steps whose results contain a value that the edit has replaced. */
  readonly stale?: readonly string[];
  /** The payload's schema violations. */
  readonly problems: readonly string[];
  /** The steps of its workflow that would take effect again, since the records of their tasks have expired. */
  readonly forgotten?: readonly string[];
  /** The completed tasks that it names as its dependencies, and whose results have expired. */
  readonly expiredResults?: readonly string[];
  /** An approval was given for what the task was before its edit or its move to another capability. */
  readonly needsApproval?: boolean;
  /** Replay it despite `problems`, `uncertain`, `stale`, `forgotten`, `expiredResults` and the loss of its run. */
  readonly isForced: boolean;
  /** Replay it although a recovery holds it. */
  readonly isForcedByName?: boolean | undefined;
  /** Online agents that offer its capability. */
  readonly offering: number;
  /** The release that the task stays pinned to. */
  readonly release?: string | undefined;
  /** Number of failed dependents that the replay revives, or undefined if they were not counted. */
  readonly revives: number | undefined;
  /** Current time, ms. */
  readonly now: number;
}

export type PlannedAction =
  /** Make the dead task ready again. */
  | 'redrive'
  /** Store the task again from the letter, under the same id, because it has no record. */
  | 'resubmit'
  /** Process a previously unreadable message again. */
  | 'resend'
  | 'refuse';

export interface Planned {
  readonly deed: PlannedAction;
  /** Why it is refused. A closed set. */
  readonly refusal?:
    | 'superseded'
    | 'fell'
    | 'no_body'
    | 'schema'
    | 'forgotten'
    | 'unobserved'
    | 'run_expired'
    | 'deduplicated'
    | 'unreadable';
  /** The dead letter was replayed already, and can leave the index. */
  readonly isObsolete?: true;
  readonly says: string;
  readonly notes: readonly string[];
  readonly revives: number;
  readonly liftsDeadline: boolean;
}

export function refuse(refusal: NonNullable<Planned['refusal']>, says: string): Planned {
  return { deed: 'refuse', refusal, says, notes: [], revives: 0, liftsDeadline: false };
}

/** A recovery holds the dead letters of which it knows too little. Only an operator can find out what has happened. */
const isHeld = ({ error }: DeadLetter): boolean =>
  [HistoryDeleted, ChangeLost, CommitsLost].some(({ code }) => code === error.code);

export function planLetter(seen: PlanInput): Planned {
  const { letter, task, hasBody, isEdited, problems, forgotten = [], isForced, offering, revives = 0, now } = seen;
  const deadline = task?.deadline_at;
  const liftsDeadline = deadline !== undefined && Date.parse(deadline) <= now;
  if (task !== undefined && (task.status !== 'dead' || (task.deaths ?? 0) !== letter.death))
    return {
      ...refuse('superseded', `its task is now ${task.status}, so there is nothing to replay`),
      isObsolete: true,
    };
  if (isHeld(letter) && !seen.isForcedByName) return refuse('forgotten', letter.error.message);
  if (!hasBody)
    return refuse('no_body', 'its message is not currently in the queue; another consumer may be holding it');
  if (problems.length > 0 && !isForced)
    return refuse('schema', `its payload does not match the schema: ${problems.join('; ')}`);
  if (seen.openUndo !== undefined && !isForced)
    return refuse(
      'forgotten',
      `task '${seen.openUndo}' would undo its steps with the edited input. Wait for that task, or replay it first`,
    );
  const uncertain = seen.uncertain?.slice(0, 10).map((name) => `'${name}'`) ?? [];
  if (uncertain.length > 0 && !isForced)
    return refuse(
      'forgotten',
      `these steps may have taken effect before they failed, and the edit gives them new idempotency keys: ${uncertain.join(', ')}. Check them, revert any effect, and use --force`,
    );
  const stale = seen.stale?.slice(0, 10).map((name) => `'${name}'`) ?? [];
  if (stale.length > 0 && !isForced)
    return refuse(
      'forgotten',
      `these steps do not run again, and their results contain a value that the edit has replaced: ${stale.join(', ')}. Submit a new task with the edited input, or use --force to keep those results`,
    );
  const repeats = `these steps may take effect twice, since their records have expired: ${forgotten.slice(0, 10).join(', ')}`;
  if (forgotten.length > 0 && !isForced)
    return refuse(
      'forgotten',
      `${repeats}. If they have dead letters, replay those first. Otherwise check them, and use --force`,
    );
  const lost = lostContext(seen);
  if (lost !== undefined && !isForced)
    return refuse('run_expired', `${lost}. Submit the work again, or use --force to run this task alone`);
  const notes = [
    ...(lost === undefined ? [] : [lost]),
    ...(forgotten.length > 0 ? [repeats] : []),
    ...(task === undefined && letter.task !== undefined ? ['its once() records have expired'] : []),
    ...(isEdited ? ['with the edited payload'] : []),
    ...(seen.stepNotes ?? []),
    ...(seen.needsApproval ? ['it waits for a new approval'] : []),
    ...(problems.length > 0 ? [`although it does not match the schema: ${problems.join('; ')}`] : []),
    ...(seen.release !== undefined && offering > 0 ? [`it stays on release '${seen.release}'`] : []),
    ...(liftsDeadline ? ['its deadline has passed and is removed'] : []),
    ...(revives > 0
      ? [`${revives} ${revives === 1 ? 'failed dependent task is' : 'failed dependent tasks are'} revived`]
      : []),
    ...(offering === 0 &&
    !isRunByManagers(letter.capability) &&
    letter.source !== 'subscription' &&
    letter.source !== 'submit' &&
    letter.source !== 'outbox' &&
    letter.source !== 'result'
      ? [
          seen.release === undefined
            ? `no online agent offers '${letter.capability}', so the task will wait`
            : `its release '${seen.release}' has no agent, so the task will wait; --current-release avoids that`,
        ]
      : []),
  ];
  const plan = { notes, revives, liftsDeadline };
  if (task !== undefined) return { deed: 'redrive', says: 'runs again under the same id, with new attempts', ...plan };
  if (letter.task !== undefined)
    return { deed: 'resubmit', says: 'is resubmitted under the same id, because its record was deleted', ...plan };
  if (letter.subscription !== undefined)
    return { deed: 'resend', says: `is delivered again to the subscription '${letter.subscription}' only`, ...plan };
  return { deed: 'resend', says: `is reprocessed as a message from '${letter.source ?? 'unknown'}'`, ...plan };
}

/** The plan for a task whose work is no longer wanted. */
export function planSuperseded(plan: Planned, { why }: Superseded, isForced: boolean): Planned {
  if (isForced) return { ...plan, notes: [`although ${why}`, ...plan.notes] };
  return refuse('superseded', `it is superseded: ${why}. Discard it, or replay it by its id with --force`);
}

/** What the task would run without, if anything. A compensation task has a key, but depends on no task. */
function lostContext({ letter, task, expiredResults = [] }: PlanInput): string | undefined {
  if (expiredResults.length > 0)
    return `the results of its dependencies have expired: ${expiredResults.slice(0, 10).join(', ')}`;
  if (task !== undefined || letter.task === undefined || hasUndoKey(letter.task)) return undefined;
  const { run, key } = splitTaskId(letter.task);
  if (key === '') return undefined;
  return `its run '${run}' is no longer stored, so it would get no results of dependencies, and no dependents would run`;
}

/** Ids of the tasks in a run that redriving `id` revives: those whose failed dependencies are all revived. */
export function revivedWith(id: string, tasks: readonly Task[]): string[] {
  const byKey = new Map(tasks.map((task) => [task.key, task]));
  const back = new Set([id]);
  for (let before = 0; before < back.size;) {
    before = back.size;
    for (const task of tasks) {
      if (back.has(task.id) || task.reason?.startsWith('dependency_') !== true) continue;
      const failing = task.after.filter(({ task: key, on_failure: rule }) => {
        const parent = byKey.get(key);
        return (
          rule !== 'continue' && parent !== undefined && (parent.status === 'dead' || parent.status === 'cancelled')
        );
      });
      if (failing.length > 0 && failing.every(({ task: key }) => back.has(byKey.get(key)!.id))) back.add(task.id);
    }
  }
  back.delete(id);
  return [...back];
}
