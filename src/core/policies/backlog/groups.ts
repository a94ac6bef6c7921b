// The backlog index: the one count of waiting tasks (docs/internals/adr/0033).
//
// Invariant: each waiting task is in exactly one group, which follows from its stored record alone. Why a group waits is
// derived when it is read, so a pause or a deployment rewrites nothing. Dispatch never reads the index.
import type { PriorityClass } from '../../../base/priority.js';
import { chosenRelease, type Needs, readRoute } from '../../queue/routing/names.js';

/**
 * withheld: ready, but without a message because of a pause, a breaker or a suspected crash. limited: at a limit or a
 * lock. delayed: scheduled or retrying. blocked: only tasks that need an approval. ordered: behind an order key.
 */
export type WaitKind = 'ready' | 'withheld' | 'limited' | 'delayed' | 'blocked' | 'ordered';

export interface StoredGroup {
  /** '<route> <class> <kind>' */
  readonly name: string;
  readonly count: number;
  /** In ms: when its first task became ready, is due if it is delayed, or otherwise was submitted. */
  readonly since: number;
  /** The id of that task. */
  readonly first: string;
  /** When one of its tasks last started. 0: none has. */
  readonly startedAt: number;
}

/** `release` is the pin of its tasks or, with `isDrawn`, the release that their run, parent or a canary has given them. */
export interface BacklogGroup extends StoredGroup, Needs {
  readonly route: string;
  readonly priority: PriorityClass;
  readonly kind: WaitKind;
}

export interface Backlog {
  /** Sorted by name. */
  readonly groups: readonly BacklogGroup[];
  /** Groups beyond MAX_GROUPS were left out. */
  readonly isMore: boolean;
  /** The index disagrees with the tasks, as with those stored before 0.5, until a manager repairs it. */
  readonly isOutdated: boolean;
}

/** Ready tasks of one group that are alike in relation to a given task. */
export interface QueuedTasks extends Needs {
  readonly priority: PriorityClass;
  readonly count: number;
  /** When the first task of the group became ready, in ms. */
  readonly since: number;
  readonly isWithheld: boolean;
  /** An earlier attempt has run. */
  readonly isStarted: boolean;
  /** They became ready before the given task. */
  readonly isEarlier: boolean;
}

export interface QueueAround {
  /** Includes the given task, which is not earlier than itself. */
  readonly queued: readonly QueuedTasks[];
  /** Some ready tasks were not counted. */
  readonly isLowerBound: boolean;
  /** `release`: the one that dispatch has chosen for the task. */
  readonly own: Pick<QueuedTasks, 'release' | 'isStarted' | 'isWithheld'>;
}

/** For each partition. */
export const MAX_GROUPS = 5000;

/** Adds up the groups that have the same name. */
export function joinGroups(parts: Iterable<StoredGroup>): BacklogGroup[] {
  const joined = new Map<string, StoredGroup>();
  for (const part of parts) {
    const known = joined.get(part.name) ?? { ...part, count: 0 };
    const isEarlier = part.since < known.since || (part.since === known.since && part.first < known.first);
    joined.set(part.name, {
      ...(isEarlier ? part : known),
      count: known.count + part.count,
      startedAt: Math.max(known.startedAt, part.startedAt),
    });
  }
  return [...joined.keys()].sort().map((name) => ({ ...joined.get(name)!, ...readGroup(name) }));
}

export function readGroup(name: string): Omit<BacklogGroup, keyof StoredGroup> {
  const [route, priority, kind] = name.split(' ') as [string, string, WaitKind];
  const isDrawn = chosenRelease(route) !== undefined;
  return { ...readRoute(route), isDrawn, route, priority: Number(priority) as PriorityClass, kind };
}

/** Whether its tasks have the state `ready` or `dispatched`. */
export const isReady = ({ kind }: BacklogGroup): boolean => kind === 'ready' || kind === 'withheld';

export const tasksIn = (groups: readonly StoredGroup[]): number => groups.reduce((sum, { count }) => sum + count, 0);
