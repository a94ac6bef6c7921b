// Replaces the content of entries in a Redis stream while other processes append to it. See copy-stream.lua.
import type { Redis } from 'ioredis';
import { StoreUnavailable } from '../../../../base/errors/errors.js';
import { loadScript, runScript } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import { randomName, sleep, systemClock } from '../../../../base/time/clock.js';
import type { TenantKeys } from './redis-keyspace.js';

const COPY = loadScript('modules/tenancy/tenants/data', 'copy-stream');
const PAGE = 500;
const LOCK_POLL_MS = 250;

/** The new value of an entry's last field. undefined: it stays as it is. */
export type Replace = (id: string, fields: readonly string[]) => Promise<string | undefined>;

/** Entries that are appended during the last step are not passed to `replace`. */
export async function rewriteStream(redis: Redis, keys: TenantKeys, stream: string, replace: Replace): Promise<void> {
  if (!(await needsRewrite(redis, stream, replace))) return;
  const common = [keys.prefix, stream, keys.streamCopy, keys.streamCopier, randomName(20)];
  while ((await runScript(redis, COPY, [...common, 'begin'])) === 0) await sleep(systemClock, LOCK_POLL_MS);
  const step = async (...args: string[]): Promise<void> => {
    if ((await runScript(redis, COPY, [...common, ...args])) === 0)
      throw StoreUnavailable(`the copy of ${stream} expired, because a step took more than 10 s`);
  };
  let copied = '0-0';
  for await (const { last, changes } of pages(redis, stream, replace)) {
    await step('copy', copied, last, ...changes);
    copied = last;
  }
  await step('end', copied);
}

async function needsRewrite(redis: Redis, stream: string, replace: Replace): Promise<boolean> {
  for await (const { changes } of pages(redis, stream, replace)) if (changes.length > 0) return true;
  return false;
}

/** `changes`: pairs of an id and its new value. */
async function* pages(redis: Redis, stream: string, replace: Replace) {
  for (let [last, size] = ['0-0', PAGE]; size === PAGE;) {
    const entries = await withStoreErrors(() => redis.xrange(stream, `(${last}`, '+', 'COUNT', PAGE));
    size = entries.length;
    if (size === 0) return;
    last = entries.at(-1)![0];
    const values = await Promise.all(entries.map(([id, fields]) => replace(id, fields)));
    yield { last, changes: entries.flatMap(([id], i) => (values[i] === undefined ? [] : [id, values[i]])) };
  }
}
