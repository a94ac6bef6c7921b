// Errors of the blob store.
import { defineError } from '../../../base/errors/muster-error.js';

export const NoBlobStore = defineError(
  'NO_BLOB_STORE',
  { status: 501, retryable: false },
  () =>
    'This installation has no blob store, which large values and artifacts need. Next: set MUSTER_BLOBS to file:///directory or s3://bucket/prefix for every process (docs/guides/large-values.md).',
);
export const BlobStoreMismatch = defineError(
  'BLOB_STORE_MISMATCH',
  { status: 503, retryable: true },
  (theirs: string, problem: string) =>
    `This installation stores its blobs in ${theirs}, but ${problem}. Nothing was written. Next: give this process access to the same directory or bucket, and set MUSTER_BLOBS to it (docs/guides/large-values.md).`,
);
export const BlobStoreNotChosen = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  () =>
    'This installation has no blob store yet, and the Redis user of this process may not choose one. Nothing was written. Next: start a manager with MUSTER_BLOBS.',
);
export const BlobStoreUnknown = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  () =>
    'A blob cannot be read, because Redis does not record a blob store and this process has no MUSTER_BLOBS. Next: start a manager with MUSTER_BLOBS.',
);
export const BlobMissing = defineError(
  'BLOB_MISSING',
  { status: 410, retryable: false, exit: 'notFound' },
  (key: string, where: string) =>
    `Blob '${key}' is not in ${where}. It was deleted with its tree, or removed by another program. Next: restore it from a backup, or run the task again if its effects are safe to repeat.`,
);
export const BlobCorrupt = defineError(
  'BLOB_CORRUPT',
  { status: 500, retryable: false },
  (key: string, where: string) =>
    `Blob '${key}' in ${where} does not have the size and SHA-256 digest of its reference. Next: restore it from a backup, or run the task again if its effects are safe to repeat.`,
);
export const BlobStoreUnavailable = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (where: string, why: string) =>
    `The blob store ${where} is unavailable: ${why}. Retrying is safe; 'muster doctor' checks the store.`,
);
export const BlobNotOwned = defineError(
  'BLOB_STORE_MISMATCH',
  { status: 503, retryable: true },
  (key: string) =>
    `Blob '${key}' was not deleted, because this Redis may be a copy of the installation that owns it. Next: after a restart or failover of Redis, retry once managers have run for 20 minutes. After a restore from a backup, delete the blob yourself.`,
);
