// Measures how much storage the state of an installation takes.

import type { Redis } from 'ioredis';
import type { Postgres } from '../../base/postgres/client.js';
import { readInfo } from '../../base/redis/info.js';

const TABLE_BYTES = `SELECT coalesce(sum(pg_total_relation_size(oid)), 0)::text AS bytes
  FROM pg_class WHERE relkind = 'r' AND relnamespace = to_regnamespace($1)`;

/**
 * Bytes used per store. For Redis this is the memory of the whole server, omitted if the service does not report it.
 */
export async function storageUse(redis: Redis, postgres: Postgres | undefined): Promise<Record<string, number>> {
  const [info, tables] = await Promise.all([
    readInfo(redis, 'memory'),
    postgres?.query<{ bytes: string }>(TABLE_BYTES, [postgres.schema]),
  ]);
  const memory = info.used_memory;
  return {
    ...(memory !== undefined && { redis: Number(memory) }),
    ...(tables !== undefined && { postgres: Number(tables[0]!.bytes) }),
  };
}
