// Redis keys of the blob index.
import { key } from '../../../base/redis/keys.js';

export const blobKeys = {
  blobLocation: key('blob-store', "string; JSON with the URL and id of the installation's blob store; permanent"),
  blobs: key((root: string) => `blobs:${root}`, 'set; the keys of the blobs of a tree; until a manager deletes them'),
  blobTrees: key(
    'blob-trees',
    'hash; root -> when its tree was last in use, and since when it is gone; while the tree has blobs',
  ),
  blobChecks: key('blob-checks', 'sorted set; roots by the time of their next check; while the tree has blobs'),
};
