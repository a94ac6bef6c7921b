// What the mark means for the calls of a handler's client.
import { Forbidden } from '../../../base/errors/http-errors.js';
import type { Origin } from '../commands.js';
import type { TaskStore } from '../store.js';
import { markOfResult } from './contract.js';
import { chainText } from './rules.js';

/** Call it after reading output of these tasks and before returning it, since a running task may acquire a mark. */
export type OnRead = (tasks: readonly string[]) => Promise<void>;

/** Marks the caller if one of the tasks is marked. Undefined if the caller is not a handler. */
export function markOnRead(store: TaskStore, origin: Origin | undefined): OnRead | undefined {
  const onUntrusted = origin?.onUntrusted;
  if (onUntrusted === undefined) return undefined;
  return async (ids) => {
    // A concurrent read may have marked the caller, and still be waiting for its guard.
    if (origin?.untrusted !== undefined) return onUntrusted(origin.untrusted);
    const tasks = await Promise.all([...new Set(ids)].map((id) => store.find(id)));
    const mark = tasks.map((task) => task && markOfResult(task)).find(Boolean);
    if (mark !== undefined) await onUntrusted(mark);
  };
}

/** Throws FORBIDDEN if the caller is marked. For schedules and triggers, whose tasks would not carry its mark. */
export function requireTrusted(origin: Origin | undefined, what: string): void {
  const mark = origin?.untrusted;
  if (mark !== undefined)
    throw Forbidden(what, `its tasks would be trusted, and the caller is untrusted work from ${chainText(mark)}`);
}
