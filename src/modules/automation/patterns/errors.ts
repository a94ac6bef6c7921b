// Errors of patterns.
import { defineError } from '../../../base/errors/muster-error.js';

export const PatternNotFound = defineError(
  'PATTERN_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string, known: readonly string[]) =>
    `There is no pattern '${name}'. Use one of ${known.join(', ')}, or pass your own pattern file.`,
);
export const GateClosed = defineError(
  'GATE_CLOSED',
  { status: 409, retryable: false },
  (gate: string, missing: readonly string[]) =>
    `Gate '${gate}' is closed because these are missing: ${missing.join(', ')}. No later step was run. Fix the results of the earlier steps, then replay or restore the workflow.`,
);
