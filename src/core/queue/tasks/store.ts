// The task store, with its guarantees. Each role is an interface, so that a consumer can name the roles that it needs.

import type { PriorityClass } from '../../../base/priority.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { Purge, Reviewed } from '../../ports/retention/contract.js';
import type { AttemptTrace } from '../../spans.js';
import type { BacklogStore } from '../backlog/store.js';
import type { CancellationStore } from './cancellation/store.js';
import type { PastAttempt, Run, Task, TaskOutcome } from './contract.js';
import type { TaskRepair } from './recovery/repair-store.js';
import type { ReplyStore } from './replies/store.js';
import type { PickCounts } from './rules/pick-lists.js';
import type {
  ApprovalAnswer,
  ApprovalAnswered,
  AsSelected,
  BacklogAnswer,
  CachedAnswer,
  CachedTask,
  CancelAnswer,
  CancelOptions,
  ClaimAnswer,
  ClaimRequest,
  ClosedGates,
  ConfirmedMessage,
  DueTask,
  EndedRun,
  Expiring,
  FollowedEnds,
  FollowRequest,
  HandoffAnswer,
  HandoffAnswered,
  HandoffRecorded,
  HandoffRequest,
  Heartbeat,
  NewRun,
  NewTask,
  Observation,
  Observed,
  OnceAnswer,
  Openings,
  OrderPlace,
  Overdue,
  PageFilter,
  Picked,
  PickRequest,
  PickScope,
  PriorityAnswer,
  QueuedTask,
  ReadyTask,
  Redrive,
  RedriveAnswer,
  ReleaseAnswer,
  Repin,
  RepinAnswer,
  RetireAnswer,
  RunCursor,
  RunFilter,
  RunningAttempt,
  RunOutcome,
  RunPage,
  SettleAnswer,
  Settlement,
  StoredHandoff,
  StoreNotice,
  SubmitAnswer,
  SubmitContext,
  SubmitRunAnswer,
  TaskCount,
  TaskCursor,
  TaskDeath,
  TaskFilter,
  TaskMove,
  TaskPage,
  TaskReader,
  TaskTimes,
  TaskWait,
  TreePage,
  TreeQuery,
  TreeTask,
  WaitingForApproval,
} from './store-types.js';
import type { Untrusted } from './untrusted/contract.js';

/**
 * Stores all tasks and runs, and is the authority for every state change. Each call changes a task atomically, in one
 * script. Calls made in the same tick may be batched. A call rejects with STORE_UNAVAILABLE if Redis did not respond;
 * the change may have been applied, and retrying is safe.
 *
 * `token` identifies an attempt. Calls with a token are rejected as 'stale' once a newer attempt has started.
 */
export interface TaskStore
  extends NewTaskStore,
    DispatchStore,
    AttemptStore,
    EffectStore,
    TaskWaitStore,
    TaskControlStore,
    DeadTaskStore,
    ReplyStore,
    TaskUpkeepStore,
    TaskLookup,
    TaskListing,
    BacklogStore,
    CancellationStore,
    TaskRepair {}

/** Accepts new tasks and runs. */
export interface NewTaskStore {
  /**
   * Stores a standalone task. `digest` identifies a repeated submission. With `assigns`, the task may be assigned to an
   * agent with a free slot.
   */
  submit(task: NewTask, context: SubmitContext, digest: string, assigns?: boolean): Promise<SubmitAnswer>;
  submitRun(run: NewRun, context: SubmitContext): Promise<SubmitRunAnswer>;
  /** The other task that holds the unique key with this digest, if the task `id` claimed it now. */
  uniqueHolder(id: string, digest: string): Promise<string | undefined>;
  /** Whether an unfinished task has this order key, so that the task `id` would wait for its turn. */
  hasOrderKey(id: string, key: string): Promise<boolean>;
}

/** Makes tasks ready, and tracks their way to the agents. */
export interface DispatchStore {
  /**
   * Records that RabbitMQ confirmed these messages, so that due() returns the tasks again only after `recheckMs`.
   * Ignores outdated messages.
   */
  dispatched(messages: readonly ConfirmedMessage[], recheckMs: number): Promise<void>;
  /**
   * Ready tasks that are due for dispatch, or for a recheck because no agent claimed them, P0 first. Each is reserved
   * for the caller for 2 s.
   */
  due(limit: number): Promise<readonly DueTask[]>;
  /**
   * Ends the deferral (rules/outbox.ts) of the checks of confirmed messages among `limit` tasks of a group of the
   * backlog index, from the position `from`. Resolves to their number.
   */
  restoreChecks(group: string, from: number, limit: number): Promise<number>;
  /**
   * Makes due scheduled and retrying tasks ready, and continues releasing the dependents of finished tasks. A retry
   * that waits in RabbitMQ is considered lost, and made ready here, 2 s after it was due. With `assigns`, the tasks may
   * be assigned to agents with free slots.
   */
  release(limit: number, assigns?: boolean): Promise<ReleaseAnswer>;
  /** Records how many directly assigned tasks an agent accepts. Returns false if the instance is no longer an agent. */
  setOpenings(openings: Openings): Promise<boolean>;
  /** Replaces the pauses and breakers that this store enforces. For partitions that do not store them themselves. */
  setGates(gates: ClosedGates): Promise<void>;
  /** Takes the order key from a compensation task, and from no other. Returns the next task, if it is ready now. */
  giveUpOrder(id: string): Promise<readonly ReadyTask[]>;
}

/** Grants tasks to agents, and updates and ends their attempts. */
export interface AttemptStore {
  claim(request: ClaimRequest): Promise<ClaimAnswer>;
  /** Counts the listed tasks that are due. The counts may include tasks that pick() finds unable to start. */
  countPicks(scope: PickScope): Promise<PickCounts>;
  /** Grants the listed task of a class that has been due for longest, ahead of its message. */
  pick(request: PickRequest): Promise<Picked | undefined>;
  /**
   * Resumes a task that was suspended with `cached` on its holder, with the same token, whether or not its wait has
   * ended. If it cannot start there now, it becomes ready for any agent. So does a task whose holder has not called
   * this within five seconds of the notice 'recall'.
   */
  resumeCached(task: CachedTask): Promise<CachedAnswer>;
  settle(settlement: Settlement): Promise<SettleAnswer>;
  /** Stores the progress of an attempt, from 0 to 1. Returns false if the token is stale. */
  progress(id: string, token: number, fraction: number, note: string | undefined): Promise<boolean>;
  /** Adds a result of toolErrorLine() or warningLine() to the task. Returns false if the token is stale. */
  addToolError(id: string, token: number, line: string): Promise<boolean>;
  /**
   * Marks a running task as untrusted, unless it has a mark. Its body, grants and outcome then carry the mark, and its
   * dependents get it when they are released. Returns false if the token is stale.
   */
  markUntrusted(id: string, token: number, mark: Untrusted): Promise<boolean>;
  /**
   * Resets the counts of failed and lost attempts, because this attempt got further than any before. A long workflow
   * may fail in many steps, each of which succeeds on retry. Returns false if the token is stale.
   */
  resetFailureCount(id: string, token: number): Promise<boolean>;
  /**
   * Extends an attempt's timeout to `ms` from now. Never shortens it or extends it past the task's deadline. Returns
   * false if the token is stale. For a cancelled attempt, 0 ms frees the limit slots that it has kept.
   */
  extend(id: string, token: number, ms: number): Promise<boolean>;
  /** Whether a task that has ended keeps its locks or its order key, because its handler may still be running. */
  isStopping(id: string): Promise<boolean>;
  /**
   * Records that the release of the attempt's agent does not accept the input. Resolves to true if another release may,
   * or one that was deployed when the task was accepted. The agent must then decline the task.
   */
  rejectInput(id: string, token: number): Promise<boolean>;
  /**
   * Records the version that a workflow needs, if that is not the current one of its agent. Returns false if the token
   * is stale.
   */
  requireVersion(id: string, token: number, version: string): Promise<boolean>;
  /** What settling needs to know of a task, or undefined if it is not running. Concurrent calls share a round trip. */
  runningAttempt(id: string): Promise<RunningAttempt | undefined>;
  /** The ids of the tasks that `holder` is running. */
  held(holder: string): Promise<readonly string[]>;
  /**
   * The token of the attempt that `holder` is running or with which the task has ended, or undefined if the task is in another state.
   * Used to settle on behalf of an agent. With `begun`, also undefined if a bus-only agent started from the message of
   * a different attempt.
   */
  token(
    id: string,
    holder: string,
    state?: 'running' | 'completed' | 'dead' | 'cancelled',
    begun?: number,
  ): Promise<number | undefined>;
}

/** Keeps what a handler needs across attempts: recorded results, answers and handoffs. */
export interface EffectStore {
  /**
   * Returns the recorded result of an effect, from any attempt. With `result` (JSON text), records it if there is none
   * yet.
   */
  once(id: string, token: number, key: string, result?: string): Promise<OnceAnswer>;
  /** Deletes the handler's stored values under these keys, such as '#event:paid'. */
  forget(id: string, keys: readonly string[]): Promise<void>;
  /** Atomically reads the store's time and the answers to a task's handler. */
  observe(observation: Observation): Promise<Observed>;
  /** All that once() and the answers to its handler have stored with a task: JSON by key. Not atomic. */
  effects(id: string): Promise<ReadonlyMap<string, string>>;
  /**
   * The effect keys of the answers to a task's handler, sorted, for observe(). Some may be missing if the task has
   * thousands of effects.
   */
  answerKeys(id: string): Promise<readonly string[]>;
  /** The handler's question for this approval. */
  question(id: string, approval: string): Promise<string | undefined>;
  /**
   * Hands off a running task, or records a handoff request. The attempt must then end with the verdict 'suspend' for
   * `#handoff:<number>`.
   */
  handOff(request: HandoffRequest): Promise<HandoffRecorded>;
  /** Accepts or declines a handoff. The task resumes either way. */
  answerHandoff(answer: HandoffAnswer): Promise<HandoffAnswered>;
  /** The handoffs of a task, oldest first. */
  handoffs(id: string): Promise<readonly StoredHandoff[]>;
}

/** Lets handlers and clients wait for tasks, and wakes them. */
export interface TaskWaitStore {
  /** Resumes the tasks suspended on a finished target other than a task, such as `#vote:<id>`. */
  resumeFor(target: string): Promise<readonly ReadyTask[]>;
  /**
   * Notifies a task's handler of a new history entry. A task suspended on `target` (default: any target) resumes. A
   * running attempt receives a notice, and cannot be suspended until it has called observe() again.
   */
  wake(id: string, target?: string): Promise<readonly ReadyTask[]>;
  /**
   * The submission and finish times of tasks; undefined for unknown tasks. With `reader`, these tasks are retained as
   * long as the reader, even if they are submitted later, and the reader's instance is notified when one finishes.
   */
  taskTimes(ids: readonly string[], reader?: TaskReader): Promise<readonly (TaskTimes | undefined)[]>;
  /** Reads the ends of these tasks, and of those from the reader's earlier calls that have ended since its cursor. */
  follow(request: FollowRequest): Promise<FollowedEnds>;
  /**
   * Returns undefined if the task is neither blocked nor suspended, its wait has a timeout, or it has more than
   * `maxTargets` targets.
   */
  waitOf(id: string, maxTargets: number): Promise<TaskWait | undefined>;
  /**
   * The outcome of a finished task or run. If it is unfinished, the instance `watcher` is notified when it finishes.
   */
  watch(id: string, watcher: string): Promise<TaskOutcome | RunOutcome | 'pending' | 'unknown'>;
  /** The readers for which taskTimes() retains a run or a standalone task. */
  readers(run: string): Promise<readonly string[]>;
  /** True if it is known that no task of the run starts after one of its dependencies has failed. */
  neverContinues(run: string): Promise<boolean>;
  /** Calls the listener with each notice for the instance. Notices may be lost, so callers must also poll. */
  onNotice(instance: string, listener: (notice: StoreNotice) => void): Promise<Cancel>;
}

/** Changes an unfinished task from outside its handler. */
export interface TaskControlStore {
  cancel(id: string, how: CancelOptions): Promise<CancelAnswer>;
  /** Moves a waiting task to another class. It keeps its age, and its earlier messages become obsolete. */
  setPriority(id: string, priority: PriorityClass): Promise<PriorityAnswer>;
  /** Moves a task that has never started to a capability, for any agent. Its earlier messages become obsolete. */
  move(request: TaskMove): Promise<BacklogAnswer>;
  /** Ends the delay of a scheduled or retrying task. */
  runNow(id: string, conditions?: AsSelected): Promise<BacklogAnswer>;
  /** Moves a task that is not running to another release. A dead task is then replayed there. */
  repin(request: Repin): Promise<RepinAnswer>;
  approve(id: string, answer?: ApprovalAnswer): Promise<ApprovalAnswered>;
}

/** Replays or retires dead tasks, and tracks the publication of their dead letters. */
export interface DeadTaskStore {
  /**
   * Makes a dead task ready again under the same id. Resets its failed attempts and removes an expired deadline.
   * Dependents that ended because of it are blocked on it again. Each death can be redriven only once across all
   * processes.
   */
  redrive(redrive: Redrive): Promise<RedriveAnswer>;
  /**
   * Prevents a dead task from being redriven and invalidates its dead letter, because `workflow` is retrying its step.
   * In a race with a redrive, exactly one succeeds. Idempotent. reserveDeadLetters() then returns the task once more.
   */
  retire(id: string, workflow: string): Promise<RetireAnswer>;
  /** Deletes a standalone task that is retired under its own id: a rejected row of the outbox. Resolves to whether it did. */
  deleteRejected(id: string): Promise<boolean>;
  /**
   * Dead tasks whose dead letter is not yet published, oldest first, each reserved for the caller for 2 s. `inHand`
   * lists tasks that the caller is still publishing; their reservations are extended by 2 s.
   */
  reserveDeadLetters(limit: number, inHand?: readonly string[]): Promise<readonly TaskDeath[]>;
  /** The ids of the dead tasks whose dead letter is not yet published, optionally restricted to `among`. */
  unpublishedDeadLetters(among?: readonly string[]): Promise<readonly string[]>;
  /** Records that RabbitMQ confirmed the dead letters of these deaths. */
  markDeadLettersPublished(deaths: readonly TaskDeath[]): Promise<void>;
}

/** Serves the managers' periodic work: timeouts, lost agents, finished runs and retention. */
export interface TaskUpkeepStore {
  /**
   * Tasks past their deadline, and running tasks that timed out more than `graceMs` ago without being ended by their
   * agents. A task past its `startBy` is returned until it is cancelled with `onlyExpiring`.
   */
  overdue(graceMs: number, limit: number): Promise<readonly (Overdue | Expiring)[]>;
  /**
   * Reclaims the tasks of a lost instance and makes them ready again, without counting a failed attempt. A task lost
   * more than `maxLost` times is dead. With `spareAlive`, atomically checks the instance's lease and does nothing if it
   * is valid. With `heartbeat`, renews the attempts that it lists, and reclaims only those that are lost.
   */
  rescue(
    holder: string,
    maxLost: number,
    limit: number,
    spareAlive?: boolean,
    heartbeat?: Heartbeat,
  ): Promise<{
    readonly rescued: readonly ReadyTask[];
    readonly ended: SettleAnswer['ended'];
    readonly more: boolean;
    /** Reclaimed tasks that wait for a process without another suspect. */
    readonly suspects?: readonly Pick<ReadyTask, 'id' | 'capability'>[];
  }>;
  /**
   * Removes and returns finished runs, oldest first. The caller must emit run.finished for each. Delivery is at most
   * once: a run is not returned again if the response is lost.
   */
  popFinishedRuns(limit: number): Promise<readonly EndedRun[]>;
  /**
   * Deletes finished runs past their retention period, abandoned submissions, and expired unique keys. Resolves to the
   * number of deleted tasks, or to `limit` if more may remain.
   */
  expire(limit: number): Promise<number>;
  /**
   * Makes every finished run due when the policy says, for expire(). With `purge`, deletes the runs that ended before
   * that time instead, unless a dead letter, a waiting handler or an unfinished ancestor needs them, or a message of
   * theirs may still be queued.
   */
  review(purge?: Purge): AsyncIterable<Reviewed>;
}

/** Reads tasks and runs by their ids. */
export interface TaskLookup {
  find(id: string): Promise<Task | undefined>;
  /** Like find(), for a caller that has the message body. A store may use that one instead of reading its own. */
  findWithBody(id: string, body: string): Promise<Task | undefined>;
  findRun(id: string): Promise<Run | undefined>;
  /** Those of these tasks that are stored, in any order and of any tree. */
  findTreeTasks(ids: readonly string[]): Promise<readonly TreeTask[]>;
  /** The stored task into which the submission with this id was merged. See SubmitContext.mergeDigest. */
  survivorOf(id: string): Promise<string | undefined>;
  /** Which of these tasks are not stored. */
  missing(ids: readonly string[]): Promise<readonly string[]>;
  /** The message body as stored. */
  body(id: string): Promise<string | undefined>;
  /** The last 20 failed or lost attempts, oldest first. */
  history(id: string): Promise<readonly PastAttempt[]>;
  /** The outcomes of the task's dependencies, by key. Only completed tasks have an output. */
  dependencies(id: string): Promise<Readonly<Record<string, TaskOutcome>>>;
  attemptTrace(id: string): Promise<AttemptTrace>;
  /** Returns undefined if the task is not an unfinished task of this order key. */
  placeInOrder(id: string, orderKey: string): Promise<OrderPlace | undefined>;
}

/** Lists and counts tasks and runs. */
export interface TaskListing {
  list(filter: TaskFilter): Promise<readonly Task[]>;
  /** Like list(), but without parameters, results, errors and schedules, which may be large. */
  outlines(filter: TaskFilter): Promise<readonly Task[]>;
  /**
   * A page of tasks, newest run first. The order is independent of the filter and of task states, so paging neither
   * skips nor repeats tasks while they change. A page ends early at PAGE_BYTES.
   */
  page(filter: PageFilter, from?: TaskCursor): Promise<TaskPage>;
  /**
   * A page of all stored tasks with this root, including those of the root run. Paging returns each task that is stored
   * throughout exactly once, in no particular order. The cost depends only on the size of the tree.
   */
  treeTasks(root: string, page: TreeQuery): Promise<TreePage>;
  /** Those of these runs, except the root run, that contain a stored descendant of the root. One read per call. */
  runsInTree(root: string, runs: readonly string[]): Promise<readonly string[]>;
  /**
   * The tasks awaiting a person's approval, longest waiting first. `from` is the previous page's `next`. A page with
   * `next` may have fewer than `limit` tasks. With `tenant`, the tasks and `next` are those of that tenant.
   */
  approvals(
    limit: number,
    from?: string,
    tenant?: string,
  ): Promise<{ readonly tasks: readonly WaitingForApproval[]; readonly next?: string }>;
  /**
   * Runs, newest first. The order is independent of the filter and of run states. `from` is the previous page's `next`.
   */
  runs(filter: RunFilter, from?: RunCursor): Promise<RunPage>;
  /** Counts the tasks of a run, in small batches. */
  countTasks(run: string): Promise<readonly TaskCount[]>;
  runTasks(run: string): Promise<readonly string[]>;
  /** Ready tasks, P0 first. Within a priority, the longest waiting task comes first. */
  readyTasks(limit: number): Promise<readonly QueuedTask[]>;
  counts(): Promise<{
    readonly ready: readonly [number, number, number, number];
    readonly timers: number;
    readonly running: number;
  }>;
  /** The number of unfinished runs per `workflow_type` label; '' for runs without one. */
  underway(): Promise<ReadonlyMap<string, number>>;
}
