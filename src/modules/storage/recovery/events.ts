// Events of the recovery: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const recoveryEvents = {
  /** After a loss or restart, Redis agrees with PostgreSQL again, and tasks may start. */
  'store.recovered': event<{ readonly partition: number; readonly duration_ms: number }>({
    level: 'warn',
    message: (e) => `Redis agrees with PostgreSQL again. Work was paused for ${e.duration_ms} ms`,
  }),
};
