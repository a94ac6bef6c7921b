// Reads the task of an attempt for each of its requests, at a cost that does not depend on the size of its input.
//
// Invariant: during an attempt, the message of a task can only gain the untrusted mark, which the task has too.
import { Cache, stringBytes } from '../../base/cache.js';
import type { Clock } from '../../base/time/clock.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import type { TaskLookup } from '../../core/queue/task/lookup.js';
import { undoneBy } from '../../core/queue/task/rules/of-workflow.js';
import type { Task, TaskMessage } from '../../core/tasks/contract.js';

const LIMITS = { maxBytes: 16 * 1024 * 1024, maxAgeMs: 600_000 };

/** Do not read the input from either. */
export interface AttemptTask {
  readonly task: Task;
  readonly message: TaskMessage;
}

export class AttemptTasks {
  readonly #tasks: TaskLookup;
  readonly #bodies: Cache<{ readonly body: string; readonly attempt: string }>;

  constructor({ tasks, clock }: { readonly tasks: TaskLookup; readonly clock: Clock }) {
    this.#tasks = tasks;
    this.#bodies = new Cache(clock, LIMITS);
  }

  /** Rejects with TASK_NOT_FOUND. */
  async read(id: string, token: number): Promise<AttemptTask> {
    const key = `${token} ${id}`;
    const known = this.#bodies.get(key);
    const current = known && (await this.#tasks.findWithBody(id, known.body));
    if (current !== undefined && attemptOf(current) === known?.attempt)
      return { task: current, message: JSON.parse(known.body) as TaskMessage };

    const [task, stored] = await Promise.all([this.#tasks.find(id), this.#tasks.body(id)]);
    if (task === undefined || stored === undefined) throw TaskNotFound(id);
    const message = withoutInput(JSON.parse(stored) as TaskMessage);
    const body = JSON.stringify(message);
    this.#bodies.set(key, { body, attempt: attemptOf(task) }, stringBytes(body));
    return { task, message };
  }
}

/** The caller's token is not checked yet, and another task may get the id of a deleted one. */
const attemptOf = ({ attempt, started_at }: Task): string => `${attempt} ${started_at}`;

/** The input of a compensation names its workflow. */
const withoutInput = (message: TaskMessage): TaskMessage =>
  undoneBy(message.parameters) === undefined ? { ...message, parameters: {} } : message;
