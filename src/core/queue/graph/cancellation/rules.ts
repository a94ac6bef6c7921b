// The order in which a sweep ends tasks, and the sentences that explain a cancelled tree.
import { splitTaskId } from '../../../../base/names.js';
import { isFinal } from '../../../tasks/contract.js';
import type { NewTask, SubmitContext } from '../../submit/store.js';
import type { CancelMark, CoveredTask } from './store.js';

const RUN_TOP = '#run:';

/** The requester in the mark of a task that has missed its deadline. */
export const BY_DEADLINE = 'its deadline';

/** Precedes the id of the successor in the mark of replaced work. */
const BY_REPLACEMENT = 'its replacement ';

/** The task or run that has replaced the top of a mark, if that is why it was cancelled. */
export const successorOf = ({ by }: Pick<CancelMark, 'by'>): string | undefined =>
  by.startsWith(BY_REPLACEMENT) ? by.slice(BY_REPLACEMENT.length) : undefined;

/** The run that a mark names, or undefined if it names a task. */
export const runOfTop = (top: string): string | undefined =>
  top.startsWith(RUN_TOP) ? top.slice(RUN_TOP.length) : undefined;

/** The entry that exempts a task and its descendants from a mark. */
export const exemptionFrom = ({ top, at }: CancelMark, id: string): CancelMark => ({
  top: `${top}>${id}`,
  at,
  size: 0,
  by: '',
});

/** The task that an entry exempts, or undefined if the entry is a mark. */
export const exemptTask = ({ top }: CancelMark): string | undefined => top.split('>')[1];

/** Whether the caller named this task or its run, rather than an ancestor. */
export const isNamed = ({ id, mark: { top } }: CoveredTask): boolean =>
  top === id || runOfTop(top) === splitTaskId(id).run;

/**
 * Whether the store refuses this task if its parent is cancelled. A task that is restored from a message or a backup was
 * accepted before, so it is stored, and a sweep ends it.
 */
export const isRefusable = ({ lineage }: NewTask, { owner, isRestored }: SubmitContext): boolean =>
  lineage?.parent !== undefined && owner !== '' && isRestored !== true;

/** Such as "run 'release' was cancelled with its descendants by ann". */
export function cancelledText({ top, by = '' }: Pick<CancelMark, 'top'> & Partial<CancelMark>): string {
  const run = runOfTop(top);
  const what = run === undefined ? `task '${top}'` : `run '${run}'`;
  const successor = successorOf({ by });
  if (successor !== undefined) return `${what} was replaced by '${successor}'`;
  return `${what} was cancelled with its descendants${by === '' ? '' : ` by ${by}`}`;
}

/**
 * The unfinished tasks, given in order of submission, in the order in which to cancel them:
 * - running tasks first, because only they still cost money;
 * - parents before children, so that no handler sees its child end and fails because of that;
 * - the blocked tasks of a run before its others and latest first, so that none ends through a failure rule. This
 *   includes tasks that a handler added to the run, although they are children.
 */
export function cancelOrder(tasks: readonly CoveredTask[]): CoveredTask[] {
  const runOf = ({ id }: CoveredTask): string => splitTaskId(id).run;
  const busyRuns = new Set(tasks.filter(({ state }) => state === 'running').map(runOf));
  const unfinished = tasks.filter(({ state }) => !isFinal(state));
  const minHops = new Map<string, number>();
  for (const task of unfinished) minHops.set(runOf(task), Math.min(task.hops, minHops.get(runOf(task)) ?? task.hops));
  return unfinished
    .reverse()
    .map((task) => {
      const isBlocked = task.state === 'blocked';
      const isUrgent = task.state === 'running' || (isBlocked && busyRuns.has(runOf(task)));
      return { task, isBlocked, isUrgent, hops: isBlocked ? minHops.get(runOf(task))! : task.hops };
    })
    .sort((a, b) => +b.isUrgent - +a.isUrgent || a.hops - b.hops || +b.isBlocked - +a.isBlocked)
    .map(({ task }) => task);
}
