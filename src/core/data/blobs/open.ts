// Opens the BlobStore that a URL names.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Config, s3Endpoint } from '../../../base/process/config.js';
import { s3Login } from '../../../base/process/s3-login.js';
import { DirectoryBlobStore } from './directory-store.js';
import type { BlobStore } from './store.js';

/** Each MUSTER_PREFIX has its own folder in the store. loadConfig() has checked that a bucket comes with credentials. */
export function openBlobStore(url: string, config: Config): BlobStore {
  if (url.startsWith('file:')) return new DirectoryBlobStore(url, join(fileURLToPath(url), config.MUSTER_PREFIX));
  const { S3BlobStore } = require('./s3-store.js') as typeof import('./s3-store.js');
  const [bucket, ...path] = url.slice('s3://'.length).split('/').filter(Boolean);
  return new S3BlobStore(url, [...path, config.MUSTER_PREFIX].join('/'), {
    bucket: bucket!,
    region: config.AWS_REGION,
    endpoint: s3Endpoint(config),
    login: s3Login(config),
  });
}
