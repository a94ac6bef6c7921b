// Errors of limits.
import { defineError } from '../../../base/errors/muster-error.js';

export const LimitNotFound = defineError(
  'LIMIT_NOT_FOUND',
  { status: 404, retryable: false },
  (key: string) =>
    `No limit '${key}' is defined. 'muster limit list' shows the limits; 'muster limit set' defines one.`,
);
