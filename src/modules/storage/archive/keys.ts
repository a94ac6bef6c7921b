// Redis keys of the archive.
import { key, type NamesOf } from '../../../base/redis/keys.js';
import type { CoreKeys } from '../../../core/catalog.js';

export const archiveKeys = {
  archived: key(
    'once:#archived',
    'hash; 4 digits of the digest of an archived run -> 12 further digits of each such run, until it expires or is restored. Fields with # describe the archive',
  ),
  archiveDue: key(
    'once:#archive-due',
    'zset; run id -> ms when it ended, or when the lease of the process that moves its tree ends; until the tree is archived',
  ),
};

export type ArchiveKeys = CoreKeys & NamesOf<typeof archiveKeys>;
