// Finds the tasks that an error names.
import { propertyOf } from '../../../base/errors/record.js';

const MAX_DEPTH = 10;
const MAX_INNER_ERRORS = 1000;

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
