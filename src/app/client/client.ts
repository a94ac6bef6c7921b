// The SDK client, created by connect(). It submits tasks, waits for results, sends requests, and publishes and
// subscribes to events. Handlers get one as `context.client`, which propagates the trace and root of their task.
// This facade declares and documents the API. The files beside it have the logic.

// A project whose `lib` lacks `await using` can still compile against these declarations.
/// <reference lib="esnext.disposable" preserve="true" />

import { excusingCaller } from '../../base/async/running-handlers.js';
import { type Calls, directCalls } from '../../base/calls.js';
import type {
  BeginTransaction,
  Database,
  OutboxOptions,
  ReplyOptions,
  TransactionOf,
} from '../../base/postgres/application.js';
import type { Priority, PriorityInput } from '../../base/priority.js';
import { checkFilter, checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { Await, WaitOptions } from '../../base/waiting.js';
import type { CallerContext } from '../../core/context/caller-context.js';
import { currentWork, duringCurrentWork } from '../../core/context/running-work.js';
import type { Artifacts } from '../../core/data/artifacts/client.js';
import type { StreamEntry, StreamOptions } from '../../core/data/output/contract.js';
import type { LogLine, LogOptions } from '../../core/data/output/logs/contract.js';
import type { TopicEvent } from '../../core/messaging/events/topics.js';
import type { ResponseEvent } from '../../core/messaging/requests/contract.js';
import { RequestFailed } from '../../core/messaging/requests/errors.js';
import type { RequestOptions } from '../../core/messaging/requests/options.js';
import type { Subscribed, SubscribeOptions } from '../../core/messaging/subscriptions/subscribe.js';
import type { Topic, TypedEvent } from '../../core/messaging/subscriptions/topic.js';
import { type BreakerOptions, underBreaker } from '../../core/policies/breakers/dependency-call.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import type { Budgets } from '../../core/policies/budgets/tasks/client.js';
import type { CostQuery } from '../../core/policies/costs/client.js';
import type { CostReport } from '../../core/policies/costs/contract.js';
import type { Limits } from '../../core/policies/limits/client.js';
import type { Locks } from '../../core/policies/locks/client.js';
import type { LockHolder } from '../../core/policies/locks/keeper.js';
import type * as ports from '../../core/ports/listener-context.js';
import type { CancelOptions } from '../../core/queue/graph/cancellation/options.js';
import type { Cancelled } from '../../core/queue/graph/cancellation/sweep.js';
import type { Origin } from '../../core/queue/task/origin.js';
import type { RunOutcome } from '../../core/queue/waits/store.js';
import { type AgentMatch, type AgentQuery, agentQuery } from '../../core/registry/contract.js';
import type { Schedules } from '../../core/schedules/client.js';
import type { CapabilityContract } from '../../core/tasks/capability-contract.js';
import {
  type ApproveOptions,
  type RefuseOptions,
  type ResolveOptions,
  type RunHandle,
  type RunOptions,
  type SubmitOptions,
  TaskHandle,
} from '../../core/tasks/client.js';
import type { Run, Task, TaskOutcome } from '../../core/tasks/contract.js';
import { failureOfOutcome } from '../../core/tasks/read-result.js';
import type { LabelFilter, TaskListOptions } from '../../core/tasks/views/list.js';
import { type ReadyForWork, readyForWork } from '../../core/tasks/views/ready.js';
import type { Stored } from '../../core/workflows/engine/values.js';
import type { Workflows } from '../../core/workflows/histories/client.js';
import type { StreamResponseOptions, StreamTokenOptions } from '../../integrations/ai/web/contract.js';
import type { Conversations } from '../../integrations/chat/conversations/client.js';
import type { Backlog, DeadLetterQueue, EraseOptions, EraseTarget, Queues } from '../../interfaces/operations/sdk.js';
import type { Autonomy } from '../../modules/automation/autonomy/client.js';
import type { Notifications } from '../../modules/automation/notifications/client.js';
import type { Releases } from '../../modules/automation/releases/client.js';
import type { Triggers } from '../../modules/automation/triggers/client.js';
import type { Coordination } from '../../modules/collaboration/coordination/client.js';
import type { Handoffs } from '../../modules/collaboration/handoffs/client.js';
import type { Sessions } from '../../modules/collaboration/sessions/client.js';
import type { Threads } from '../../modules/collaboration/threads/client.js';
import type { Votes } from '../../modules/collaboration/votes/client.js';
import type { WorkErasure } from '../../modules/storage/erasure/contract.js';
import type { Tenants } from '../../modules/tenancy/tenants/client.js';
import type { History, HistoryFilter } from '../../modules/views/history/contract.js';
import type { WaitingApproval } from '../../modules/views/tasks/contract.js';
import type { TaskTree } from '../../modules/views/tree/contract.js';
import type { Instance } from '../instance.js';
import { ARITIES, checkClientArguments, withCheckedArguments } from './arguments.js';
import { approveTask, cancelRun, cancelTask, refuseTask, resolveTask, setPriority } from './control.js';
import { type Listener, type PublishOptions, publishEvent, subscribeTo } from './events.js';
import { FEATURES, operations } from './features.js';
import { awaitRun, awaitTask } from './outcomes.js';
import { findApprovals, findHistory, readTask, readTasks, readTree } from './queries.js';
import { ask, broadcast, gather } from './requests.js';
import { runIdOf, Scope } from './scope.js';
import { submitOne, submitRun } from './submit.js';

export {
  type ApproveOptions,
  type PublishOptions,
  type RefuseOptions,
  type RunHandle,
  type SubmitOptions,
  TaskHandle,
  type WaitOptions,
};

/** The second argument of a listener. */
export type ListenerContext = ports.ListenerContext<Client>;

/**
 * May be async. With a durable subscription, the event is acknowledged when the handler returns, and retried if it
 * throws.
 */
export type TopicHandler = (event: TopicEvent, context: ListenerContext) => void | Promise<void>;

/** Loaded lazily, since most processes serve no browsers. */
const webStreams = () =>
  require('../../integrations/ai/web/serve.js') as typeof import('../../integrations/ai/web/serve.js');

/** Submits and manages work. Get one from connect(), or use `context.client` in a handler. See docs/guides/tasks.md. */
export class Client implements AsyncDisposable {
  readonly #scope: Scope;
  readonly #close: () => Promise<void>;
  #features: Partial<Record<keyof typeof FEATURES, object>> | undefined;

  /**
   * Use connect() instead. `origin` is the task on whose behalf the client acts, and `holder` owns the locks it takes.
   */
  constructor(
    instance: Instance,
    close: () => Promise<void>,
    origin?: Origin,
    during: Await = duringCurrentWork,
    holder?: LockHolder,
    calls: Calls = directCalls,
  ) {
    this.#scope = new Scope(this, instance, origin, during, holder, calls);
    this.#close = close;
  }

  /** @internal The tenant, payer and untrusted mark of this client's caller. */
  get callerContext(): CallerContext {
    return this.#scope.caller;
  }

  /** Recurring tasks. */
  get schedules(): Schedules {
    return this.#feature('schedules');
  }

  /** Concurrency and rate limits, by key. */
  get limits(): Limits {
    return this.#feature('limits');
  }

  /** Cancels, moves or starts all tasks that match a filter. */
  get backlog(): Backlog {
    return this.#feature('backlog');
  }

  /** Lists, replays and discards dead letters. */
  get deadLetters(): DeadLetterQueue {
    return this.#feature('deadLetters');
  }

  /** Pauses and resumes capabilities. */
  get queues(): Queues {
    return this.#feature('queues');
  }

  /** Named locks, shared by the whole fleet. */
  get locks(): Locks {
    return this.#feature('locks');
  }

  /** Conversations between agents and people. */
  get threads(): Threads<Client> {
    return this.#feature('threads') as Threads<Client>;
  }

  /** The conversations of chats with their end users. */
  get conversations(): Conversations {
    return this.#feature('conversations');
  }

  /** The files that tasks have stored with `context.artifact()`. */
  get artifacts(): Artifacts {
    return this.#feature('artifacts');
  }

  /** Triggers, which start work when something fails, a webhook arrives or an event is published. */
  get triggers(): Triggers {
    return this.#feature('triggers');
  }

  /** Rules that report approvals and failures to Slack or a webhook. */
  get notifications(): Notifications {
    return this.#feature('notifications');
  }

  /** The releases of the fleet's code: canaries, rollbacks, and moving work between them. */
  get releases(): Releases {
    return this.#feature('releases');
  }

  /** Autonomy settings: what the fleet may do without human approval. */
  get autonomy(): Autonomy {
    return this.#feature('autonomy');
  }

  /** Workflow state and timelines. */
  get workflows(): Workflows {
    return this.#feature('workflows');
  }

  /** Barriers between agents, and splitting, joining and merging work. */
  get coordination(): Coordination {
    return this.#feature('coordination');
  }

  /** Customers or teams, with their budgets, limits and keys. */
  get tenants(): Tenants {
    return this.#feature('tenants');
  }

  /** The budgets of task trees. */
  get budgets(): Budgets {
    return this.#feature('budgets');
  }

  /** Handoffs of tasks from one agent to another. */
  get handoffs(): Handoffs {
    return this.#feature('handoffs');
  }

  /** Decisions by several agents or people. */
  get votes(): Votes<Client> {
    return this.#feature('votes') as Votes<Client>;
  }

  /**
   * The identity of this client in sessions, votes and threads. Inside a handler it is the agent; otherwise
   * MUSTER_ACTOR or user@host.
   */
  get identity(): string {
    return this.#scope.identity;
  }

  /** Sessions, in which agents investigate something together. */
  get sessions(): Sessions {
    return this.#feature('sessions');
  }

  /** @internal For the engine, which keeps its own records: `context.client` without its wrapper. */
  get direct(): Client {
    return this;
  }

  /** @internal The services and stores of this process. */
  get instance(): Instance {
    return this.#scope.instance;
  }

  /** A client that acts on behalf of a task. `during` wraps its waits for other tasks, and `holder` owns its locks. */
  onBehalfOf(
    origin: Origin,
    during: Await = this.#scope.during,
    holder: LockHolder | undefined = this.#scope.holder,
    calls: Calls = this.#scope.calls,
  ): Client {
    return new Client(this.#scope.instance, async () => undefined, origin, during, holder, calls);
  }

  /**
   * Submits a task. Once this resolves, the task is stored and will not be lost. Rejects with INVALID_INPUT,
   * PAYLOAD_TOO_LARGE, IDEMPOTENCY_CONFLICT, THROTTLED, BROKER_UNAVAILABLE or STORE_UNAVAILABLE. Only after
   * STORE_UNAVAILABLE is it unknown whether the task was stored.
   */
  async submit<In, Out, H, R, Chunk = unknown>(
    capability: CapabilityContract<In, Out, H, R, Chunk>,
    input: In,
    options?: SubmitOptions & OutboxOptions & ReplyOptions,
  ): Promise<TaskHandle<Out, Chunk>>;
  async submit(
    capability: string,
    input?: unknown,
    options?: SubmitOptions & OutboxOptions & ReplyOptions,
  ): Promise<TaskHandle>;
  async submit(
    capability: string | { name: string },
    input?: unknown,
    options: SubmitOptions & OutboxOptions & ReplyOptions = {},
  ): Promise<TaskHandle> {
    return submitOne(this.#scope, capability, input, options);
  }

  /** Submits a run atomically. Its tasks take the options of submit(). */
  async run(spec: RunOptions): Promise<RunHandle> {
    return submitRun(this.#scope, spec);
  }

  /**
   * Waits for a task, from any process, and resolves to its handler's return value. Rejects with TASK_DEAD,
   * TASK_CANCELLED, or the errors of outcome().
   */
  async result<Out = unknown>(task: TaskHandle<Out> | string, options?: WaitOptions | AbortSignal): Promise<Out> {
    const outcome = await this.outcome(task, options);
    if (outcome.status === 'completed') return outcome.output as Out;
    throw failureOfOutcome(outcome);
  }

  /**
   * Waits for a task and resolves to its outcome, even if it failed. Rejects with WAIT_TIMEOUT after `timeoutMs`, or
   * with the signal's reason if the signal aborts. Neither stops the task.
   */
  async outcome(task: TaskHandle | string, options?: WaitOptions | AbortSignal): Promise<TaskOutcome> {
    return awaitTask(this.#scope, task, options);
  }

  /**
   * Reads the chunks that a task emits, from the start or after a cursor, until the task has ended. An entry 'reset'
   * names the chunks to drop, such as those of a failed attempt; applyEntries() does that. The iterator rejects with
   * TASK_NOT_FOUND, INVALID_INPUT, OUTPUT_GONE, or the reason of `signal`.
   */
  stream<Chunk = unknown>(
    task: TaskHandle<unknown, Chunk> | string,
    options?: StreamOptions & { readonly tree?: false },
  ): AsyncGenerator<StreamEntry<Chunk>, void>;
  stream(task: TaskHandle | RunHandle | string, options?: StreamOptions): AsyncGenerator<StreamEntry, void>;
  stream(task: TaskHandle | RunHandle | string, options: StreamOptions = {}): AsyncGenerator<StreamEntry, void> {
    this.#scope.checkOpen();
    checkOptions('stream', options, { after: true, tree: true, signal: true });
    const { readStream } =
      require('../../core/data/output/stream.js') as typeof import('../../core/data/output/stream.js');
    return readStream(this.#scope.instance, runIdOf(task), {
      ...options,
      during: this.#scope.during,
      onRead: this.callerContext.readTasks,
    });
  }

  /**
   * Reads the lines that a task has logged, oldest first. With `follow`, it continues until the task has ended. The
   * iterator rejects with TASK_NOT_FOUND, INVALID_INPUT, or the reason of `signal`.
   */
  logs(task: TaskHandle | RunHandle | string, options: LogOptions = {}): AsyncGenerator<LogLine, void> {
    this.#scope.checkOpen();
    checkOptions('logs', options, { after: true, tree: true, follow: true, level: true, signal: true });
    const { readLogs } =
      require('../../core/data/output/logs/read.js') as typeof import('../../core/data/output/logs/read.js');
    return readLogs(this.#scope.instance, runIdOf(task), { ...options, onRead: this.callerContext.readTasks });
  }

  /**
   * Resolves to a token with which a browser can read the stream of this task from the HTTP API, and do nothing else.
   * Rejects with TASK_NOT_FOUND.
   */
  async streamToken(task: TaskHandle | RunHandle | string, options: StreamTokenOptions = {}): Promise<string> {
    this.#scope.checkOpen();
    return (await webStreams().streamToken(this.#scope.instance, runIdOf(task), options)).token;
  }

  /**
   * The stream of a task as server-sent events, for a route of your own web server. It omits the message and stack of
   * the task's error. Rejects with TASK_NOT_FOUND, INVALID_INPUT or OUTPUT_GONE.
   */
  async streamResponse(task: TaskHandle | RunHandle | string, options: StreamResponseOptions = {}): Promise<Response> {
    this.#scope.checkOpen();
    return webStreams().streamResponse(this.#scope.instance, runIdOf(task), options);
  }

  /** Waits for all tasks of a run. Rejects like outcome(). */
  async runOutcome(run: RunHandle | string, options?: WaitOptions | AbortSignal): Promise<RunOutcome> {
    return awaitRun(this.#scope, runIdOf(run), options);
  }

  /**
   * Cancels a task, unless it has finished, and its descendants, except detached tasks and compensation. Aborts the
   * signals of their handlers in whichever process runs them. Dependent tasks follow their failure rules.
   */
  async cancel(task: TaskHandle | string, options: CancelOptions = {}): Promise<Cancelled> {
    return cancelTask(this.#scope, task, options);
  }

  /**
   * Permanently deletes a finished tree, or all trees with some labels. They never run again. Rejects with NOT_ERASABLE
   * if one is unfinished. See docs/operations/erasure.md.
   */
  async erase(target: EraseTarget, options: EraseOptions = {}): Promise<WorkErasure> {
    this.#scope.checkOpen();
    return operations().erase(this, target, options);
  }

  /**
   * Skips an unfinished or dead task. Its dependents run without its result, also if they have failed with it, and its run
   * does not fail. A running handler is aborted. A task that waits for dependencies is skipped once they have completed.
   * Resolves to false if it was skipped before. Rejects with OUTCOME_FIXED if it has ended otherwise.
   */
  async skip(task: TaskHandle | string, options: ResolveOptions): Promise<boolean> {
    return resolveTask(this.#scope, task, options);
  }

  /**
   * Like skip(), but the task completes with `result`. Rejects with INVALID_INPUT if that does not match the output
   * schema that the agents of its capability declare.
   */
  async complete<Out>(task: TaskHandle<Out> | string, result: NoInfer<Out>, options: ResolveOptions): Promise<boolean> {
    return resolveTask(this.#scope, task, options, { result });
  }

  /**
   * Changes the priority of a task that has not started or is between attempts. Its later attempts and new descendants
   * have that priority too. For a run, changes all such tasks, and those that are added later. Resolves to the previous
   * priority. Rejects with PRIORITY_FIXED if the task is running or has ended, or the run has completed or was replaced.
   */
  async setPriority(task: TaskHandle | RunHandle | string, priority: PriorityInput): Promise<Priority> {
    return setPriority(this.#scope, task, priority);
  }

  /**
   * Cancels the unfinished tasks of a run and their descendants, except compensation. Resolves to the number of the
   * run's own tasks that it cancelled.
   */
  async cancelRun(run: RunHandle | string): Promise<number> {
    return cancelRun(this.#scope, run);
  }

  /**
   * Approves a task that was submitted with `requiresApproval`, or whose handler waits for an approval. Resolves to
   * false if the task was not waiting for it.
   */
  async approve(task: TaskHandle | string, options: ApproveOptions = {}): Promise<boolean> {
    return approveTask(this.#scope, task, options);
  }

  /**
   * Refuses the approval that a task is waiting for. A task that requires approval before it runs is cancelled with the
   * reason 'refused'. In a handler that is waiting, `context.approval()` resolves to false. This method resolves to
   * false if the task was not waiting for approval.
   */
  async refuse(task: TaskHandle | string, options: RefuseOptions): Promise<boolean> {
    return refuseTask(this.#scope, task, options);
  }

  /** Lists the tasks that await approval, longest waiting first. Without `limit`, the list is complete. */
  async approvals(
    options: { readonly tenant?: string; readonly limit?: number } = {},
  ): Promise<readonly WaitingApproval[]> {
    return findApprovals(this.#scope, options);
  }

  /**
   * Sums the automatic charges of model calls, and the usage that handlers reported with `context.spend()` or a
   * reservation. Rejects with INVALID_INPUT, or with TASK_NOT_FOUND for an unknown `root`.
   */
  async costs(query: CostQuery = {}): Promise<CostReport> {
    const { queryCosts } =
      require('../../core/policies/costs/client.js') as typeof import('../../core/policies/costs/client.js');
    checkFilter('costs', query);
    await this.#scope.awaitRelay([query.root]);
    return queryCosts(this.#scope.instance, query);
  }

  /** The stored record of a task with its own cost, or undefined if it does not exist or has expired. */
  async task(id: TaskHandle | string): Promise<(Task & { readonly cost?: Amounts }) | undefined> {
    return readTask(this.#scope, id);
  }

  /** Lists tasks by run, tree, parent, label, tenant, time, state or capability. Without `limit`, the list is complete. */
  async tasks(filter: TaskListOptions = {}): Promise<readonly Task[]> {
    return readTasks(this.#scope, filter);
  }

  /**
   * Lists all tasks, or up to `limit`, whose dependencies are done and that no agent has started, ordered by
   * priority and then by time spent ready. `dispatched` means that the task is in a queue.
   */
  async getReadyTasks(options: { limit?: number; labels?: LabelFilter } = {}): Promise<readonly ReadyForWork[]> {
    checkOptions('getReadyTasks', options, { limit: true, labels: true });
    checkFilter('getReadyTasks', options);
    return readyForWork(this.#scope.instance, options.limit, options.labels);
  }

  /**
   * The whole tree that a task or run belongs to, with the state, duration and cost of each task. Resolves to undefined
   * if it does not exist or has expired.
   */
  async tree(member: TaskHandle | RunHandle | string): Promise<TaskTree | undefined> {
    return readTree(this.#scope, member);
  }

  /**
   * What has happened to a task, run or workflow and its descendants, or to all work with some labels, and what is still
   * open. Resolves to undefined if the id is unknown or has expired.
   */
  async history(of: TaskHandle | RunHandle | string | HistoryFilter): Promise<History | undefined> {
    return findHistory(this.#scope, of);
  }

  /** The progress of a run, or undefined if it does not exist or has expired. */
  runState(id: RunHandle | string): Promise<Run | undefined> {
    const { ports, pendingTasks } = this.#scope.instance;
    return pendingTasks.orRelayed(runIdOf(id), () => ports.tasks.findRun(runIdOf(id)));
  }

  /**
   * Searches agents by capability, tag and keyword. Returns the best match first, each with a score and its reasons.
   */
  async agents(query: AgentQuery = {}): Promise<readonly AgentMatch[]> {
    const checked = validate(agentQuery, query, 'The query');
    return (await this.#scope.instance.agents()).find(checked);
  }

  /**
   * Sends a request to an agent and resolves to its reply. `target`: an agent id, a capability (the least loaded free
   * agent, or by `strategy`), or 'any' (any agent that offers the action). Rejects with REQUEST_TIMEOUT, REQUEST_FAILED
   * (the agent's own error), NO_AGENT_AVAILABLE or CIRCUIT_OPEN.
   */
  async request<Out = unknown>(
    target: string,
    action: string,
    parameters: unknown = {},
    options: RequestOptions = {},
  ): Promise<Out> {
    const { status, result, error, source_agent: agent } = await this.ask(target, action, parameters, options);
    if (status === 'success') return result as Out;
    const { code = 'ERROR', message = 'no message' } = error ?? {};
    throw RequestFailed(target, action, message, { cause: error, details: { code, agent } });
  }

  /** Like request(), but resolves to the whole response, even if the agent replied with an error. */
  async ask(
    target: string,
    action: string,
    parameters: unknown = {},
    options: RequestOptions = {},
  ): Promise<ResponseEvent> {
    return ask(this.#scope, target, { action, parameters, options });
  }

  /**
   * Sends a request to several agents concurrently. Resolves to their replies, and to the agents that missed the
   * deadline.
   */
  async gather(
    targets: readonly string[] | 'all',
    action: string,
    parameters: unknown = {},
    options: RequestOptions = {},
  ) {
    return gather(this.#scope, targets, { action, parameters, options });
  }

  /**
   * Sends a message to every agent, and resolves once RabbitMQ has it, without waiting for them. Agents that do not
   * offer the action ignore it.
   */
  async broadcast(
    action: string,
    parameters: unknown = {},
    options: { exclude?: readonly string[] } & RequestOptions = {},
  ): Promise<void> {
    return broadcast(this.#scope, { action, parameters, options });
  }

  /**
   * Publishes an event to a topic, such as 'build.finished', or to one declared with topic(). Resolves once RabbitMQ has
   * confirmed it, even if there are no subscribers. After CONFIRM_TIMEOUT it is unknown whether it was published.
   */
  publish<In>(topic: Topic<In, unknown>, data: NoInfer<In>, options?: PublishOptions): Promise<void>;
  publish(topic: string, data: unknown, options?: PublishOptions): Promise<void>;
  async publish(topic: string | Topic, data: unknown, options?: PublishOptions): Promise<void> {
    return publishEvent(this.#scope, topic, data, options);
  }

  /**
   * Runs `work` in a transaction of the application's PostgreSQL database, and stores its result there under `key`. Once
   * that has committed, calls with the same key resolve to the result without running `work`. If `work` throws, nothing
   * is written. After STORE_UNAVAILABLE, repeat the call. See docs/guides/database.md.
   */
  transaction<Db extends Database, T>(
    database: Db,
    key: string,
    work: (transaction: TransactionOf<Db>) => T | PromiseLike<T>,
  ): Promise<Stored<T>>;
  transaction<Tx, T>(
    begin: BeginTransaction<Tx>,
    key: string,
    work: (transaction: Tx) => T | PromiseLike<T>,
  ): Promise<Stored<T>>;
  async transaction(database: object, key: string, work: (transaction: never) => unknown): Promise<unknown> {
    const { runOnce } =
      require('../../modules/database/transactions/run.js') as typeof import('../../modules/database/transactions/run.js');
    const task = this.#scope.origin?.parent ?? currentWork()?.tasks[0];
    return runOnce(this.#scope.instance.config, database, { key, tenant: this.callerContext.tenant, task }, work);
  }

  /**
   * Subscribes to declared topics, or to every event whose topic matches a pattern: '*' matches one word, and '#' any
   * number. With `root`, any task or run of a tree, only the events of that tree are delivered. See
   * docs/guides/events.md.
   */
  subscribe<Out>(
    topics: Topic<unknown, Out> | readonly Topic<unknown, Out>[],
    handler: (event: TypedEvent<Out>, context: ListenerContext) => void | Promise<void>,
    options?: SubscribeOptions & { root?: TaskHandle | RunHandle | string },
  ): Promise<Subscribed>;
  subscribe(
    pattern: string | readonly string[],
    handler: TopicHandler,
    options?: SubscribeOptions & { root?: TaskHandle | RunHandle | string },
  ): Promise<Subscribed>;
  async subscribe(
    pattern: string | Topic | readonly (string | Topic)[],
    handler: (event: never, context: ListenerContext) => void | Promise<void>,
    options: SubscribeOptions & { root?: TaskHandle | RunHandle | string } = {},
  ): Promise<Subscribed> {
    return subscribeTo(this.#scope, [pattern].flat(), handler as Listener, options);
  }

  /** Calls an external service under a circuit breaker that all agents share; see Context.breaker. */
  async breaker<T>(name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T> {
    this.#scope.checkOpen();
    return underBreaker(this.#scope.instance, name, call, options);
  }

  /**
   * Stops the listeners and agents that use this client, waiting up to MUSTER_DRAIN_MS for each kind. Then flushes
   * buffered messages and closes the connections. `await using` calls it at the end of the block.
   */
  close(): Promise<void> {
    const { listeners, agentId } = this.#scope.instance;
    // An agent stops its listeners after its tasks, and the client of a handler closes nothing.
    if (listeners.isEmpty || agentId !== undefined || this.#scope.origin !== undefined) return this.#close();
    return excusingCaller(listeners.stop().then(this.#close));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #feature<Name extends keyof typeof FEATURES>(name: Name): ReturnType<(typeof FEATURES)[Name]> {
    this.#features ??= {};
    this.#features[name] ??= withCheckedArguments(name, FEATURES[name](this.#scope, this));
    return this.#features[name] as ReturnType<(typeof FEATURES)[Name]>;
  }
}

checkClientArguments(Client.prototype, ARITIES);
