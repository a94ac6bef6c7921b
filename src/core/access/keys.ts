// Redis keys for API keys and stream tokens.
import { key } from '../../base/redis/keys.js';

export const accessKeys = {
  accessKeys: key(
    'access-keys',
    'hash; id -> JSON of an API key: role, digest of its secret, times; revoked and expired keys are kept',
  ),
  tenantKeys: key(
    'budget:tenants:keys',
    'hash; tenant -> the ids of its API keys; #<id> -> 1 for each indexed key; # -> their number; rebuilt if access-keys has another number',
  ),
  streamToken: key(
    (digest: string) => `stream-token:${digest}`,
    'string; JSON of the task or tree that a stream token opens; until the token expires',
  ),
};
