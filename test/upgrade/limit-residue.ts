// Finds leaked slots and wait queues.
import type { World } from '../support/world.js';

/** The keys of limits that must be gone once no task with a limit is unfinished. */
export async function limitResidue({ redis, keyPrefix }: World): Promise<string[]> {
  const kinds = await Promise.all(
    ['using', 'waiting', 'resumed', 'turns'].map((kind) => redis.keys(`${keyPrefix}:${kind}:*`)),
  );
  // This one expires.
  return kinds.flat().filter((key) => !key.startsWith(`${keyPrefix}:turns:bus:`));
}
