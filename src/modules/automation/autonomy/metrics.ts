// Metrics of autonomy.
import { gauge, many, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import type { Autonomy } from './contract.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface AutonomySources {
  /** The shares of today and yesterday. */
  autonomy?(): Now<Pick<Autonomy, 'capabilities' | 'workflows'>>;
}

const read = readingFrom<AutonomySources>();

export const autonomyRatio = gauge(
  'muster_autonomy_ratio',
  'Share of the tasks and runs that ended today or yesterday (UTC) without human intervention, 0 to 1.',
  { kind: ['task', 'run'], type: many },
  read('autonomy', ({ capabilities, workflows }) => [
    ...capabilities.flatMap(({ type, share }) => (share === null ? [] : [[{ kind: 'task', type }, share] as const])),
    ...workflows.flatMap(({ type, share }) => (share === null ? [] : [[{ kind: 'run', type }, share] as const])),
  ]),
);
