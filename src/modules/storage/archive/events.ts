// Events of the archive: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const archiveEvents = {
  /** A manager moved this many finished trees to PostgreSQL. */
  'archive.stored': event<{ readonly trees: number; readonly tasks: number }>({
    level: 'debug',
    message: (e) => `archived ${e.trees} trees with ${e.tasks} tasks`,
  }),
  /** A finished tree cannot be archived, and stays in Redis. */
  'archive.skipped': event<{ readonly root: string; readonly why: string }>({
    level: 'warn',
    message: (e) => `tree ${e.root} stays in Redis until its retention ends, because ${e.why}`,
  }),
};
