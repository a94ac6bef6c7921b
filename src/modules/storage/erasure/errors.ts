// Errors of the erasure of trees.
import { defineError } from '../../../base/errors/muster-error.js';

export const NotErasable = defineError(
  'NOT_ERASABLE',
  { status: 409, retryable: false },
  (why: string, next: string) => `The erasure is refused, because ${why}. Next: ${next}.`,
);
