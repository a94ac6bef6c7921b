// Reads INFO. Invariant: what a server does not show is absent, and never an error.
import type { Redis } from 'ioredis';

export type Info = Readonly<Record<string, string>>;

/** The fields of these sections, or of the default ones. Empty if the login may not run INFO. */
export async function readInfo(redis: Redis, ...sections: string[]): Promise<Info> {
  const text = await redis.info(...sections).catch((error: Error) => {
    if (!error.message.startsWith('NOPERM')) throw error;
    return '';
  });
  return Object.fromEntries(text.matchAll(/^(\w+):(.*?)\r?$/gm).map(([, name, value]) => [name, value]));
}

/** Identifies the Redis process, and so changes with a restart or a failover. '' if it is hidden. */
export const readRunId = async (redis: Redis): Promise<string> => (await readInfo(redis, 'server')).run_id ?? '';
