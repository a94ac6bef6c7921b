// context.lock() of a plain handler. A later run must not take the other branch of `waitMs`; see caught-failures.ts.

import { propertyOf } from '../../../base/errors/record.js';
import type { HeldLock, LockOptions } from '../../policies/locks/keeper.js';
import type { Client } from '../../ports/client.js';
import type { RecordedCalls } from './recorded-calls.js';

/** A section that an earlier run has entered waits without a limit, since its effects exclude those of a fallback. */
export function limitedLock<T>(
  attempt: { readonly client: Client; readonly calls: RecordedCalls },
  lock: string,
  work: (held: HeldLock) => T | Promise<T>,
  options: LockOptions | undefined,
): Promise<T> {
  const { client, calls } = attempt;
  if (options?.waitMs === undefined) return client.locks.acquire(lock, work, options);
  let hasEntered = false;
  const acquire = async (name?: string): Promise<T> => {
    const section = async (held: HeldLock): Promise<T> => {
      hasEntered = true;
      if (name !== undefined) await calls.reach(name);
      return work(held);
    };
    const wasEntered = name !== undefined && (await calls.reachedEarlier(name));
    return client.locks.acquire(lock, section, wasEntered ? { ...options, waitMs: Number.POSITIVE_INFINITY } : options);
  };
  return calls.limitedWait(
    `lock ${lock}`,
    acquire,
    (error) => !hasEntered && propertyOf(error, 'code') === 'LOCK_HELD',
  );
}
