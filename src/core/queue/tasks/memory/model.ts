// The state of the task store's model: what the scripts keep in Redis, as plain maps. machine.ts mutates it. Times are
// in ms. An index maps ids to scores, like a Redis sorted set.

import type { ErrorRecord } from '../../../../base/errors/record.js';
import type { PriorityClass } from '../../../../base/priority.js';
import type { TenantRecord } from '../../../ports/tenants/contract.js';
import type { Original } from '../../backlog/waitlist/store.js';
import type { WaitQueue } from '../../limits/rules.js';
import type { LimitDefinition } from '../../limits/store.js';
import type { StoredSchedule } from '../../schedules/store.js';
import type { CancelMark } from '../cancellation/store.js';
import type { FailureRule, PastAttempt, TaskReason } from '../contract.js';
import type { ClassOrder } from '../rules/class-order.js';
import type { StoredState } from '../rules/states.js';
import type { ClaimRequest, EndedRun, NewTask, StoreNotice, SubmitContext } from '../store-types.js';

/** The maximum number of dependents released per call. release() handles the rest, so that no call blocks Redis. */
export const DEPENDENT_BATCH_SIZE = 250;
/** If a retry's message has not returned from RabbitMQ this long after it was due, the store makes the task ready. */
export const BACKSTOP_MS = 2000;
/** How early a retry may start, to allow for clock skew between RabbitMQ and Redis. */
export const EARLY_MS = 50;
/** Larger outputs (in UTF-8 bytes of JSON) are omitted from notices. */
export const NOTICE_BYTES = 16_384;
/** The maximum number of finished runs kept until a manager emits their events. The oldest are dropped first. */
export const MAX_ENDINGS = 10_000;
/** A run whose submission is still incomplete after this time is deleted. */
export const OPEN_RUN_MS = 600_000;
/** The maximum number of finished tasks whose dependents one release() call handles. */
export const RELEASING_BATCH_SIZE = 50;
/** The maximum number of limits that one release() call checks. */
export const LIMIT_BATCH_SIZE = 50;

/** The maximum number of past attempts kept per task. */
export const HISTORY = 20;

export interface TaskRecord {
  lane?: LanePlace;
  /** Its age in wait queues: when it first could have started. */
  limitedAt?: number;
  /** The declaration that `task.limit` includes, and the limits that the task was submitted with. */
  declared?: { readonly capability: string; readonly limit: string; readonly own: string | undefined } | undefined;
  /** It continues after a suspension, and needs no tokens. */
  resumes?: boolean;
  /** The number of claims that its limits refused since it last started. */
  refusals?: number;
  /** When a task with limits was last reclaimed from a lost agent. */
  rescuedAt?: number;
  /** Its limits that its descendants need too, and the token of the attempt that has lent their slots. */
  lends?: readonly string[];
  lendsIn?: number;
  /** The running task that shares a limit with it, and may wait for it. */
  lender?: string;
  /** As submitted; a redrive may change its body, capability and agent. */
  task: NewTask;
  readonly run: string;
  readonly key: string;
  readonly context: SubmitContext;
  readonly submittedAt: number;
  /** The digest of the submission, used to detect a repeat. Set only for a standalone task. */
  readonly digest?: string;
  state: StoredState;
  /** The number of attempts so far. */
  attempt: number;
  /** The priority that it was submitted with, once that has been changed. */
  submittedPriority?: PriorityClass;
  movedFrom?: readonly string[];
  /** See PagedTask. */
  arrival?: number;
  /** The number of failed attempts. */
  failed: number;
  /** The number of attempts that were lost with their agent. */
  lost: number;
  /** For a suspect: how many of those it ran as the only suspect of its process. */
  lostAlone?: number | undefined;
  /** The attempt in which it has been the only suspect of its process. */
  aloneIn?: number | undefined;
  /** For a suspect: where it runs, or is expected. */
  seat?: { readonly processId: string; readonly instance: string; readonly since: number };
  /** The suspects that were lost with it before it became one, once for each loss. */
  lostBeside?: readonly string[] | undefined;
  rateLimited?: number | undefined;
  /** The instances on which it has failed, the latest first. */
  failedOn?: readonly string[] | undefined;
  /** The number of attempts that ended in a suspension, and the time of the last one. */
  suspensions?: number;
  suspendedAt?: number;
  token: number;
  /** The instance that runs it, or ran it last. */
  holder?: string;
  reason?: TaskReason;
  readyAt?: number;
  /** For a ready task without a message: the gate that it waits for. */
  withheldBy?: string | undefined;
  /** The release of the agent of its latest attempt. */
  ranOn?: string | undefined;
  firstRelease?: string;
  /** The pick list that has an entry for it. */
  listedIn?: string | undefined;
  startedAt?: number;
  finishedAt?: number;
  /** Effect key -> JSON result, for effects that run once. */
  effects?: Map<string, string>;
  /** The message copy from which a bus-only agent started the attempt, if reported. */
  beganWith?: Pick<ClaimRequest, 'attempt' | 'copy'>;
  /** When a bus-only agent last listed it in a heartbeat, or repeated its request to start it. */
  renewedAt?: number;
  /** The attempt for which RabbitMQ has a message from before the task last became ready. */
  queuedFor?: number | undefined;
  /** When the confirm of its latest message was recorded. */
  sentAt?: number;
  /** With `startBy`: the attempts that ended before their handler. */
  unstarted?: number;
  /** For a retry whose message waits in RabbitMQ: when it is due. */
  dueAt?: number;
  /** The last `dueAt` whose message RabbitMQ confirmed. */
  confirmedDueAt?: number;
  progress?: { readonly fraction: number; readonly note?: string };
  /** When an attempt last reported progress, stored chunks or recorded an effect. */
  activeAt?: number;
  toolErrors?: readonly string[];
  /** See Settlement.span. */
  span?: string;
  /** An attempt has stored chunks. Set by the output store. */
  emitted?: true;
  /** The error of the last failed attempt. */
  error?: ErrorRecord;
  readonly history: PastAttempt[];
  /** The number of times it was dead-lettered. */
  deaths: number;
  /** The number of its requests in the outbox of replies. */
  repliesOwed?: number;
  /** The workflow that retried this dead task's step. */
  retiredBy?: string;
  /** It continues after a failed dependency, once all tasks above it have ended. */
  continues?: true;
  /** The number of dependencies whose failure prevents it from running. Each of them may be redriven. */
  failedDependencies: number;
  /**
   * What it waits for: task keys and APPROVAL while blocked, targets (store-types.ts) while suspended. Kept if it ended
   * because of a dependency, because a redrive may revive it.
   */
  readonly open: Set<string>;
  /** Its handoff requests and their answers, as JSON. */
  handoffs?: { readonly request: string; answer?: string }[];
  /** The last handoff that requires acceptance, and the token of the requesting attempt. */
  asks?: { readonly number: number; readonly token: number };
  /** Since when it has been waiting only for an approval. May be stale if a suspended task resumed without one. */
  asksSince?: number;
  /** The token of the attempt that listens for new entries of its history, or 'due' if there are some. */
  wake?: number | 'due';
  /** The number of completed handoffs. */
  handedOver?: number;
  /** While suspended: whether one target in `open` is enough, and when the wait times out. */
  waits?: { readonly any: boolean; readonly until?: number };
  /** Its holder has kept its code in memory through a suspension, and `open` outlasts the next one. */
  isCached?: true;
  /** A cached task can resume, and its holder has been told. */
  isRecalled?: true;
  /** Its last suspension was for a larger budget. It then counts towards its rates again when it resumes. */
  awaitsBudget?: boolean;
  /** Its position among the tasks of its order key. */
  orderPosition?: number;
  /** The number of debounced submissions that replaced its input. */
  merged?: number;
  /** The outcome as JSON, once the task has ended. */
  outcome?: string;
}

export interface RunRecord {
  state: 'open' | 'running' | 'completed' | 'failed';
  total: number;
  done: number;
  failed: number;
  readonly digest: string;
  readonly owner: string;
  readonly submittedAt: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly budgeted: boolean;
  /** Task keys in order of submission. */
  readonly members: string[];
  /** One release for each service, under the capability of the task that started first. */
  choices?: { capability: string; release: string }[];
  finishedAt?: number;
  /** Its retention period has expired, and some of its tasks are already deleted. */
  halfDeleted?: boolean;
  /** How many of its tasks were already checked for unpublished dead letters. The next call continues there. */
  lettersChecked?: number;
}

/** The position of a task that waits for several limits, or a limit and locks. */
export interface LanePlace {
  readonly name: string;
  /** Only for the head of the lane: the limit at which it waits, or LOCKS_PLACE. */
  waitsAt?: string;
  moves: number;
}

/** A ready task of a limit. */
export interface Invitation {
  readonly weight: number;
  readonly since: number;
  /** Until when it counts against the tasks of other routes. */
  readonly ends: number;
  readonly route: string;
}

/** Kept while the limit is defined or tasks wait at it. */
export interface LimitRecord {
  /** undefined: the key has no definition of its own, but is paused, waited for, or in use under a pattern. */
  definition?: LimitDefinition;
  /** The time until which all tokens are spent. */
  spentUntil: number;
  /** Under a pattern: when tokens were last spent. */
  spentAt?: number;
  lastWeight?: number;
  pausedUntil?: number;
  /** By cancelled task whose handler has not returned: until when it uses a slot. */
  stopping?: Map<string, number>;
  /** A slot and tokens kept for a task that others keep overtaking. */
  kept?: { readonly id: string; readonly weight: number; readonly since: number; readonly ends: number };
  /** The waiting tasks, by priority. */
  readonly classes: readonly [WaitQueue, WaitQueue, WaitQueue, WaitQueue];
  classOrder: ClassOrder;
  /** The waiting tasks that resumed after a suspension and need no token, ordered by class and then by time. */
  readonly resumed: Index;
}

export type ScheduleRecord = { -readonly [K in keyof StoredSchedule]: StoredSchedule[K] };

export interface Dependent {
  readonly key: string;
  readonly rule: FailureRule;
}

/** A sorted set: ids ordered by score, and alphabetically within a score. */
export type Index = Map<string, number>;

export interface OrderEntry {
  readonly id: string;
  readonly position: number;
}

export interface OrderState {
  /** By order key: its unfinished tasks, sorted by position. */
  readonly queues: Map<string, OrderEntry[]>;
  /** The latest position given to a task. */
  last: number;
  /** The keys from which the current command removed tasks. */
  readonly vacated: string[];
}

export interface Opening {
  readonly instance: string;
  readonly slots: number;
  /** Slots for P0 tasks. */
  readonly urgent: number;
  /** The number of additional tasks that the agent buffers until a slot is free. */
  readonly prefetch: number;
}

/** State for detecting that Redis lost recent writes. */
export interface Epoch {
  /** The number of detected losses. */
  number: number;
  /** The last number that each manager wrote with its heartbeat. */
  readonly pulses: Map<string, number>;
  noticedAt?: number;
  /** The latest time that the store had at a heartbeat. */
  seenAt: number;
  /**
   * Ready tasks that RabbitMQ confirmed up to this time must be redispatched. One manager owns that work until
   * `heldUntil`.
   */
  reconcile?: number;
  heldUntil: number;
}

export interface Merge {
  /** The task that runs in place of the submission, and when it was submitted. */
  readonly survivor: string;
  readonly submittedAt: number;
  readonly digest: string;
}

export interface ClosedGate {
  /** From when one task may pass, and how long that task excludes others. */
  readonly probeAt: number;
  readonly maxMs: number;
  readonly version: number;
}

export interface ProbeTicket {
  readonly at: number;
  readonly ends: number;
  readonly id: string;
  readonly party: string;
}

export interface TaskModel {
  /** The time of the current command. */
  now: number;
  retentionMs: number;
  readonly tasks: Map<string, TaskRecord>;
  readonly runs: Map<string, RunRecord>;
  readonly caps: Map<string, number>;
  readonly overflows: Map<string, number>;
  /** By waitlist and by the digest of a ticket. */
  readonly waitlists: Map<string, Map<string, Original>>;
  /**
   * By task: the dependents to release when it ends. By run, while it is being submitted: its tasks without
   * dependencies.
   */
  readonly dependents: Map<string, Dependent[]>;
  /** By ended task: the dependents that cannot run because of it. They wait for it again if it is redriven. */
  readonly fallen: Map<string, Dependent[]>;
  /** By run, during a redrive: the keys of revived tasks whose dependents are not all revived yet. */
  readonly reviving: Map<string, string[]>;
  /** Dead tasks whose dead letter is not published yet, and when to publish it. */
  readonly burying: Index;
  /** Requests for replies, and when to send or check them: see reply-outbox.ts. */
  readonly replies: Index;
  /** By task or run: the instances to notify when it ends, and `#<reader>` for each log of ends. */
  readonly watchers: Map<string, Set<string>>;
  /** By reader: see follow.ts. */
  readonly endLogs: Map<string, string[]>;
  /** The ready tasks of each priority, and when to dispatch or check them: see rules/outbox.ts. */
  readonly ready: readonly [Index, Index, Index, Index];
  /** By capability: the number of finished tasks whose messages are still in its queues. */
  readonly leftovers: Map<string, number>;
  /** By name: see rules/pick-lists.ts. */
  readonly pickLists: Map<string, Index>;
  /** When a manager must dispatch the first task in the pick list of each route. */
  readonly routes: Index;
  /** By '<id> <attempt>': when that attempt was picked ahead of its message. */
  readonly spare: Index;
  readonly timers: Index;
  readonly deadlines: Index;
  /** Tasks whose published message expires, and when to end them if they have not started. */
  readonly expiring: Index;
  /** By '<capability>.p<class>': the time up to which the messages of that queue have been delivered. */
  readonly delivered: Map<string, number>;
  /** Suspended tasks, and when a manager next checks whether they can resume. */
  readonly suspended: Index;
  /** By task id or `#run:<id>`: the suspended tasks that wait for its end, and since when. */
  readonly waiters: Map<string, Index>;
  /** By run: the tasks whose handlers read its results each time they run, and since when. */
  readonly kept: Map<string, Index>;
  /** The targets that the current command finished and that suspended tasks are waiting for. */
  readonly awaitedEnds: string[];
  /** Ended tasks with dependents that are not released yet. */
  readonly releasing: Index;
  /** By root and top: the marks of cancelled trees. */
  readonly marks: Map<string, Map<string, CancelMark>>;
  /** When a manager must sweep each root that has marks. */
  readonly sweeps: Index;
  /** When to delete each finished run. */
  readonly retention: Index;
  /** Ended runs whose event run.finished is not emitted yet. */
  readonly endings: EndedRun[];
  /** When each run and each standalone task was submitted. */
  readonly submitted: Index;
  /** By digest of a unique key: the task that holds it. */
  readonly uniques: Map<string, string>;
  /** By digest of a unique key held for a fixed window: when the window expires. */
  readonly windows: Index;
  /** By id of a merged submission. */
  readonly merges: Map<string, Merge>;
  /** By id of a merged submission: when to check whether its survivor is still stored. */
  readonly mergeChecks: Index;
  readonly order: OrderState;
  /** By stoppingEntry() of a cancelled task: when it loses its locks and its order key. */
  readonly stopping: Index;
  readonly schedules: Map<string, ScheduleRecord>;
  /** When a manager must check each schedule. */
  readonly scheduleTurns: Index;
  readonly limits: Map<string, LimitRecord>;
  /** By limit key, defined or not: the tasks that hold a slot. */
  readonly using: Map<string, Set<string>>;
  /** By limit key and task. */
  readonly invitations: Map<string, Map<string, Invitation>>;
  /** By capability: the limits that its agents declare. */
  readonly declared: Map<string, string>;
  /** The records of tenants, which the tenant store changes. */
  readonly tenants: Map<string, TenantRecord>;
  /** By name: the tasks of a lane and when they joined it, or -1 for its head. */
  readonly lanes: Map<string, Index>;
  /** By limit key or LOCKS_PLACE: the lanes whose head waits there. */
  readonly lanesAt: Map<string, Set<string>>;
  /** When a manager must check each limit, to admit waiting tasks. */
  readonly refills: Index;
  /** The limits at which the current command may have made room. */
  readonly freed: string[];
  /** The limit whose waiting tasks are being admitted, and which therefore needs no check. */
  admitting?: string | undefined;
  /** By gate: the pauses, and the fleet-wide breakers that are not closed. */
  readonly closedGates: Map<string, ClosedGate>;
  /** When to check each gate that has withheld tasks or a ticket. */
  readonly gateChecks: Index;
  /** By class and gate: the withheld tasks, oldest first. */
  readonly withheld: Map<string, Index>;
  /** By gate. */
  readonly probes: Map<string, ProbeTicket>;
  /** By process: the suspects that may have a seat there. */
  readonly seats: Map<string, readonly string[]>;
  /** By instance: the tasks that it runs. */
  readonly held: Map<string, Set<string>>;
  /** By capability and agent: how many directly assigned tasks the agent accepts. */
  readonly openings: Map<string, Map<string, Opening>>;
  /**
   * By capability: until when its tasks go through queues, because no slot was free or a bus-only agent consumes them.
   */
  readonly queued: Map<string, number>;
  readonly epoch: Epoch;
  /** Notices to send. The model's owner drains them after each command. */
  readonly notices: { readonly instance: string; readonly notice: StoreNotice }[];
  /** Tasks that no longer need their reserved agent slot. Drained like `notices`. */
  readonly slotsFreed: string[];
}

export function emptyModel(retentionMs = 86_400_000): TaskModel {
  return {
    now: 0,
    retentionMs,
    tasks: new Map(),
    runs: new Map(),
    caps: new Map(),
    overflows: new Map(),
    waitlists: new Map(),
    dependents: new Map(),
    fallen: new Map(),
    reviving: new Map(),
    burying: new Map(),
    replies: new Map(),
    watchers: new Map(),
    endLogs: new Map(),
    ready: [new Map(), new Map(), new Map(), new Map()],
    leftovers: new Map(),
    pickLists: new Map(),
    routes: new Map(),
    spare: new Map(),
    timers: new Map(),
    deadlines: new Map(),
    expiring: new Map(),
    delivered: new Map(),
    suspended: new Map(),
    waiters: new Map(),
    kept: new Map(),
    awaitedEnds: [],
    releasing: new Map(),
    marks: new Map(),
    sweeps: new Map(),
    retention: new Map(),
    endings: [],
    submitted: new Map(),
    uniques: new Map(),
    windows: new Map(),
    merges: new Map(),
    mergeChecks: new Map(),
    order: { queues: new Map(), last: 0, vacated: [] },
    stopping: new Map(),
    schedules: new Map(),
    scheduleTurns: new Map(),
    limits: new Map(),
    lanes: new Map(),
    lanesAt: new Map(),
    using: new Map(),
    invitations: new Map(),
    declared: new Map(),
    tenants: new Map(),
    refills: new Map(),
    freed: [],
    closedGates: new Map(),
    gateChecks: new Map(),
    withheld: new Map(),
    probes: new Map(),
    seats: new Map(),
    held: new Map(),
    openings: new Map(),
    queued: new Map(),
    epoch: { number: 0, pulses: new Map(), seenAt: 0, heldUntil: 0 },
    notices: [],
    slotsFreed: [],
  };
}

/** The counters of a new task. */
export const NEW_RECORD = { attempt: 0, failed: 0, lost: 0, token: 0, deaths: 0, failedDependencies: 0 } as const;

/** The first `limit` ids whose time is not after `until`. */
export function earliest(index: Index, until: number, limit: number): string[] {
  const found = [...index].filter(([, at]) => at <= until);
  found.sort(([a, atA], [b, atB]) => atA - atB || (a < b ? -1 : 1));
  return found.slice(0, Math.max(0, limit)).map(([id]) => id);
}

/** Adds an item to the set with this key, and creates the set if needed. */
export function addTo<T>(sets: Map<string, Set<T>>, key: string, item: T): void {
  const set = sets.get(key);
  if (set === undefined) sets.set(key, new Set([item]));
  else set.add(item);
}

export function appendTo<T>(lists: Map<string, T[]>, key: string, item: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

export function removeFrom(sets: Map<string, Set<string>>, key: string, item: string): void {
  const set = sets.get(key);
  if (set?.delete(item) && set.size === 0) sets.delete(key);
}
