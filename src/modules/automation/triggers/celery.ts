// What a message of Celery says about its task besides the input. Pure functions.
//
// Invariant: such a message starts work only if that work does all that the message asks for.
import { InvalidInput } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { show } from '../../../base/names.js';
import type { QueueMessage } from './contract.js';

/** The tasks that a worker of Celery submits after the one in the message. */
const FOLLOWERS = ['chain', 'chord', 'callbacks', 'errbacks'];
const HAS_ZONE = /(Z|[+-]\d\d:?\d\d)$/;

export interface CeleryTimes {
  readonly not_before?: string;
  readonly deadline_at?: string;
}

/** Empty for a message of another sender. Throws INVALID_INPUT if a trigger cannot do what the message asks for. */
export function timesOfCeleryTask(event: unknown, message: QueueMessage | undefined): CeleryTimes {
  const fields = message && fieldsOf(event, message);
  if (fields === undefined) return {};
  const followers = FOLLOWERS.filter((name) => [fields[name] ?? []].flat().length > 0);
  if (followers.length > 0)
    throw InvalidInput(
      'The message',
      `its Celery task has ${followers.join(' and ')}, which Muster cannot run. Send it to a Celery worker, or use a workflow`,
    );
  // Celery sends a countdown as `eta`.
  const start = timeOf('eta', fields.eta);
  const deadline = timeOf('expires', fields.expires);
  return { ...(start && { not_before: start }), ...(deadline && { deadline_at: deadline }) };
}

export const namesTask = (fields: unknown): boolean =>
  ['task', 'id'].every((name) => typeof propertyOf(fields, name) === 'string');

/** Version 2 of Celery's protocol has them in the headers and the third part of the body, and version 1 in the body. */
function fieldsOf(event: unknown, { headers }: QueueMessage): Readonly<Record<string, unknown>> | undefined {
  if (Array.isArray(event)) return namesTask(headers) ? { ...headers, ...Object(event[2]) } : undefined;
  const hasArguments = Array.isArray(propertyOf(event, 'args')) && propertyOf(event, 'kwargs') !== undefined;
  return hasArguments && namesTask(event) ? Object(event) : undefined;
}

/** A time without a zone is in UTC. */
function timeOf(field: string, value: unknown): string | undefined {
  if (value === undefined || value === null) return undefined;
  const time = typeof value === 'string' ? Date.parse(HAS_ZONE.test(value) ? value : `${value}Z`) : Number.NaN;
  if (Number.isNaN(time)) throw InvalidInput('The message', `its ${field} is ${show(value)}, which is not a time`);
  return new Date(time).toISOString();
}
