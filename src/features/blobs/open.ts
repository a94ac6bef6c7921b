// Opens the BlobStore that a URL names.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Config } from '../../base/process/config.js';
import { DirectoryBlobStore } from './directory-store.js';
import type { BlobStore } from './store.js';

/** Each MUSTER_PREFIX has its own folder in the store. */
export function openBlobStore(url: string, config: Config): BlobStore {
  return new DirectoryBlobStore(url, join(fileURLToPath(url), config.MUSTER_PREFIX));
}
