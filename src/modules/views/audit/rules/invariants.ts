// The invariants that the audit checks: every accepted task is in exactly one state at any time, and in exactly the
// indexes of that state. docs/operations/guarantees.md shows INVARIANTS and RULES as tables.
import type { StoredState } from '../../../../core/queue/task/rules/states.js';
import type { RepairRequest } from '../../../../core/tasks/recovery/repair-store.js';

/** The primary location of each state. A task may also be in secondary indexes, such as deadlines or retention. */
export type MainPlace = 'open' | 'timers' | 'suspended' | 'line' | 'ready' | 'held' | 'outcome';

/** Where a task must be in each state. */
export const INVARIANTS: Readonly<Record<StoredState, { readonly home: MainPlace; readonly requires: string }>> = {
  blocked: {
    home: 'open',
    requires:
      'its set of open dependencies is not empty; each is the approval, its turn, or a task of the run that has yet to notify it',
  },
  scheduled: { home: 'timers', requires: 'in the timer index, at its `not_before`' },
  limited: {
    home: 'line',
    requires:
      "in its tenant's wait queue at its limit, with the tenant in the round-robin, and holding no slot; or in the wait queues of all its locks, holding none",
  },
  retrying: { home: 'timers', requires: 'in the timer index' },
  ready: {
    home: 'ready',
    requires: "in its priority's ready set and no other; once confirmed, its message is in the queue",
  },
  running: { home: 'held', requires: 'held by exactly one instance, whose lease is monitored' },
  suspended: {
    home: 'suspended',
    requires: 'in the suspended index, so that a manager checks it periodically',
  },
  completed: {
    home: 'outcome',
    requires: 'its outcome is stored; its dependents have been or are about to be notified',
  },
  dead: {
    home: 'outcome',
    requires: 'same as completed; its dead letter is indexed, about to be published, or discarded',
  },
  cancelled: { home: 'outcome', requires: 'same as completed' },
};

export type Severity =
  /** A task would never finish, be lost, or run when it must not. */
  | 'loss'
  /** Leftover data or a wrong count. No task is at risk. */
  | 'stray';

interface Rule {
  readonly invariant: string;
  readonly harm: Severity;
  /** What --repair does. Undefined if no automatic repair is safe. */
  readonly repair?: string;
}

/**
 * What the audit can find. A closed set: `muster audit --json` reports these names, and tests inject a fault for each.
 */
export const RULES = {
  record: {
    invariant: 'Every task with stored data has a record',
    harm: 'loss',
  },
  body: { invariant: 'Every task has the body it was submitted with', harm: 'loss' },
  home: {
    invariant: 'A task is in the index for its state',
    harm: 'loss',
    repair: 'added to the index; a blocked task without open dependencies is released',
  },
  elsewhere: { invariant: 'A task is in no index of another state', harm: 'loss', repair: 'removed from the index' },
  orphan: { invariant: 'No index references a missing task', harm: 'stray', repair: 'removed from the index' },
  outbox: {
    invariant:
      'A ready task that the broker did not confirm is due for dispatch, unless it is withheld or waits on a route',
    harm: 'loss',
    repair: 'made due immediately',
  },
  edge: {
    invariant: 'Every open dependency lists the task as a dependent',
    harm: 'loss',
    repair: 'listed again; notified immediately if the dependency has finished',
  },
  dependency: { invariant: 'Every open dependency is stored', harm: 'loss' },
  lease: {
    invariant:
      'The holder of a running task has a lease that managers monitor, or is a bus-only agent that holds the delivery',
    harm: 'loss',
    repair: 'rescued: made ready again without using an attempt',
  },
  deadline: {
    invariant: 'The deadline index has exactly the tasks with a deadline or a running timeout, at the correct time',
    harm: 'loss',
    repair: 'corrected',
  },
  outcome: { invariant: 'A finished task has its outcome', harm: 'loss' },
  releasing: {
    invariant: 'The releasing index has exactly the finished tasks with dependents left to notify',
    harm: 'loss',
    repair: 'the release resumes',
  },
  retention: {
    invariant: 'Finished tasks and runs are kept for the retention period, and nothing else is deleted',
    harm: 'loss',
    repair: 'corrected; kept for a full retention period from now',
  },
  listing: {
    invariant: 'Every run and every standalone task is listed, also by its root and labels',
    harm: 'stray',
    repair: 'added to or removed from the list',
  },
  burying: {
    invariant: 'A dead letter is published only for a dead task, and not if it died because of a dependency',
    harm: 'stray',
    repair: 'not published',
  },
  letter: {
    invariant: 'A dead task has a dead letter that is indexed, about to be published, or discarded',
    harm: 'loss',
    repair: 'republished by a manager; duplicates are deleted',
  },
  shelf: {
    invariant:
      'A dead-letter queue holds one message per indexed dead letter, whose task is still dead from that death or has no record',
    harm: 'loss',
    repair: 'obsolete messages and duplicates are deleted; missing messages are republished if their task is stored',
  },
  unique: {
    invariant: 'A unique key is held only by a task that has not yet started or finished, as its `until` specifies',
    harm: 'loss',
    repair: 'released; until then, every submission with that key returns the old task',
  },
  order: {
    invariant: 'The queue of an order key has exactly its unfinished tasks, and all but the first wait for their turn',
    harm: 'loss',
    repair: 'added to or removed from the queue; then the first task is released',
  },
  slot: {
    invariant: 'Every running task holds the slots of its limits, and no task that is neither ready nor running does',
    harm: 'loss',
    repair: 'acquired or released; then the next task is admitted',
  },
  turn: {
    invariant: 'A tenant with a task waiting at a limit is in the round-robin of that limit',
    harm: 'loss',
    repair: 'added to the round-robin',
  },
  admission: {
    invariant: 'A limit with free capacity and waiting tasks is scheduled for admission',
    harm: 'loss',
    repair: 'admitted by a manager at its next check',
  },
  counts: {
    invariant: "A run's counters and status match its tasks",
    harm: 'loss',
    repair: 'recounted; a run ends if all its tasks have finished',
  },
  members: { invariant: 'Every task of a run is stored, and so is the run', harm: 'loss' },
  message: {
    invariant: 'The message of a confirmed task is in the queue or prefetched by an agent',
    harm: 'loss',
    repair: 'dispatched again; a duplicate is dropped when it is claimed',
  },
  workflow: {
    invariant: 'A workflow that has not ended, or has steps to undo, has a task',
    harm: 'loss',
    repair: 'with PostgreSQL, the task is restored; otherwise an operator must resubmit it',
  },
  wake: {
    invariant:
      'A workflow does not stay suspended on an event, message, answer or pause that its history has resolved, or after its history has ended',
    harm: 'loss',
    repair: 'resumed',
  },
} as const satisfies Record<string, Rule>;
export type RuleName = keyof typeof RULES;

export interface Finding {
  readonly rule: RuleName;
  /** A task id, a run id, or the name of a queue. */
  readonly subject: string;
  readonly kind: 'task' | 'run' | 'queue';
  readonly what: string;
  readonly harm: Severity;
  /** How to repair it. undefined: no repair is safe. */
  readonly repair?: Repair;
  /** The manual fix, if no automatic repair is safe. */
  readonly next?: string;
}

/** The input of the functions in repair.ts. Each rechecks before it writes. */
export type Repair =
  | ({ readonly do: 'mend' } & Omit<RepairRequest, 'redispatch'>)
  | { readonly do: 'sweep'; readonly queue: string }
  | { readonly do: 'rescue'; readonly holder: string }
  | { readonly do: 'hand_back'; readonly id: string; readonly holder: string; readonly token: number }
  | { readonly do: 'recover' | 'wake'; readonly id: string }
  | { readonly do: 'recount'; readonly run: string }
  | { readonly do: 'redispatch'; readonly queue: string };
