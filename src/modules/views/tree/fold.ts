// Selects the tasks of a large tree that are worth listing: failures first, then unfinished work. Pure functions.

import { isFinal } from '../../../core/tasks/contract.js';
import type { Branch, Selection } from './assemble.js';
import type { TreeNode } from './contract.js';

export const MAX_LISTED = 200;
/** More siblings of one capability than this are a fan-out. It is also the number of failures listed for each. */
const FAN_OUT = 10;
/** How many tasks of a fan-out are listed if fewer have failed. */
const SAMPLE = 3;

/** The lower, the sooner a task is listed. */
const RANK = { requested: 0, failed: 1, running: 2, waiting: 3, ended: 4, completed: 5 } as const;

/** Whether the task is dead for a reason of its own. */
export const isFailure = ({ status, reason }: Pick<TreeNode, 'status' | 'reason'>): boolean =>
  status === 'dead' && reason?.startsWith('dependency_') !== true;

function ownRank({ member: { id, task } }: Branch, requested: string): number {
  if (id === requested) return RANK.requested;
  if (task === undefined || task.status === 'completed') return RANK.completed;
  if (isFailure(task)) return RANK.failed;
  if (task.status === 'running') return RANK.running;
  return isFinal(task.status) ? RANK.ended : RANK.waiting;
}

/** The task `requested` is always listed. */
export function folding(requested: string): Selection {
  return (depthFirst) => {
    // A branch ranks as its most notable descendant, so it is never selected before its parent.
    const ranks = new Map(depthFirst.map((branch) => [branch, ownRank(branch, requested)]));
    const rankOf = (branch: Branch): number => ranks.get(branch)!;
    for (const branch of depthFirst.toReversed())
      if (branch.parent !== undefined) ranks.set(branch.parent, Math.min(rankOf(branch.parent), rankOf(branch)));

    const top = depthFirst.filter(({ parent }) => parent === undefined);
    const candidates = new Set(sample(top, rankOf));
    for (const branch of depthFirst) {
      if (!candidates.has(branch)) continue;
      const children = branch.children.filter((child) => ranks.has(child));
      for (const child of sample(children, rankOf)) candidates.add(child);
    }
    // Failures stay depth first, which reaches the task that caused them. The rest is breadth first, for an overview.
    const level = (branch: Branch): number => (rankOf(branch) <= RANK.failed ? 0 : branch.depth);
    const ordered = depthFirst
      .filter((branch) => candidates.has(branch))
      .sort((a, b) => rankOf(a) - rankOf(b) || level(a) - level(b));
    return new Set(ordered.filter((branch, i) => i < MAX_LISTED || rankOf(branch) === RANK.requested));
  };
}

/** The siblings that remain when each fan-out is reduced to its most notable tasks. */
function sample(siblings: readonly Branch[], rankOf: (branch: Branch) => number): Branch[] {
  const groups = Map.groupBy(siblings, ({ member }) => member.task?.capability);
  return [...groups.values()].flatMap((group) =>
    group.length <= FAN_OUT
      ? group
      : group
          .sort((a, b) => rankOf(a) - rankOf(b))
          .filter((branch, i) => i < SAMPLE || (i < FAN_OUT && rankOf(branch) <= RANK.failed)),
  );
}
