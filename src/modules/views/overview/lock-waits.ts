// Reports the locks for which a caller has waited a long time. Pure functions.
import { agentOf } from '../../../base/instances.js';
import { shellQuote } from '../../../base/shell-quote.js';
import { count, list } from '../../../base/wording.js';
import type { LockState } from '../../../core/policies/locks/store.js';
import type { Need } from './contract.js';

const LONG_WAIT_MS = 60_000;

export function lockWaitNeeds(locks: readonly LockState[], nowMs: number): Need[] {
  return locks.flatMap(({ lock, holders, waiting, line }): Need[] => {
    const since = Math.min(...line.map((waiter) => waiter.since));
    if (nowMs - since < LONG_WAIT_MS) return [];
    const names = [...new Set(holders.map(({ instance }) => agentOf(instance)))].filter((name) => name !== '');
    const task = holders.find((holder) => holder.task !== undefined)?.task;
    return [
      {
        kind: 'lock_wait',
        title: `${count(waiting, 'caller')} ${waiting === 1 ? 'is' : 'are'} waiting for the lock ${lock}`,
        ...(names.length > 0 && { note: `It is held by ${list(names)}.` }),
        since: new Date(since).toISOString(),
        count: waiting,
        lock,
        ...(task !== undefined && { task }),
        command: `muster lock show ${shellQuote(lock)}`,
      },
    ];
  });
}
