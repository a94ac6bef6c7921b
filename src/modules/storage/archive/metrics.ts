// Metrics of the archive.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter } from '../../../base/telemetry/define-metric.js';
import type { archiveEvents } from './events.js';

export const treesArchived = counter('muster_trees_archived_total', 'Trees moved from Redis to PostgreSQL.', {});

export const counts: Counts<typeof archiveEvents> = {
  'archive.stored': ({ trees }, metrics) => metrics.add(treesArchived, {}, trees),
};
