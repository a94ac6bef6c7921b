// Events of schedules: their data and log lines.
import { event } from '../../base/telemetry/define-event.js';

export const scheduleEvents = {
  /** A schedule was added or replaced. See docs/guides/scheduling.md. */
  'schedule.added': event<{ readonly schedule: string; readonly capability: string }>({
    level: 'info',
    message: (e) => `schedule ${e.schedule} added`,
  }),
  /** The schedule was deleted. Its tasks remain. */
  'schedule.removed': event<{ readonly schedule: string }>({
    level: 'info',
    message: (e) => `schedule ${e.schedule} removed`,
  }),
  /** The schedule was paused. */
  'schedule.paused': event<{ readonly schedule: string }>({
    level: 'info',
    message: (e) => `schedule ${e.schedule} paused`,
  }),
  /** The schedule was resumed. */
  'schedule.resumed': event<{ readonly schedule: string }>({
    level: 'info',
    message: (e) => `schedule ${e.schedule} resumed`,
  }),
  /** The schedule submitted a task, `late_ms` after it was due. */
  'schedule.fired': event<{
    readonly schedule: string;
    readonly task: string;
    readonly capability: string;
    readonly late_ms: number;
  }>({
    level: 'info',
    message: (e) => `schedule ${e.schedule} submitted task ${e.task}, ${e.late_ms} ms late`,
  }),
  /** Occurrences were skipped because no manager was running, or the previous task was unfinished. */
  'schedule.skipped': event<{
    readonly schedule: string;
    readonly reason: 'missed' | 'overlap' | 'order_full' | 'capped';
    readonly moments: number;
  }>({
    level: 'warn',
    message: (e) => `schedule ${e.schedule} skipped ${e.moments} occurrences (${e.reason})`,
  }),
};
