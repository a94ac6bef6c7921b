// Redis keys of the archive. They are named like `once`, because Redis users that version 0.1 created may use
// only the key families of that version.
import { key } from '../../../base/redis/keys.js';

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
