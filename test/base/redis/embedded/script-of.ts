import { createHash } from 'node:crypto';
import type { Script } from '../../../../src/base/redis/script.js';

export const scriptOf = (source: string): Script => ({
  name: 'test',
  path: 'test',
  source,
  digest: createHash('sha1').update(source).digest('hex'),
});
