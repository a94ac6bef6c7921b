// Metrics of schedules.
import type { Counts } from '../../base/telemetry/define-event.js';
import { counter, histogram, many, USUAL } from '../../base/telemetry/define-metric.js';
import type { scheduleEvents } from './events.js';

export const schedulesFired = counter('muster_schedules_fired_total', 'Tasks submitted by a schedule.', {
  schedule: many,
});
export const schedulesSkipped = counter(
  'muster_schedules_skipped_total',
  'Occurrences of a schedule that submitted no task.',
  {
    schedule: many,
    reason: ['missed', 'overlap', 'order_full', 'capped'],
  },
);
export const scheduleDelaySeconds = histogram(
  'muster_schedule_delay_seconds',
  'Delay between the time a schedule was due and its task.',
  USUAL,
);

export const counts: Counts<typeof scheduleEvents> = {
  'schedule.fired': (e, m) => {
    m.add(schedulesFired, { schedule: e.schedule });
    m.observeMs(scheduleDelaySeconds, {}, e.late_ms);
  },
  'schedule.skipped': (e, m) => m.add(schedulesSkipped, { schedule: e.schedule, reason: e.reason }, e.moments),
};
