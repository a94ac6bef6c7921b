// Errors of handoffs.
import { defineError } from '../../../base/errors/muster-error.js';

export const TooManyHandoffs = defineError(
  'TOO_MANY_HANDOFFS',
  { status: 409, retryable: false },
  (id: string, limit: number, path: readonly string[]) =>
    `Task '${id}' has reached the limit of ${limit} handoffs: ${path.join(' -> ')}. It was not handed off again. Let one of these agents finish it, or raise MUSTER_MAX_HOPS.`,
);
export const HandedBack = defineError(
  'HANDED_BACK',
  { status: 409, retryable: false },
  (from: string, reason: string) => `The task was handed off, and ${from} has handed it back: ${reason}`,
);
export const HandoffNotFound = defineError(
  'HANDOFF_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) => `Handoff '${id}' was not found. Run 'muster task show' to list the handoffs of a task.`,
);
export const HandoffOver = defineError(
  'HANDOFF_OVER',
  { status: 409, retryable: false },
  (id: string) => `Handoff '${id}' is no longer pending: it was already answered, or has expired. Nothing was changed.`,
);
export const NotAsked = defineError(
  'NOT_ASKED',
  { status: 403, retryable: false },
  (who: string, id: string, whom: string) =>
    `'${who}' cannot answer handoff '${id}', which is addressed to ${whom}. Nothing was changed.`,
);
