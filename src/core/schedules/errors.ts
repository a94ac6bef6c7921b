// Errors of schedules.
import { defineError } from '../../base/errors/muster-error.js';

export const ScheduleNotFound = defineError(
  'SCHEDULE_NOT_FOUND',
  { status: 404, retryable: false },
  (name: string) => `No schedule '${name}' is stored. 'muster schedule list' lists the schedules.`,
);
export const ScheduleExists = defineError(
  'SCHEDULE_EXISTS',
  { status: 409, retryable: false },
  (name: string) =>
    `A schedule '${name}' already exists and was not changed. Replace it (--replace), or choose another name.`,
);
