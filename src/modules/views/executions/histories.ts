// Reads the histories of the tasks in a tree. A history only grows, so a repeated read fetches just the new entries.
import { Cache, stringBytes } from '../../../base/cache.js';
import { inBatches } from '../../../base/in-batches.js';
import { systemClock } from '../../../base/time/clock.js';
import type { TreeTask } from '../../../core/queue/task/lookup.js';
import type { Entry } from '../../../core/workflows/histories/history.js';
import type { StoredWorkflow, WorkflowStore } from '../../../core/workflows/histories/store.js';
import type { History } from './nodes.js';
import { StepLog } from './steps.js';

/** Per execution. */
const MAX_ENTRIES = 100_000;
/** Per process. */
const LIMITS = { maxBytes: 64 * 1024 * 1024, maxAgeMs: 600_000 };
/** An empty StepLog, and the record of a step without its strings. */
const LOG_BYTES = 1024;
const STEP_BYTES = 400;
const CONCURRENCY = 200;

/** By workflow and its start. */
const caches = new WeakMap<WorkflowStore, Cache<StepLog>>();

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
  const cache = caches.get(store) ?? caches.set(store, new Cache(systemClock, LIMITS)).get(store)!;
  const histories = new Map<string, History>();
  let left = MAX_ENTRIES;
  const read = async (workflow: StoredWorkflow): Promise<void> => {
    const length = Math.min(workflow.entries, Math.max(0, left));
    left -= workflow.entries;
    const key = `${workflow.id} ${workflow.startedAt}`;
    // Redis may have lost the end of a history.
    const cached = cache.take(key);
    const log = cached !== undefined && cached.length <= workflow.entries ? cached : new StepLog();
    await extend(store, workflow.id, log, length);
    cache.set(key, log, bytesOf(log));
    histories.set(workflow.id, { workflow, steps: log.steps, notes: log.notes });
  };
  for (const some of inBatches(found, CONCURRENCY)) await Promise.all(some.map(read));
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

function bytesOf({ steps, notes }: StepLog): number {
  let bytes = LOG_BYTES + stringBytes(JSON.stringify(notes));
  for (const step of steps.values()) bytes += STEP_BYTES + stringBytes(JSON.stringify([step, [...step.tasks]]));
  return bytes;
}
