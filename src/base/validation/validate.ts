// Validates a value against a schema. Errors name each problem and its field.
import type { z } from 'zod';
import { markHandled } from '../async/mark-handled.js';
import { InvalidInput, NotSupported } from '../errors/errors.js';
import { errorMessage } from '../errors/record.js';
import { jsonLoss } from '../json/loss.js';
import { explain, problemsOf, shownKeys } from './problems.js';

/** Deeper JSON is refused, since it would overflow the stack of recursive code. */
export const MAX_DEPTH = 64;

/** Restates a problem in the caller's terms, if the value was converted before its validation. */
export type Reword = (issue: z.core.$ZodIssue) => z.core.$ZodIssue;

/** Checks a value as Muster checks inputs. Throws INVALID_INPUT, which names `what`, every problem and its field. */
export function validate<T>(schema: z.ZodType<T>, value: unknown, what: string): T {
  return validateConverted(schema, value, what, undefined);
}

export function validateConverted<T>(
  schema: z.ZodType<T>,
  value: unknown,
  what: string,
  reword: Reword | undefined,
): T {
  // zod itself is recursive, so the depth is checked first.
  if (depthExceeds(value, MAX_DEPTH))
    throw InvalidInput(what, jsonLoss(value) ?? `it is nested more than ${MAX_DEPTH} levels deep`);
  const parsed = parse(schema, value, what);
  if (parsed.success) return parsed.data;
  const issues = parsed.error.issues.slice(0, 50).map((issue) => reword?.(issue) ?? issue);
  const problems = problemsOf(issues.slice(0, 10));
  const rest = parsed.error.issues.length - problems.length;
  throw InvalidInput(what, problems.join('; ') + (rest > 0 ? `; and ${rest} more` : ''), {
    details: {
      issues: issues.map((issue) => ({
        path: shownKeys(issue.path),
        message: issue.message,
        ...(issue.code === 'unrecognized_keys' ? { keys: shownKeys(issue.keys) } : {}),
      })),
    },
  });
}

/** Like validate(), but first tries `isValid`, a fast check for the common form of the value. */
export function validateQuickly<T>(
  isValid: (value: unknown) => value is T,
  schema: z.ZodType<T>,
  value: unknown,
  what: string,
): T {
  return isValid(value) && !depthExceeds(value, MAX_DEPTH) ? value : validate(schema, value, what);
}

/**
 * zod copies this object for each value and sets `async`, which is several times faster if the field already exists.
 */
const PARSING = { error: explain, async: false };
/** An issue takes hundreds of times the memory of its value, so a large value is parsed only to its first wrong type. */
const PARSING_LARGE = { ...PARSING, abortEarly: true };

export const MANY_VALUES = 5000;

/** Whether the value consists of so many others that a list of their problems could exhaust the memory. */
export const hasManyValues = (value: unknown): boolean => valuesLeft(value, MANY_VALUES) < 0;

function valuesLeft(value: unknown, limit: number): number {
  let left = limit - 1;
  if (typeof value !== 'object' || value === null) return left;
  for (const item of Array.isArray(value) ? value : Object.values(value)) {
    if (left < 0) break;
    left = valuesLeft(item, left);
  }
  return left;
}

/** A transform in the schema may throw: the input is invalid then. */
function parse<T>(schema: z.ZodType<T>, value: unknown, what: string): z.ZodSafeParseResult<T> {
  try {
    return schema.safeParse(value, hasManyValues(value) ? PARSING_LARGE : PARSING);
  } catch (error) {
    if (isAsync(schema, value))
      throw NotSupported(
        `${what} cannot be checked, because its schema has an async refinement or transform`,
        'Make the schema synchronous, and move that work into the handler or a step',
      );
    throw InvalidInput(what, errorMessage(error), { cause: error });
  }
}

/** zod's own error differs with the place of the async function, so this asks whether it would return a promise. */
function isAsync(schema: z.ZodType, value: unknown): boolean {
  try {
    const result = schema._zod.run({ value, issues: [] }, { async: true });
    return 'then' in result && Boolean(markHandled(result));
  } catch {
    // The caller has this error.
    return false;
  }
}

/**
 * Stops at the limit, so 200,000 levels cannot overflow the stack; circular values exceed any limit. Written for speed:
 * it runs on every body.
 */
export function depthExceeds(value: unknown, limit: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (limit < 0) return true;
  if (Array.isArray(value)) {
    for (const item of value) if (typeof item === 'object' && depthExceeds(item, limit - 1)) return true;
    return false;
  }
  for (const key in value) {
    const item = (value as Record<string, unknown>)[key];
    if (typeof item === 'object' && depthExceeds(item, limit - 1)) return true;
  }
  return false;
}
