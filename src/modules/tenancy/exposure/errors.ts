// Errors that callers outside the fleet receive.
import { defineError } from '../../../base/errors/muster-error.js';

export const NotExposed = defineError(
  'NOT_EXPOSED',
  { status: 404, retryable: false },
  (name: string, protocol: string) => `No capability '${name}' is exposed over ${protocol}. Check the name.`,
);

export const TooManyTasks = defineError(
  'TOO_MANY_TASKS',
  { status: 429, retryable: true },
  (limit: string, next: string) => `This caller has reached its limit of ${limit}. Nothing was started; ${next}.`,
);
