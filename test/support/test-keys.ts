// Keys for a store test, under a unique prefix in the shared Redis, which may be a cluster (`npm run
// test:redis-cluster`).

import { type Keys, keysFor } from '../../src/app/catalog.js';
import { taggedPrefix } from '../../src/base/redis/slot.js';
import { newPrefix } from './prefixes.js';

export const testKeys = (prefix = newPrefix()): Keys =>
  keysFor(process.env.MUSTER_TEST_REDIS_CLUSTER === '1' ? taggedPrefix(prefix) : prefix);
