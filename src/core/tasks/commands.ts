// The kernel's commands, and those with which operators and approvers change a waiting task.

import { PRIORITIES, type Priority, toClass } from '../../base/priority.js';
import type { Journal } from '../journal/store.js';
import type { BudgetStore } from '../policies/budgets/store.js';
import type { ChargeStore } from '../policies/costs/postgres-store.js';
import { QueueCommands } from '../queue/commands.js';
import type { QueueCommandsDeps } from '../queue/deps.js';
import { PriorityFixed, TaskNotFound } from '../queue/task/errors.js';
import type { TaskStore } from '../stores.js';
import { TaskApprovals } from './approvals/approvals.js';

export interface TaskCommandsDeps extends QueueCommandsDeps {
  readonly tasks: TaskStore;
  readonly budgets: BudgetStore;
  readonly charges?: ChargeStore | undefined;
  readonly journal: Journal;
}

export class TaskCommands extends QueueCommands {
  readonly #deps: TaskCommandsDeps;
  readonly approvals: TaskApprovals;

  constructor(deps: TaskCommandsDeps) {
    super(deps);
    this.#deps = deps;
    this.approvals = new TaskApprovals(deps, this);
  }

  /** Resolves to the previous priority. Rejects with TASK_NOT_FOUND or PRIORITY_FIXED. */
  async setPriority(id: string, priority: Priority, by: string): Promise<Priority> {
    const { tasks, backup, emitter } = this.#deps;
    let answer = await tasks.setPriority(id, toClass(priority));
    if (answer.outcome === 'unknown' && (await backup?.recover(id)))
      answer = await tasks.setPriority(id, toClass(priority));
    if (answer.outcome === 'refused') throw PriorityFixed(id, answer.state);
    if (answer.outcome === 'unknown') throw TaskNotFound(id);
    const { capability, ready } = answer;
    this.release(ready);
    const previous = PRIORITIES[answer.previous];
    if (previous !== priority) emitter.emit('task.priority_changed', { task: id, capability, priority, previous, by });
    return previous;
  }
}
