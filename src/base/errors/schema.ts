// The schema of an error in messages, in results and over HTTP.
import { z } from 'zod';

/** Causes and inner errors. Other programs may send anything here: base/errors/record.ts reads it. */
export const innerErrors = {
  cause: z.unknown().optional().meta({ description: 'The underlying error, with the same fields.' }),
  errors: z.unknown().optional().meta({ description: 'The individual errors of an aggregate error.' }),
};

export const errorRecord = z.looseObject({
  code: z.string(),
  message: z.string(),
  stack: z.string().optional(),
  ...innerErrors,
});

/** The bounded fields of an error that an HTTP agent reports. */
export const reportedError = z.strictObject({
  code: z.string().min(1).max(64),
  message: z.string().max(2000),
  stack: z.string().max(4000).optional(),
});
