// Decides which of the tasks that a failed attempt waited for it has failed because of. It may have replaced any other
// with code that leaves no record.
import { propertyOf } from '../../../base/errors/record.js';

const MAX_DEPTH = 10;
const MAX_INNER_ERRORS = 1000;
/** The waits of one Promise.all() begin within this time. A wait that follows a lost race begins later. */
const TOGETHER_MS = 250;

/** The thrown value, its causes, and the members of aggregate errors. */
export function errorsIn(thrown: unknown): ReadonlySet<unknown> {
  const found = new Set<unknown>();
  const visit = (error: unknown, depth: number): void => {
    if (found.has(error) || depth > MAX_DEPTH) return;
    found.add(error);
    const errors = propertyOf(error, 'errors');
    const inner = [propertyOf(error, 'cause'), ...(Array.isArray(errors) ? errors.slice(0, MAX_INNER_ERRORS) : [])];
    for (const each of inner) if (each !== undefined) visit(each, depth + 1);
  };
  visit(thrown, 0);
  return found;
}

/** The ids of the tasks whose failure or lateness these errors report. A copy of an error names its task too. */
export function tasksBlamedBy(thrown: unknown): string[] {
  const ids = [...errorsIn(thrown)].map((error) => propertyOf(propertyOf(error, 'details'), 'task'));
  return [...new Set(ids.filter((id) => typeof id === 'string'))];
}

export interface Wait {
  readonly beganAt: number;
  /** Its position in the order in which the waits ended. Infinity: it has not ended. */
  readonly ended: number;
  readonly capability: string | undefined;
  /** The code cannot have reacted to its end. */
  readonly isUnseen?: boolean;
}

/**
 * Promise.all() throws only its first failure, so the waits beside that one share the blame. If the code may have seen
 * such a wait fail, it must be for the same capability, whose failure the code evidently does not handle.
 */
export const isBeside = (wait: Wait, fatal: Wait): boolean =>
  wait.ended >= fatal.ended &&
  fatal.beganAt - wait.beganAt < TOGETHER_MS &&
  (wait.isUnseen === true || wait.capability === fatal.capability);
