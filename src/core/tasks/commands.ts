// The kernel's commands, and those with which operators and approvers change a waiting task.

import { inBatches } from '../../base/in-batches.js';
import { PRIORITIES, type Priority, toClass, toPriority } from '../../base/priority.js';
import type { Journal } from '../journal/store.js';
import type { BudgetStore } from '../policies/budgets/store.js';
import type { ChargeStore } from '../policies/costs/postgres-store.js';
import { QueueCommands } from '../queue/commands.js';
import type { QueueCommandsDeps } from '../queue/deps.js';
import { PriorityFixed, TaskNotFound } from '../queue/task/errors.js';
import type { TaskStore } from '../stores.js';
import { TaskApprovals } from './approvals/approvals.js';
import type { PriorityAnswer } from './control/store.js';

/** The number of tasks of a run whose priority is changed concurrently. */
const BATCH = 100;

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

  /** `id`: a task or a run. Resolves to the previous priority. Rejects with TASK_NOT_FOUND or PRIORITY_FIXED. */
  async setPriority(id: string, priority: Priority, by: string): Promise<Priority> {
    const { tasks, backup } = this.#deps;
    let answer = await tasks.setPriority(id, toClass(priority), by);
    if (answer.outcome === 'unknown' && (await backup?.recover(id)))
      answer = await tasks.setPriority(id, toClass(priority), by);
    if (answer.outcome === 'refused') throw PriorityFixed(id, answer.state);
    if (answer.outcome === 'unknown') throw TaskNotFound(id);
    if (answer.outcome !== 'run') return this.#announce(id, answer, priority, by);
    // A task that starts or ends in the meantime refuses the change.
    let previous = answer.previous === undefined ? undefined : PRIORITIES[answer.previous];
    for (const some of inBatches(await tasks.runTasks(id), BATCH)) {
      const answers = await Promise.all(some.map((task) => tasks.setPriority(task, toClass(priority), by)));
      const before = answers.map((one, i) => one.outcome === 'set' && this.#announce(some[i]!, one, priority, by));
      previous ??= before.find((one) => one !== false);
    }
    return previous ?? toPriority(undefined);
  }

  #announce(id: string, answer: Extract<PriorityAnswer, { outcome: 'set' }>, priority: Priority, by: string): Priority {
    const { emitter } = this.#deps;
    const { capability, ready } = answer;
    this.release(ready);
    const previous = PRIORITIES[answer.previous];
    if (previous !== priority) emitter.emit('task.priority_changed', { task: id, capability, priority, previous, by });
    return previous;
  }
}
