// Counts the checkpoints of graphs in the metric that workflows use.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { checkpoints } from '../../../core/queue/task/metrics.js';
import type { graphEvents } from './events.js';

export const counts: Counts<typeof graphEvents> = {
  'graph.checkpointed': (_, m) => m.add(checkpoints, { kind: 'graph' }),
};
