// Finds the records that remain in Redis from the time before an installation had PostgreSQL.
import type { Redis } from 'ioredis';
import { systemClock } from '../time/clock.js';
import { withStoreErrors } from './store-errors.js';

/** Once Redis has no records, it is not asked again for this long. */
const RECHECK_MS = 5000;

export interface Remainder {
  any(): Promise<boolean>;
  /** `isExact`: asks Redis even if it recently had no records. A process without PostgreSQL may have added one. */
  has(id: string, isExact?: boolean): Promise<boolean>;
}

/** `index`: a key that exists as long as any record does. `what` names the records in errors. */
export function remainderIn(redis: Redis, index: string, keyOf: (id: string) => string, what: string): Remainder {
  let emptyUntil = Number.NEGATIVE_INFINITY;
  const allExist = async (keys: string[], isExact: boolean): Promise<boolean> => {
    if (!isExact && systemClock.monotonic() < emptyUntil) return false;
    const count = await withStoreErrors(() => redis.exists(keys), what);
    emptyUntil = count === 0 ? systemClock.monotonic() + RECHECK_MS : Number.NEGATIVE_INFINITY;
    return count === keys.length;
  };
  return {
    any: () => allExist([index], false),
    has: (id, isExact = false) => allExist([index, keyOf(id)], isExact),
  };
}
