// Turns the outcome of a task into what its caller receives. `muster/client` shares it, so it may load neither zod nor a
// module of Node.
import { dateRestorer } from '../../base/json/dates.js';
import { TaskCancelled, TaskDead } from '../queue/waits/errors.js';
import type { TaskOutcome } from './contract.js';
import type { TaskHandle } from './handle.js';
import type { Named } from './typed.js';

/** The date restorer of each task whose result contains dates. */
const dated = new WeakMap<TaskHandle, (output: unknown) => unknown>();

/** Makes the result of a task arrive as the capability's schema defines it. */
export function withOutputTypes<Task extends TaskHandle>(task: Task, { options }: Named): Task {
  const withDates = dateRestorer(options?.output, 'output');
  if (withDates !== undefined) dated.set(task, withDates);
  return task;
}

/** The outcome with its dates restored, if `task` is a handle whose capability has dates in its output. */
export function outcomeOf(task: TaskHandle | string, outcome: TaskOutcome): TaskOutcome {
  const withDates = typeof task === 'string' ? undefined : dated.get(task);
  if (withDates === undefined || outcome.output === undefined) return outcome;
  return { ...outcome, output: withDates(outcome.output) as Exclude<TaskOutcome['output'], undefined> };
}

/** The error with which result() rejects for a task that did not complete. `step` names the task in the message. */
export function failureOfOutcome({ id, status, error, reason = 'unknown' }: TaskOutcome, step?: string): Error {
  // Fingerprints ignore a quoted string, provided that it has no quote or line break in it.
  const name = step?.replace(/\s+/g, ' ').replaceAll("'", '’');
  if (status === 'cancelled')
    return TaskCancelled(name === undefined ? id : `${name} (${id})`, reason, { details: { task: id } });
  // TaskDead ends the sentence itself.
  const message = error?.message.replace(/\.$/, '') ?? reason;
  return TaskDead(id, reason, message, name ?? id, { cause: error, details: { task: id, error, reason } });
}
