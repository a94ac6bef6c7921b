// There is one rule for all data that passes between tasks: a record stores the mark of its writer in the field
// `untrusted`, and a reader is marked before it gets the record.

import type { TaskLookup } from '../../queue/task/lookup.js';
import { markOfResult, strictest, type Untrusted } from '../../queue/task/untrusted/contract.js';

/** A record that may have been written by untrusted work. */
export interface Marked {
  readonly untrusted?: Untrusted | undefined;
}

/** The field to spread into a record. */
export const marked = (untrusted: Untrusted | undefined): Marked => (untrusted === undefined ? {} : { untrusted });

/** Call it after reading output of these tasks and before returning it, since a running task may acquire a mark. */
export type OnRead = (tasks: readonly string[]) => Promise<void>;

/** The strictest mark among these tasks, as their reader gets it. */
export async function markOfTasks(store: TaskLookup, ids: Iterable<string>): Promise<Untrusted | undefined> {
  const tasks = await Promise.all([...new Set(ids)].map((id) => store.find(id)));
  return strictest(tasks.map((task) => task && markOfResult(task)));
}
