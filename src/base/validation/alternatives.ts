// Lets a strict schema say what to use instead of a field that it refuses.
import type { z } from 'zod';
import type { Alternatives } from './closest.js';
import { unknownFields } from './problems.js';

/** Changes only messages. Schemas that are derived from the result inherit the alternatives. */
export function withAlternatives<S extends z.ZodObject>(schema: S, alternatives: Alternatives): S {
  const error = (issue: z.core.$ZodRawIssue): string | undefined =>
    issue.code === 'unrecognized_keys' ? unknownFields(issue.keys, issue.inst, alternatives) : undefined;
  return schema.clone({ ...schema.def, error });
}
