// Reads the histories of the tasks in a tree. A history only grows, so a repeated read fetches just the new entries.
import type { TreeTask } from '../tasks/store-types.js';
import type { Entry } from '../workflows/history.js';
import type { StoredWorkflow, WorkflowStore } from '../workflows/store.js';
import type { History } from './nodes.js';
import { StepLog } from './steps.js';

/** Per execution. */
const MAX_ENTRIES = 100_000;
/** Per process. */
const MAX_CACHED_ENTRIES = 200_000;
const CONCURRENCY = 200;

/** By workflow and its start, least recently used first. */
const caches = new WeakMap<WorkflowStore, Map<string, StepLog>>();

export async function readHistories(
  store: WorkflowStore,
  tasks: readonly TreeTask[],
): Promise<{ readonly histories: ReadonlyMap<string, History>; readonly isTruncated: boolean }> {
  const submitted = new Map(tasks.map(({ id, submittedAt }) => [id, submittedAt]));
  const found = (await store.findMany([...submitted.keys()]))
    // An expired task with the same id may have left its history.
    .filter(
      ({ id, owner, isReplayed, hasTask }) =>
        hasTask && (owner === undefined || isReplayed || owner === submitted.get(id)),
    )
    .sort((a, b) => a.startedAt - b.startedAt);
  const cache = caches.get(store) ?? caches.set(store, new Map()).get(store)!;
  const histories = new Map<string, History>();
  let left = MAX_ENTRIES;
  const read = async (workflow: StoredWorkflow): Promise<void> => {
    const length = Math.min(workflow.entries, Math.max(0, left));
    left -= workflow.entries;
    const key = `${workflow.id} ${workflow.startedAt}`;
    // Redis may have lost the end of a history.
    const cached = cache.get(key);
    const log = cached !== undefined && cached.length <= workflow.entries ? cached : new StepLog();
    cache.delete(key);
    await extend(store, workflow.id, log, length);
    cache.set(key, log);
    histories.set(workflow.id, { workflow, steps: log.steps });
  };
  for (let i = 0; i < found.length; i += CONCURRENCY) await Promise.all(found.slice(i, i + CONCURRENCY).map(read));
  evict(cache);
  return { histories, isTruncated: left < 0 };
}

async function extend(store: WorkflowStore, id: string, log: StepLog, length: number): Promise<void> {
  while (log.length < length) {
    const entries = await store.log(id, log.length, length - log.length);
    // The workflow was deleted.
    if (entries.length === 0) return;
    for (const { text, at } of entries) log.add(JSON.parse(text) as Entry, at);
  }
}

function evict(cache: Map<string, StepLog>): void {
  let size = 0;
  for (const { length } of cache.values()) size += length + 1;
  for (const [key, { length }] of cache) {
    if (size <= MAX_CACHED_ENTRIES) return;
    cache.delete(key);
    size -= length + 1;
  }
}
