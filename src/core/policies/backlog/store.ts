// The methods of TaskStore for the backlog index.

import type { NameRange } from '../../../base/name-range.js';
import type { Refused } from '../../queue/submit/store.js';
import type { Cap, CapState, CapSubject } from './caps.js';
import type { Backlog, QueueAround } from './groups.js';
import type { WaitlistStore } from './waitlist/store.js';

export interface BacklogStore extends WaitlistStore {
  /** Its cost depends on the number of groups, and not on that of tasks. */
  backlog(): Promise<Backlog>;
  /** Counts the ready tasks by group, for the position of one that became ready at `readyAt`. */
  queueAround(id: string, readyAt: number): Promise<QueueAround>;
  /** The ids of the first tasks of a group. */
  waitingIn(group: string, limit: number): Promise<readonly string[]>;
  /** Checks every entry, ready task and timer in small batches, if the index is out of date or `isForced`. */
  repairBacklog(signal: AbortSignal, isForced: boolean): Promise<void>;
  /**
   * Ends the deferral (rules/outbox.ts) of the checks of confirmed messages among `limit` tasks of a group of the
   * backlog index, from the position `from`. Resolves to their number.
   */
  restoreChecks(group: string, from: number, limit: number): Promise<number>;
  /** Sorted by name. */
  caps(only?: string): Promise<readonly Cap[]>;
  /** Of one cap, or of a range. */
  capStates(which?: string | NameRange): Promise<readonly CapState[]>;
  /** The cap that would refuse these tasks of one run now. */
  fullCap(tasks: readonly CapSubject[]): Promise<Refused | undefined>;
  /** By capability: about how many published tasks a cap has left in their task queues, and on no waitlist. */
  overflows(): Promise<ReadonlyMap<string, number>>;
  /** Counts one more. */
  addOverflow(capability: string): Promise<void>;
  setOverflow(capability: string, tasks: number | undefined): Promise<void>;
  /** undefined removes the cap. */
  setCap(name: string, max: number | undefined): Promise<void>;
}

export interface CountedBacklog extends Backlog {
  /** The counts can err in both directions, because the index lacks tasks that releases before 0.5 stored. */
  readonly isApproximate: boolean;
}

export const APPROXIMATE_COUNTS = 'The counts of waiting tasks are approximate until a manager has indexed them.';

export async function readBacklog({ tasks }: { tasks: BacklogStore }): Promise<CountedBacklog> {
  const backlog = await tasks.backlog();
  return { ...backlog, isApproximate: backlog.isOutdated };
}
