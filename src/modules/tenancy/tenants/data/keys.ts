// Redis keys of the erasure of tenants. Only managers and operators may access them.
import { key } from '../../../../base/redis/keys.js';

export const erasureKeys = {
  erasure: key(
    (tenant: string, kind: string) => `erasure:${kind}:${tenant}`,
    'string per tenant, for its last erasure and its last dry run; JSON of the status and counts; a dry run has a TTL of 7 days',
  ),
  streamCopy: key(
    'erasure:#copy',
    'stream; a copy of the journal or the feed without the erased entries, until it replaces the original; TTL 10 s',
  ),
  streamCopier: key('erasure:#copier', 'string; the token of the process that writes that copy; TTL 10 s'),
};
