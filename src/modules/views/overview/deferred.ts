// The tasks that are deferred because no agent's code fits their history, or because a service is unavailable.
import type { ErrorRecord } from '../../../base/errors/record.js';

/** Longer than any deferral with its jitter. Few of the tasks that are scheduled for later are scanned. */
export const MAX_DEFERRAL_MS = 600_000;
/** Of the timers, and of the ready tasks. Scanning both takes Redis about 15 ms. */
export const MAX_SCANNED = 5000;

/** Tasks with the same capability, error code and missing version. */
export interface DeferredGroup {
  readonly capability: string;
  readonly count: number;
  /** One of the tasks, and its error. */
  readonly example: string;
  readonly error: ErrorRecord;
}

export interface Deferred {
  readonly groups: readonly DeferredGroup[];
  /** The capabilities with a task that waits to retry, for whatever reason. */
  readonly retrying: readonly string[];
  /** The counts are lower bounds. */
  readonly isMore: boolean;
}

/** A stored error has the version only in its message, which count-deferred.lua matches too. */
export const missingVersionOf = ({ code, message }: ErrorRecord): string | undefined =>
  code === 'WORKFLOW_VERSION_UNAVAILABLE' ? (/by version '([^']*)'/.exec(message)?.[1] ?? '') : undefined;

/** Adds up the groups that have the same capability, error code and missing version. */
export function joinGroups(groups: readonly DeferredGroup[]): DeferredGroup[] {
  const joined = new Map<string, DeferredGroup>();
  for (const group of groups) {
    const name = `${group.capability} ${group.error.code} ${missingVersionOf(group.error)}`;
    const known = joined.get(name);
    joined.set(name, known === undefined ? group : { ...known, count: known.count + group.count });
  }
  return [...joined.values()];
}
