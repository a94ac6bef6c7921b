// Events of the blob store: their data and log lines.
import { event } from '../../base/telemetry/define-event.js';

export const blobEvents = {
  'blobs.deleted': event<{ readonly root: string; readonly blobs: number }>({
    level: 'info',
    message: (e) => `deleted ${e.blobs} blobs of tree ${e.root}, which no longer exists`,
  }),
};
