// Events of the blob store: their data and log lines.
import { event } from '../../../base/telemetry/define-event.js';

export const blobEvents = {
  /** A manager deleted this many blobs of a tree that no longer exists. */
  'blobs.deleted': event<{ readonly root: string; readonly blobs: number }>({
    level: 'info',
    message: (e) => `deleted ${e.blobs} blobs of tree ${e.root}, which no longer exists`,
  }),
};
