// A failover of PostgreSQL can lose the end of a history. The task in Redis therefore has a mark of the latest entry.
//
// Invariant: a mark is replaced only by a later one, and only if the history still has its entry. Otherwise the task
// keeps a mark that no history has, until a person accepts the loss (engine/lost-steps.ts).
import { hash } from 'node:crypto';
import type { CoreInstance } from '../../instance.js';
import type { HistoryMark } from '../../ports/recovery/store.js';
import { recoveryStoreOf } from './conclusions.js';
import { MAX_ENTRIES, type WorkflowStore } from './store.js';

/** Added to the length of a mark whose entry is missing, so that no history reaches it. */
const LOST = 1000 * MAX_ENTRIES;

/** Identifies the loss of a mark's entry, whether or not advanceMark() has found it. */
export const nameOfLoss = ({ length, digest }: HistoryMark): string => `${length % LOST}-${digest}`;

export const markOf = (length: number, entry: string): HistoryMark => ({
  length,
  digest: hash('sha256', entry).slice(0, 12),
});

export async function hasEntry(store: WorkflowStore, id: string, { length, digest }: HistoryMark): Promise<boolean> {
  const [entry] = await store.log(id, length - 1, 1);
  return entry !== undefined && markOf(length, entry.text).digest === digest;
}

/** `known`: an earlier mark whose entry the caller has found in the history. */
export async function advanceMark(
  instance: CoreInstance,
  id: string,
  mark: HistoryMark,
  known?: HistoryMark,
): Promise<void> {
  if (instance.ports.recoveries === undefined) return;
  const store = recoveryStoreOf(instance, id);
  const replaced = await store.markHistory(id, mark);
  if (replaced === undefined || (replaced.length === known?.length && replaced.digest === known.digest)) return;
  if (!(await hasEntry(instance.ports.workflows, id, replaced)))
    await store.markHistory(id, { length: LOST + (replaced.length % LOST), digest: replaced.digest });
}

export async function hasLostEntries(instance: CoreInstance, id: string): Promise<boolean> {
  const mark = instance.ports.recoveries && (await recoveryStoreOf(instance, id).historyMark(id));
  return mark !== undefined && !(await hasEntry(instance.ports.workflows, id, mark));
}
