// Inputs in the blob store. An input moves there only if its message would exceed MUSTER_MAX_PAYLOAD, because agents that
// use only RabbitMQ can read nothing but the message.
import { PayloadTooLarge } from '../../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { InputNotMovable, InputUnavailable } from '../../data/values/errors.js';
import type { Values } from '../../data/values/values.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { inputDigest, type Limits, oversize } from '../submit/prepare.js';
import type { NewTask } from '../submit/store.js';

const RETRY_MS = 2000;

/** Moves the input of an oversized task to the blob store. Rejects with PAYLOAD_TOO_LARGE, or an error of that store. */
export async function withInputOffloaded<Task extends Pick<NewTask, 'id' | 'body' | 'lineage' | 'unique'>>(
  { values, limits }: { readonly values: Values; readonly limits: Limits },
  task: Task,
  root: string,
): Promise<Task> {
  const what = `Task '${task.id}'`;
  const bytes = oversize(task, limits)!;
  // The input would be merged into a task of another tree, and deleted with a tree that never existed.
  if (task.unique?.debounce !== undefined) throw InputNotMovable(what, bytes, limits.maxPayload);
  if ((await values.maxInStore()) === undefined) throw PayloadTooLarge(what, bytes, limits.maxPayload);
  const message = JSON.parse(task.body) as TaskMessage;
  const json = JSON.stringify(message.parameters ?? {});
  await values.checkSize(`The input of task '${task.id}'`, json);
  const parameters_blob = { ...(await values.put(root, json)), digest: inputDigest(message) };
  // null rather than absent, which means {}: an agent that ignores the reference should fail, not run without input.
  const moved = { ...task, body: JSON.stringify({ ...message, parameters: null, parameters_blob }) };
  const left = oversize(moved, limits);
  if (left !== undefined) throw PayloadTooLarge(`${what} without its input`, left, limits.maxPayload);
  return moved;
}

/** Rejects with INPUT_UNAVAILABLE, which defers the task, or with BLOB_MISSING or BLOB_CORRUPT. */
export async function withInputLoaded(values: Values, id: string, message: TaskMessage): Promise<TaskMessage> {
  try {
    return await values.load(message);
  } catch (error) {
    if (propertyOf(error, 'retryable') !== true) throw error;
    throw InputUnavailable(id, errorMessage(error), { details: { retry_after_ms: RETRY_MS } });
  }
}
