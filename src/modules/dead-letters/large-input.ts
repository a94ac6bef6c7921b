// Dead letters whose input is in the blob store. Operators see, edit and export the body with its input; the stored body
// has a reference.

import { propertyOf } from '../../base/errors/record.js';
import { isRecord } from '../../base/is-record.js';
import type { Values } from '../../core/data/values/values.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { oversize } from '../../core/queue/submit/prepare.js';
import { withInputOffloaded } from '../../core/queue/task/large-input.js';
import { lineageOf, placeOf } from '../../core/queue/task/lineage.js';
import type { TaskMessage } from '../../core/tasks/contract.js';

interface Deps {
  readonly values: Values;
  readonly maxPayload: number;
}

/** The message of a task, with its parameters. undefined: the body is not a JSON object. */
export function parametersOf(body: Buffer | undefined): Partial<TaskMessage> | undefined {
  try {
    const message: unknown = JSON.parse(body?.toString() ?? '');
    return isRecord(message) ? { ...message } : undefined;
  } catch {
    return undefined;
  }
}

/** Keeps the reference if the blob is lost, so that the dead letter can still be shown and given a new input. */
export async function loadUnlessLost(
  { values }: { readonly values: Pick<Values, 'load'> },
  message: Partial<TaskMessage>,
  maxBytes?: number,
): Promise<Partial<TaskMessage>> {
  if (message.parameters_blob === undefined) return message;
  try {
    return await values.load(message, maxBytes);
  } catch (error) {
    if (propertyOf(error, 'retryable') === false) return message;
    throw error;
  }
}

/** An input above `maxBytes` stays a reference. */
export async function withInput(deps: Deps, { task }: DeadLetter, body: Buffer, maxBytes?: number): Promise<Buffer> {
  const message = task !== undefined && body.includes('"parameters_blob":') ? parametersOf(body) : undefined;
  if (message?.parameters_blob === undefined) return body;
  return Buffer.from(JSON.stringify(await loadUnlessLost(deps, message, maxBytes)));
}

/** The reverse of withInput(). Without a blob store the body is unchanged, and the caller's own limit applies. */
export async function withoutLargeInput(deps: Deps, { task: id }: DeadLetter, body: Buffer): Promise<Buffer> {
  const { values } = deps;
  const message = id !== undefined && body.length > deps.maxPayload ? parametersOf(body) : undefined;
  if (message === undefined || (await values.maxInStore()) === undefined) return body;
  const task = { id: id!, body: body.toString(), lineage: lineageOf(message) };
  if (oversize(task, deps) === undefined) return body;
  return Buffer.from((await withInputOffloaded({ values, limits: deps }, task, placeOf(id!, message).root)).body);
}
