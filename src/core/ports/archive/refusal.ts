// How a Redis store reports that a script has refused to change an archived tree (marks.lua).
import { MusterError } from '../../../base/errors/muster-error.js';
import { Archived } from './errors.js';

/** Returns the reply, unless it is such a refusal. */
export function unlessArchived<Reply>(reply: Reply): Reply {
  if (Array.isArray(reply) && reply[0] === 'archived') throw refusalOf(reply[1]);
  return reply;
}

export const refusalOf = (id: string): MusterError => Archived(`'${id}'`, { details: { id } });

/** The run or task that an error names as archived. */
export const refusedId = (error: unknown): string | undefined =>
  error instanceof MusterError && error.code === Archived.code ? (error.details.id as string) : undefined;
