// Events of the recovery: their data and log lines.
import { event } from '../../base/telemetry/define-event.js';

export const recoveryEvents = {
  /** After a loss or restart, Redis agrees with PostgreSQL again, and tasks may start. */
  'store.recovered': event<{ readonly partition: number; readonly paused_ms: number }>({
    level: 'info',
    message: (e) => `Redis agrees with PostgreSQL again. Work was paused for ${e.paused_ms} ms`,
  }),
};
