// Records an operator's action in the journal, whether it succeeds or is refused.

import { errorRecord } from '../../base/errors/record.js';
import { isStoreOutage } from '../../base/errors/store-outage.js';
import { requireAccess, type WithPermissions } from '../permissions.js';
import type { Journal, NewJournalEntry } from './store.js';

export type JournalAction = Omit<NewJournalEntry, 'outcome' | 'details'>;
export type Details = NonNullable<NewJournalEntry['details']>;

/**
 * Rejects with FORBIDDEN, before the work, if this login may not write to the journal.
 * Rejects if `work` rejects. If the work succeeds but cannot be recorded, rejects with the journal's error.
 * `isRecorded`: whether the work has written its own entry.
 */
export async function recorded<T>(
  stores: WithPermissions & { readonly journal: Journal },
  act: JournalAction,
  work: () => Promise<T>,
  detailsOf: (done: T) => Details | undefined | Promise<Details | undefined>,
  isRecorded: (done: T) => boolean = () => false,
): Promise<T> {
  const { journal } = stores;
  await requireAccess(stores, 'journal', `'${act.action}'`);
  let done: T;
  try {
    done = await work();
  } catch (error) {
    const appended = journal.append({ ...act, outcome: `refused: ${errorRecord(error).code}` }).catch(() => undefined);
    // If Redis is unavailable, so is the journal. Do not make the caller wait for a second timeout.
    if (!isStoreUnavailable(error)) await appended;
    throw error;
  }
  if (isRecorded(done)) return done;
  const details = await detailsOf(done);
  await journal.append({ ...act, outcome: 'done', details });
  return done;
}

export const isStoreUnavailable = (error: unknown): boolean => isStoreOutage(error);
