// Takes and restores snapshots of the keys of one World, in a Redis that other tests share.
import type { World } from '../../support/world.js';

export type Snapshot = readonly (readonly [Buffer, Buffer])[];

export function takeSnapshot(w: World): Promise<Snapshot> {
  const dump =
    "local all = redis.call('KEYS', ARGV[1]) for i, key in ipairs(all) do all[i] = { key, redis.call('DUMP', key) } end return all";
  return w.redis.callBuffer('EVAL', dump, 0, `${w.keyPrefix}:*`) as Promise<Snapshot>;
}

export async function loadSnapshot(w: World, data: Snapshot): Promise<void> {
  const drop = "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end";
  const all = w.redis.multi().eval(drop, 0, `${w.keyPrefix}:*`);
  for (const [key, dump] of data) all.restore(key, 0, dump);
  // As after a failover, the data comes from another process.
  if (data.length > 0) all.hset(`${w.keyPrefix}:waiters:#recovery`, 'process', 'previous');
  await all.exec();
}
