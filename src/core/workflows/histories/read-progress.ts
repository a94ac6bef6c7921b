// Reads a whole history from outside of its task.
import type { Entry } from './history.js';
import { Progress } from './progress/progress.js';
import type { StoredWorkflow, WorkflowStore } from './store.js';

const READ_BATCH = 5000;

/** `onEntry` is called before each entry is added. */
export async function readProgress(
  store: WorkflowStore,
  { id, entries }: StoredWorkflow,
  onEntry?: (entry: Entry, progress: Progress) => void,
): Promise<Progress> {
  const progress = new Progress();
  while (progress.length < entries) {
    const some = await store.log(id, progress.length, READ_BATCH);
    if (some.length === 0) break;
    for (const { text, at } of some) {
      const entry = JSON.parse(text) as Entry;
      onEntry?.(entry, progress);
      progress.add(entry, at);
    }
  }
  return progress;
}
