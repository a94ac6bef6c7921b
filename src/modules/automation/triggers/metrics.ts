// Metrics of triggers.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter, gauge, many, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import type { triggerEvents } from './events.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface TriggerSources {
  /** The number of stopped triggers. */
  stoppedTriggers?(): Now<number>;
}

const read = readingFrom<TriggerSources>();

export const triggersFired = counter('muster_triggers_fired_total', 'Tasks that triggers have submitted.', {
  trigger: many,
});
export const triggersStopped = gauge(
  'muster_triggers_stopped',
  'Triggers that reached their hourly limit and wait for an operator to resume them.',
  {},
  read('stoppedTriggers', (count) => [[{}, count]]),
);

export const counts: Counts<typeof triggerEvents> = {
  'trigger.fired': ({ trigger }, metrics) => metrics.add(triggersFired, { trigger }),
};
