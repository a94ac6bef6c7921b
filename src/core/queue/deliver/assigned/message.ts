// The internal message that delivers a batch of assigned tasks to an agent. Only Muster processes write and read it.
import type { IncomingMessage } from '../../../../base/bus/port.js';
import type { Bytes } from '../../../../base/bytes.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import type { TaskMessage } from '../../../tasks/contract.js';
import type { ClaimedTask } from '../../attempt/claimed.js';
import type { AssignedTask } from '../../task/store-types.js';

/** The type of the AMQP message. */
export const ASSIGNED = 'assigned';

/** Serializes one task. Its body is already JSON. */
export function encodeTask({ assigned, traceparent, root, hops, body }: AssignedTask): string {
  const head = JSON.stringify({ grant: assigned.grant, traceparent, root, hops });
  return `${head.slice(0, -1)},"message":${body}}`;
}

export const encodeTasks = (texts: readonly string[]): Bytes => Buffer.from(`[${texts.join(',')}]`);

/** Throws INVALID_INPUT. */
export function decodeTasks({ body }: Pick<IncomingMessage, 'body'>): ClaimedTask[] {
  const tasks: unknown = JSON.parse(body.toString());
  if (!Array.isArray(tasks) || !tasks.every(isTask))
    throw InvalidInput(
      'The message with assigned tasks',
      'it is not a list of tasks; only processes of Muster may send it',
    );
  return tasks;
}

function isTask(given: unknown): given is ClaimedTask {
  const { grant, message } = (given ?? {}) as Partial<Record<keyof ClaimedTask, unknown>>;
  return (
    typeof (grant as ClaimedTask['grant'] | undefined)?.id === 'string' &&
    typeof (grant as ClaimedTask['grant']).token === 'number' &&
    typeof (message as TaskMessage | undefined)?.capability === 'string'
  );
}
