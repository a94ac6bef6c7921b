// Metrics of the blob store.
import type { Counts } from '../../../base/telemetry/define-event.js';
import { counter } from '../../../base/telemetry/define-metric.js';
import type { blobEvents } from './events.js';

export const blobsDeleted = counter('muster_blobs_deleted_total', 'Blobs deleted because their tree is gone.', {});

export const counts: Counts<typeof blobEvents> = {
  'blobs.deleted': ({ blobs }, metrics) => metrics.add(blobsDeleted, {}, blobs),
};
