import type { Redis } from 'ioredis';

const AT_ONCE = 1000;

/** Deletes every key that begins with `start`. */
export async function deleteKeys(redis: Redis, start: string): Promise<void> {
  const keys = await redis.keys(`${start}*`);
  for (let from = 0; from < keys.length; from += AT_ONCE) await redis.unlink(...keys.slice(from, from + AT_ONCE));
}
