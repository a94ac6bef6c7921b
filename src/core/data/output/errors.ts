// Errors of streamed output.
import { defineError } from '../../../base/errors/muster-error.js';

export const OutputTooLarge = defineError(
  'OUTPUT_TOO_LARGE',
  { status: 413, retryable: false },
  (what: string, limit: number, instead: string) => `${what} exceeds the limit of ${limit} bytes. ${instead}.`,
);
export const OutputGone = defineError(
  'OUTPUT_GONE',
  { status: 410, retryable: false },
  (task: string, why: string, instead: string) => `The stream of '${task}' cannot be read: ${why}. ${instead}.`,
);
