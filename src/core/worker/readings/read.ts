// Applies a schema to a stored value: the input of a task, the data of a decision, or the answer of a caller.
//
// Invariant: a task gets the same result every time. The first result is recorded as a reading, which overrules the
// defaults, transforms and refinements of later runs. clients/python/src/muster/_reading.py has the same rule.
import type { z } from 'zod';
import { canonical } from '../../../base/json/digest.js';
import { exceeds } from '../../../base/json/encode.js';
import { variationOf } from '../../../base/json/schema-variation.js';
import { depthExceeds, MAX_DEPTH, validate } from '../../../base/validation/validate.js';
import type { StepEntry } from '../../workflows/histories/history.js';
import type { Reading } from '../../workflows/histories/reading.js';
import { copyOf, differenceOf, hasOpaque, rebuilt } from './difference.js';
import { completed, merged } from './merge.js';

const MAX_BYTES = 1024 * 1024;
/** The issues of a value that has the right shape. */
const RULES: readonly unknown[] = ['custom', 'too_small', 'too_big'];

export interface Read<T> {
  readonly value: T;
  /** Set if it must be recorded, because there is none yet or the schema has added to it. */
  readonly reading?: Reading | undefined;
}

/** Throws INVALID_INPUT, with a message that begins with `what`. */
export function readStored<T>(schema: z.ZodType<T>, stored: unknown, what: string, first?: Reading): Read<T> {
  const variation = variationOf(schema);
  // validate() rejects a value that is too deep to copy.
  if (variation === 'none' || depthExceeds(stored, MAX_DEPTH)) return { value: validate(schema, stored, what) };
  // A transform may modify its argument.
  const copy = (): unknown => (variation === 'decides' ? copyOf(stored) : stored);
  const value = first === undefined ? validate(schema, copy(), what) : readAgain(schema, stored, copy, what, first);
  const difference = differenceOf(value, stored);
  if (difference === undefined && first === undefined)
    return { value, reading: variation === 'decides' ? {} : undefined };
  const reading: Reading = {
    difference: exceeds(JSON.stringify({ difference }), MAX_BYTES) ? { opaque: true } : difference,
  };
  return { value, reading: canonical(reading) === canonical(first) ? undefined : reading };
}

function readAgain<T>(schema: z.ZodType<T>, stored: unknown, copy: () => unknown, what: string, reading: Reading): T {
  const first = rebuilt(reading.difference, copyOf(stored));
  let current: T;
  try {
    current = validate(schema, copy(), what);
  } catch (error) {
    const { value: partial, issues } = runPastIssues(schema, copy());
    const value = completed(first, partial, stored);
    // The current code cannot work with a value of another shape.
    if (!issues.every(isOfRule) || hasOpaque(value)) throw error;
    return value as T;
  }
  return merged(first, current, stored) as T;
}

/** Unlike safeParse(), this returns the value beside the issues. */
function runPastIssues(schema: z.ZodType, value: unknown): { value?: unknown; issues: readonly Issue[] } {
  try {
    return schema._zod.run({ value, issues: [] }, { async: false }) as z.core.ParsePayload;
  } catch {
    // A transform may reject a value by throwing. The caller has that error.
    return { issues: [] };
  }
}

interface Issue {
  readonly code?: string | undefined;
  /** For a union: the issues of each option. */
  readonly errors?: unknown;
}

const isOfRule = ({ code, errors }: Issue): boolean =>
  code === 'invalid_union' ? (errors as Issue[][]).some((option) => option.every(isOfRule)) : RULES.includes(code);

/** The members of a step whose end carries a value for a schema. `storedIn`: undefined if this end has none. */
export function stepReader<T>(
  schema: z.ZodType<T>,
  what: string,
  storedIn: (entry: StepEntry) => { readonly value: unknown } | undefined,
) {
  return {
    read: (entry: StepEntry): T => readStored(schema, storedIn(entry)?.value, what, entry.reading).value,
    readingOf(entry: StepEntry): Reading | undefined {
      const stored = variationOf(schema) === 'none' ? undefined : storedIn(entry);
      try {
        return stored && readStored(schema, stored.value, what, entry.reading).reading;
      } catch {
        // read() throws this error to the code.
        return undefined;
      }
    },
  };
}
