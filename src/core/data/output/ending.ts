// Finds out whether the task or tree that a reader follows has ended. That is derived from the stored tasks, so a
// stream ends however its task does.

import { InvalidInput } from '../../../base/errors/errors.js';
import { partitionOf } from '../../../base/partitions.js';
import { membersOf } from '../../queue/graph/cancellation/members.js';
import { TaskNotFound } from '../../queue/task/errors.js';
import type { TreeTask } from '../../queue/task/lookup.js';
import { orSurvivor } from '../../queue/task/merged.js';
import type { TaskStore } from '../../stores.js';
import { isFinal, isSkipped } from '../../tasks/contract.js';
import { findRoot } from '../../tasks/views/list.js';
import type { EndEntry } from './contract.js';
import { isUnder } from './rules.js';

export type End = Pick<EndEntry, 'state' | 'error'>;

export interface Subject {
  readonly id: string;
  /** Set if the reader follows a tree. */
  readonly root: string | undefined;
  /** When it was submitted, in Unix ms by the clock of its partition. */
  readonly since: number;
  readonly partition: number;
}

/** Rejects with TASK_NOT_FOUND, or with INVALID_INPUT for a run without `tree`. */
export function findSubject(tasks: TaskStore, id: string, tree: boolean): Promise<Subject> {
  return orSurvivor(tasks, id, (found) => readSubject(tasks, found, tree));
}

async function readSubject(tasks: TaskStore, id: string, tree: boolean): Promise<Subject> {
  let [task] = await tasks.findTreeTasks([id]);
  let run = task === undefined ? await tasks.findRun(id) : undefined;
  if (task === undefined && run === undefined) throw TaskNotFound(id);
  if (run !== undefined) {
    // A standalone task that was stored between the two reads is found as a run too.
    [task] = await tasks.findTreeTasks([id]);
    if (task !== undefined) run = undefined;
  }
  if (task === undefined && !tree)
    throw InvalidInput(`'${id}'`, "it is a run of several tasks; read one of them, or the whole run with 'tree'");
  return {
    id,
    root: tree ? await findRoot(tasks, id) : undefined,
    since: task?.submittedAt ?? Date.parse(run!.submitted_at),
    partition: partitionOf(id),
  };
}

/**
 * Resolves to the end, or to the id of a task that has not ended. `pending`: the previous such id. While that task
 * continues, the tree is not read.
 */
export async function checkEnd(tasks: TaskStore, { id, root }: Subject, pending: string): Promise<End | string> {
  const [known] = await tasks.findTreeTasks([pending]);
  if (known !== undefined && !isFinal(known.status)) return pending;
  let members: readonly TreeTask[] = known === undefined ? [] : [known];
  // The read is not atomic: a task may submit another and end between two pages. A second read then finds more.
  for (let before = -1; root !== undefined && members.length !== before;) {
    before = before === -1 ? 0 : members.length;
    members = (await membersOf(tasks, root)).filter((member) => isUnder(id, member.id, member.path));
    const open = members.filter(({ status }) => !isFinal(status));
    // The newest task is likely to end last, so that the tree is read only a few times.
    if (open.length > 0) return open.reduce((a, b) => (b.submittedAt >= a.submittedAt ? b : a)).id;
  }
  const own = members.filter((member) => isUnder(id, member.id, []));
  if (own.length === 0) throw TaskNotFound(id);
  // A run completes in spite of its skipped tasks.
  const isCancelled = (task: TreeTask): boolean => task.status === 'cancelled' && (task.id === id || !isSkipped(task));
  const failed = own.find(({ status }) => status === 'dead') ?? own.find(isCancelled);
  if (failed === undefined) return { state: 'completed' };
  const error = (await tasks.find(failed.id))?.error;
  return { state: failed.status as End['state'], ...(error !== undefined && { error }) };
}
