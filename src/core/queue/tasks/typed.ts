// Converts a caller's inputs and results according to a capability's schemas, since values are sent as JSON.
import type { z } from 'zod';
import { dateRestorer } from '../../../base/json/dates.js';
import { checkJson } from '../../../base/json/encode.js';
import { isJson } from '../../../base/json/loss.js';
import { validate } from '../../../base/validation/validate.js';
import type { CapabilityContract } from './capability-contract.js';
import type { TaskHandle } from './client.js';
import type { TaskOutcome } from './contract.js';
import { TaskCancelled, TaskDead } from './errors.js';

/** A capability, or an object with its name only. */
type Named = { readonly name: string; readonly options?: CapabilityContract<unknown, unknown>['options'] };

/**
 * Throws INVALID_INPUT with the name of the field if JSON would change an input so that it no longer fits the
 * capability's schema.
 */
export function checkInput({ name, options }: Named, input: unknown): void {
  checkJson(input, `The input of '${name}'`);
  const schema = options?.input;
  if (schema === undefined || isJson(input)) return;
  const sent: unknown = JSON.parse(JSON.stringify(input));
  const arrives = dateRestorer(schema, 'input')?.(sent) ?? sent;
  // An input that was already invalid is left to the agent, which may have another version of the schema.
  if (!fits(schema, input)) return;
  const advice = 'use a type that JSON has, such as z.iso.datetime() or z.url(), or z.coerce';
  validate(schema, arrives, `The input of '${name}', after conversion to JSON (${advice}),`);
}

function fits(schema: z.ZodType, value: unknown): boolean {
  try {
    return schema.safeParse(value).success;
  } catch {
    // The schema is asynchronous: the agent checks it.
    return false;
  }
}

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
