// The changes that a repair can apply to a task: cancel it, move it to another capability, or end its delay.
import type { CoreInstance } from '../../core/instance.js';
import { isFinal, type Task, type TaskMessage, taskState } from '../../core/queue/tasks/contract.js';
import { hasUndoKey } from '../../core/queue/tasks/rules/of-workflow.js';
import type { BacklogAnswer } from '../../core/queue/tasks/store-types.js';
import { moveCheck, REFUSALS } from './refusals.js';
import type { RepairFilter, Selected, TaskChange, Verdict } from './repair.js';

const UNFINISHED: readonly Task['status'][] = taskState.options.filter((state) => !isFinal(state));
const PAGE = 1000;

export function cancelling(instance: CoreInstance, filter: RepairFilter, by: string, note?: string): TaskChange {
  const stored = (filter.states ?? UNFINISHED).map((state) => (state === 'dispatched' ? 'ready' : state));
  return {
    states: UNFINISHED,
    order: (tasks) => inCancelOrder(instance, tasks),
    async plan(task) {
      if (await isOfCompensation(instance, task)) return REFUSALS.compensation;
      return async () => {
        const { cancelled } = await instance.taskCommands.cancel(task.id, 'cancelled_by_request', note, by, stored);
        return cancelled ? 'changed' : 'skipped';
      };
    },
  };
}

/**
 * So that no cancellation starts or fails another selected task: a parent precedes its children, a task precedes those
 * that it may wait for, and running tasks free their slots last.
 */
async function inCancelOrder({ ports }: CoreInstance, tasks: Selected[]): Promise<Selected[]> {
  const children = tasks.filter(({ isChild }) => isChild).map(({ id }) => id);
  const depths = new Map<string, number>();
  for (let from = 0; from < children.length; from += PAGE)
    for (const { id, path } of await ports.tasks.findTreeTasks(children.slice(from, from + PAGE)))
      depths.set(id, path.length);
  const depth = ({ id }: Selected): number => depths.get(id) ?? 0;
  const rank = ({ status }: Selected): number =>
    status === 'running' ? UNFINISHED.length : UNFINISHED.indexOf(status);
  return tasks.reverse().sort((a, b) => depth(a) - depth(b) || rank(a) - rank(b));
}

async function isOfCompensation({ ports }: CoreInstance, { id, parent }: Task): Promise<boolean> {
  const [member] = parent === undefined ? [] : await ports.tasks.findTreeTasks([id]);
  return [id, ...(member?.path ?? [])].some(hasUndoKey);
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
      return async () => {
        const answer = await ports.tasks.move({ id, judgedBody, capability: to, body });
        if (answer.outcome === 'done') {
          emitter.emit('task.moved', { task: id, capability: to, previous, by });
          await backup?.moved({ ...task, capability: to });
        }
        return conclude(instance, answer);
      };
    },
  };
}

export const runningNow = (instance: CoreInstance): TaskChange => ({
  states: ['scheduled', 'retrying'],
  plan: async (task) => async () => conclude(instance, await instance.ports.tasks.runNow(task.id)),
});

function conclude({ taskCommands }: CoreInstance, { outcome, ready }: BacklogAnswer): Verdict {
  taskCommands.release(ready);
  return outcome === 'done' ? 'changed' : REFUSALS[outcome];
}
