// Errors of the outbox. They are variants of other codes, so the catalog does not list them.

import { Malformed } from '../../../base/errors/errors.js';
import { defineError } from '../../../base/errors/muster-error.js';
import { IdempotencyConflict } from '../../../core/queue/task/errors.js';

export const RowParked = defineError(
  Malformed.code,
  Malformed.traits,
  (seq: string, cause: string) =>
    `The row with seq ${seq} stays in the outbox, because it is too large for a dead letter. Delete it, or correct it and set its retry_at to NULL. ${cause}`,
);

export const MayHaveRun = defineError(
  IdempotencyConflict.code,
  IdempotencyConflict.traits,
  (id: string) =>
    `Task '${id}' may have run already: its relay was interrupted so long ago that its record would have expired. Replay this dead letter if it has not run.`,
);
