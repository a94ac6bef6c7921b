// Redis keys of requests.
import { key } from '../../../base/redis/keys.js';

export const requestKeys = {
  returnAddress: key(
    (digest: string) => `return-address:${digest}`,
    'string per request that an HTTP agent has claimed; where its response goes; until a minute after the request times out',
  ),
};
