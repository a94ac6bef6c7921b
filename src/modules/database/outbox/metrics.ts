// Metrics of the outbox.
import { gauge, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import type { OutboxState } from './contract.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface OutboxSources {
  /** undefined while the application's database is unavailable. */
  outbox?(): Now<OutboxState | undefined>;
}

const read = readingFrom<OutboxSources>();

export const outboxRows = gauge(
  'muster_outbox_rows',
  'Committed rows of the outbox that wait for the relay, counted up to 100,000.',
  {},
  read('outbox', (state) => (state === undefined ? [] : [[{}, state.rows]])),
);
export const outboxLag = gauge(
  'muster_outbox_lag_seconds',
  'Age of the first row that waits in the outbox, or 0.',
  {},
  read('outbox', (state) => (state === undefined ? [] : [[{}, state.lag_ms / 1000]])),
);
