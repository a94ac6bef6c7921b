// Errors of the erasure of trees.
import { defineError } from '../../../base/errors/muster-error.js';

export const NotErasable = defineError(
  'NOT_ERASABLE',
  { status: 409, retryable: false },
  (why: string, next: string) => `Nothing was erased, because ${why}. Next: ${next}.`,
);
