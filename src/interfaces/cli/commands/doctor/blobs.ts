// The `muster doctor` finding about the blob store.

import type { Stores } from '../../../../app/stores.js';
import { errorMessage, errorRecord } from '../../../../base/errors/record.js';
import type { Config } from '../../../../base/process/config.js';
import { Blobs } from '../../../../core/data/blobs/blobs.js';
import { BlobStoreMismatch } from '../../../../core/data/blobs/errors.js';
import type { Finding } from './findings.js';
import { notChecked } from './report.js';

const check = 'blobs';

/** Writes and deletes a small file in the store. Does not choose a store for an installation that has none. */
export async function inspectBlobs(stores: Pick<Stores, 'blobIndex'>, config: Config): Promise<Finding[]> {
  try {
    if ((await stores.blobIndex.location()) === undefined)
      return [withoutStore(config), ...(await tryBucket(stores, config))];
    return [
      { check, level: 'ok', cause: `${await new Blobs(stores, config).probe()} can be written, read and cleaned` },
    ];
  } catch (error) {
    const isMismatch = errorRecord(error).code === BlobStoreMismatch.code;
    return [failed(error, isMismatch || config.MUSTER_BLOBS === undefined ? 'warning' : 'unreachable')];
  }
}

const failed = (error: unknown, level: Finding['level']): Finding => ({
  check,
  level,
  cause: errorMessage(error),
  effect: 'programs with these settings cannot store or read large values and artifacts',
  next: 'check MUSTER_BLOBS, and the permissions of the directory or the AWS_* settings',
});

/** Tests a bucket before any manager has run. A directory would be created by the test, with this user as its owner. */
async function tryBucket(stores: Pick<Stores, 'blobIndex'>, config: Config): Promise<Finding[]> {
  const { MUSTER_BLOBS: url } = config;
  if (url === undefined) return [];
  if (!url.startsWith('s3:')) return [notChecked(check, `nothing was written to ${url}`, 'start a manager first')];
  return new Blobs(stores, config).probeOwn().then(
    (tried) => [{ check, level: 'ok', cause: `${tried} can be written and cleaned` }],
    (error) => [failed(error, 'warning')],
  );
}

function withoutStore({ MUSTER_BLOBS: url }: Config): Finding {
  if (url === undefined)
    return { check, level: 'ok', cause: 'no blob store; large values and artifacts need MUSTER_BLOBS' };
  return {
    check,
    level: 'warning',
    cause: `MUSTER_BLOBS is ${url}, but no manager has recorded a blob store`,
    effect: 'agents may be unable to store blobs, and none are deleted',
    next: "start the managers with MUSTER_BLOBS; if they have it, search their logs for 'blobs'",
  };
}
