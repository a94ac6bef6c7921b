// The changes that a repair can apply to a task: cancel it, move it to another capability, or end its delay.
import { propertyOf } from '../../base/errors/record.js';
import { inBatches } from '../../base/in-batches.js';
import { splitTaskId } from '../../base/names.js';
import type { Scope } from '../../core/access/contract.js';
import type { CoreInstance } from '../../core/instance.js';
import type { AsSelected } from '../../core/queue/graph/cancellation/store.js';
import { rootOfTask } from '../../core/queue/task/lineage.js';
import { hasUndoKey } from '../../core/queue/task/rules/of-workflow.js';
import { isFinal, type Task, type TaskMessage, taskState } from '../../core/tasks/contract.js';
import type { BacklogAnswer } from '../../core/tasks/control/store.js';
import { isTreeInScope } from '../../core/tasks/scope.js';
import { countDependents, countWaitlistedDependents } from './dependents.js';
import { moveCheck, REFUSALS } from './refusals.js';
import type { Outcome, RepairFilter, TaskChange } from './repair.js';

const UNFINISHED: readonly Task['status'][] = taskState.options.filter((state) => !isFinal(state));
const PAGE = 1000;

/** By id: the ancestors of each task that has some. */
type Paths = ReadonlyMap<string, readonly string[]>;

interface Canceller {
  readonly by: string;
  readonly note?: string | undefined;
  readonly scope?: Scope | undefined;
}

export function cancelling(instance: CoreInstance, filter: RepairFilter, { by, note, scope }: Canceller): TaskChange {
  const leavesScope = scope && scopeCheck(instance, scope);
  let paths: Paths = new Map();
  const isOfCompensation = (id: string): boolean => [id, ...(paths.get(id) ?? [])].some(hasUndoKey);
  const runs = new Set<string>();
  /** The tasks that were cancelled with descendants, which may be selected too. */
  const tops = new Set<string>();
  let ended = 0;
  // A call that releases dependents may also get those of unrelated runs.
  const onEnded = (id: string): void => {
    if (runs.has(splitTaskId(id).run)) ended += 1;
  };
  const cancel = async (id: string, conditions: AsSelected): Promise<Outcome> => {
    runs.add(splitTaskId(id).run);
    try {
      const answer = await instance.taskCommands.cancel(id, { ...conditions, note, by, onEnded });
      if (answer.descendants > 0) tops.add(id);
      const endedWithAncestor = answer.state === 'cancelled' && paths.get(id)?.some((above) => tops.has(above));
      return { verdict: answer.cancelled || endedWithAncestor ? 'changed' : REFUSALS.changed };
    } catch (error) {
      // It was deleted since the selection, or its run is still being submitted.
      if (propertyOf(error, 'code') === 'TASK_NOT_FOUND') return { verdict: REFUSALS.changed };
      throw error;
    }
  };
  return {
    states: UNFINISHED,
    async order(tasks) {
      paths = await readPaths(instance, tasks);
      return inCancelOrder(tasks, paths);
    },
    async plan(task) {
      if (isOfCompensation(task.id)) return REFUSALS.compensation;
      if (await leavesScope?.(task)) return REFUSALS.descendants;
      return (conditions) => cancel(task.id, conditions);
    },
    dependents: {
      ofStored: (tasks) => countDependents(instance, filter, tasks),
      ofWaitlisted: countWaitlistedDependents,
      ended: () => ended,
    },
  };
}

/** Whether a task has descendants outside the scope. Most trees have no such member, and are read only once. */
function scopeCheck({ ports: { tasks } }: CoreInstance, scope: Scope): (task: Task) => Promise<boolean> {
  const wholeTrees = new Map<string, Promise<boolean>>();
  return async (task) => {
    const root = rootOfTask(task);
    if (await wholeTrees.getOrInsertComputed(root, () => isTreeInScope(tasks, scope, root, () => true))) return false;
    return !(await isTreeInScope(tasks, scope, root, ({ path }) => path.includes(task.id)));
  };
}

async function readPaths({ ports }: CoreInstance, tasks: readonly Task[]): Promise<Paths> {
  const children = tasks.filter(({ parent }) => parent !== undefined).map(({ id }) => id);
  const paths = new Map<string, readonly string[]>();
  for (const some of inBatches(children, PAGE))
    for (const { id, path } of await ports.tasks.findTreeTasks(some)) paths.set(id, path);
  return paths;
}

/**
 * So that no cancellation starts or fails another selected task: a parent precedes its children, a task precedes those
 * that it may wait for, and running tasks free their slots last.
 */
function inCancelOrder(tasks: Task[], paths: Paths): Task[] {
  const depth = ({ id }: Task): number => paths.get(id)?.length ?? 0;
  const rank = ({ status }: Task): number => (status === 'running' ? UNFINISHED.length : UNFINISHED.indexOf(status));
  return tasks.reverse().sort((a, b) => depth(a) - depth(b) || rank(a) - rank(b));
}

export async function moving(
  instance: CoreInstance,
  filter: RepairFilter,
  by: string,
  to: string,
): Promise<TaskChange> {
  const { ports, emitter, backup } = instance;
  const refusalOf = await moveCheck(instance, to);
  return {
    states: UNFINISHED,
    async plan(task) {
      const { id, capability: previous } = task;
      const judgedBody = await ports.tasks.body(id);
      if (judgedBody === undefined || (previous === to && filter.assignedTo === undefined)) return 'skipped';
      if (task.assigned_to !== filter.assignedTo) return REFUSALS.addressed;
      const message = JSON.parse(judgedBody) as TaskMessage;
      const refusal = await refusalOf(task, message);
      if (refusal !== undefined) return refusal;
      const body = JSON.stringify({ ...message, capability: to, assigned_to: undefined });
      return async (conditions) => {
        const answer = await ports.tasks.move({ id, judgedBody, capability: to, body, by, ...conditions });
        if (answer.outcome === 'done') {
          emitter.emit('task.moved', { task: id, capability: to, previous, by });
          await backup?.moved({ ...task, capability: to });
        }
        return outcomeOf(answer);
      };
    },
  };
}

export function runningNow({ ports }: CoreInstance, by: string): TaskChange {
  return {
    states: ['scheduled', 'retrying'],
    plan: async (task) => async (conditions) => outcomeOf(await ports.tasks.runNow(task.id, conditions, by)),
  };
}

const outcomeOf = ({ outcome, ready }: BacklogAnswer): Outcome => ({
  verdict: outcome === 'done' ? 'changed' : REFUSALS[outcome],
  ready,
});
