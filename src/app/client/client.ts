// The SDK client, created by connect(). It submits tasks, waits for results, sends requests, and publishes and
// subscribes to events. Handlers get one as `context.client`, which propagates the trace and root of their task.

import { excusingCaller } from '../../base/async/running-handlers.js';
import { exchangeName } from '../../base/bus/topology.js';
import { type Calls, directCalls } from '../../base/calls.js';
import { Closed, InvalidInput } from '../../base/errors/errors.js';
import { checkJson } from '../../base/json/encode.js';
import { limitKey, splitTaskId } from '../../base/names.js';
import { listTenant } from '../../base/paging.js';
import type { Participant } from '../../base/participant.js';
import type {
  BeginTransaction,
  Database,
  OutboxOptions,
  ReplyOptions,
  TransactionOf,
} from '../../base/postgres/application.js';
import { type Priority, type PriorityInput, priorityInput, toPriority } from '../../base/priority.js';
import { readList } from '../../base/read-list.js';
import { currentExtras, currentTraceparent, isTracing } from '../../base/telemetry/tracing.js';
import { checkFilter, checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { Await, WaitOptions } from '../../base/waiting.js';
import { CallerContext } from '../../core/context/caller-context.js';
import { currentWork, duringCurrentWork } from '../../core/context/running-work.js';
import { type BreakerOptions, underBreaker } from '../../core/queue/breakers/dependency-call.js';
import type { Amounts } from '../../core/queue/budgets/contract.js';
import type { CostQuery } from '../../core/queue/costs/client.js';
import type { CostReport } from '../../core/queue/costs/contract.js';
import { refusalBehind, refusedOutcome } from '../../core/queue/dead-letters/refusals.js';
import { type TopicHandler, tenantPassedOn } from '../../core/queue/events/topics.js';
import { changeRecorder, type RecordChange } from '../../core/queue/journal/changes.js';
import { Limits } from '../../core/queue/limits/client.js';
import type { Locks } from '../../core/queue/locks/client.js';
import type { LockHolder } from '../../core/queue/locks/keeper.js';
import type { StreamEntry, StreamOptions } from '../../core/queue/output/contract.js';
import type { LogLine, LogOptions } from '../../core/queue/output/logs/contract.js';
import { requiringAccess } from '../../core/queue/permissions/permissions.js';
import { type AgentMatch, type AgentQuery, agentQuery } from '../../core/queue/registry/contract.js';
import { candidatesFor, gatheredFor, withMembers } from '../../core/queue/requests/candidates.js';
import type { ResponseEvent } from '../../core/queue/requests/contract.js';
import { candidateOf } from '../../core/queue/requests/delivery.js';
import { RequestFailed } from '../../core/queue/requests/errors.js';
import { isPersistent } from '../../core/queue/requests/persistence.js';
import type { Candidate } from '../../core/queue/requests/reply.js';
import { REQUEST_OPTIONS, type RequestOptions, type SentOptions } from '../../core/queue/requests/requests.js';
import type { Schedules } from '../../core/queue/schedules/client.js';
import type { Subscribed, SubscribeOptions } from '../../core/queue/subscriptions/subscribe.js';
import { checkData, type Topic, type TypedEvent } from '../../core/queue/subscriptions/topic.js';
import { requireDecider } from '../../core/queue/tasks/approvals/deciders.js';
import type { Budgets } from '../../core/queue/tasks/budget/client.js';
import { type CancelOptions, checkCancelOptions } from '../../core/queue/tasks/cancellation/options.js';
import type { Cancelled } from '../../core/queue/tasks/cancellation/sweep.js';
import type { CapabilityContract } from '../../core/queue/tasks/capability-contract.js';
import {
  type ApproveOptions,
  type RefuseOptions,
  type RunHandle,
  type SubmitOptions,
  submitTask,
  TaskHandle,
  toSpec,
} from '../../core/queue/tasks/client.js';
import type { Run, RunSpec, Task, TaskOutcome } from '../../core/queue/tasks/contract.js';
import { UntrustedRefused } from '../../core/queue/tasks/errors.js';
import { findOrSurvivor, orSurvivor } from '../../core/queue/tasks/merged.js';
import { carriedBy, type Origin } from '../../core/queue/tasks/origin.js';
import { originOfParent } from '../../core/queue/tasks/parent.js';
import { validateRunSpec } from '../../core/queue/tasks/prepare.js';
import { failureOfOutcome, outcomeOf, withOutputTypes } from '../../core/queue/tasks/results/read.js';
import { sourceIdOfKey } from '../../core/queue/tasks/source-id.js';
import type { RunOutcome } from '../../core/queue/tasks/store-types.js';
import { checkInput } from '../../core/queue/tasks/typed.js';
import { markOfResult, strictest, type Untrusted } from '../../core/queue/tasks/untrusted/contract.js';
import { findGuard } from '../../core/queue/tasks/untrusted/guard.js';
import { forOperators, requireOwnWork, requireTrusted } from '../../core/queue/tasks/untrusted/operator-actions.js';
import { chainText } from '../../core/queue/tasks/untrusted/rules.js';
import { type LabelFilter, listTasks, type TaskListOptions } from '../../core/queue/tasks/views/list.js';
import { withMaxAttempts } from '../../core/queue/tasks/views/max-attempts.js';
import { type ReadyForWork, readyForWork } from '../../core/queue/tasks/views/ready.js';
import type { Stored } from '../../core/runtime/agent/durable/values.js';
import type { Artifacts } from '../../core/runtime/artifacts/client.js';
import type { Workflows } from '../../core/runtime/workflows/client.js';
import { approveSpan, requestSpan, submitSpan, submittedRun } from '../../core/spans.js';
import type { StreamResponseOptions, StreamTokenOptions } from '../../integrations/ai/web/contract.js';
import type { Conversations } from '../../integrations/chat/conversations/client.js';
import type { Backlog, DeadLetterQueue, Queues } from '../../interfaces/operations/sdk.js';
import type { Autonomy } from '../../modules/automation/autonomy/client.js';
import type { Notifications } from '../../modules/automation/notifications/client.js';
import type { Releases } from '../../modules/automation/releases/client.js';
import type { Triggers } from '../../modules/automation/triggers/client.js';
import type { Coordination } from '../../modules/collaboration/coordination/client.js';
import type { Handoffs } from '../../modules/collaboration/handoffs/client.js';
import type { Sessions } from '../../modules/collaboration/sessions/client.js';
import type { Threads } from '../../modules/collaboration/threads/client.js';
import type { Votes } from '../../modules/collaboration/votes/client.js';
import type { Tenants } from '../../modules/tenancy/tenants/client.js';
import type { WaitingApproval } from '../../modules/views/tasks/contract.js';
import type { TaskTree } from '../../modules/views/tree/contract.js';
import type { Instance } from '../instance.js';
import { ARITIES, checkClientArguments, withCheckedArguments } from './arguments.js';
import { waitWith } from './wait-options.js';

export { type ApproveOptions, type RefuseOptions, type RunHandle, type SubmitOptions, TaskHandle, type WaitOptions };

const runIdOf = (run: Pick<RunHandle, 'id'> | string): string =>
  String((run as Partial<RunHandle> | undefined)?.id ?? run);

/** Loaded lazily, since most processes serve no browsers. */
const webStreams = () =>
  require('../../integrations/ai/web/serve.js') as typeof import('../../integrations/ai/web/serve.js');

const withoutTransaction = ({
  transaction: _,
  replyTo: __,
  correlationId: ___,
  ...options
}: SubmitOptions & OutboxOptions & ReplyOptions): SubmitOptions => options;

const outbox = () =>
  require('../../modules/database/outbox/write.js') as typeof import('../../modules/database/outbox/write.js');

const operations = () =>
  require('../../interfaces/operations/sdk.js') as typeof import('../../interfaces/operations/sdk.js');

/** The options of Client.publish(). */
export interface PublishOptions extends OutboxOptions {
  /** The tenant of the event, and so of the work that it causes. Default: that of the running work, which cannot name another. */
  readonly tenant?: string | undefined;
}

/** Submits and manages work. Get one from connect(), or use `context.client` in a handler. See docs/guides/tasks.md. */
export class Client {
  readonly #instance: Instance;
  readonly #origin: Origin | undefined;
  readonly #close: () => Promise<void>;
  readonly #await: Await;
  readonly #calls: Calls;
  #isJournaled = true;
  #callerContext: CallerContext | undefined;
  #schedules: Schedules | undefined;
  #limits: Limits | undefined;
  #backlog: Backlog | undefined;
  #deadLetters: DeadLetterQueue | undefined;
  #queues: Queues | undefined;
  #budgets: Budgets | undefined;
  #tenants: Tenants | undefined;
  #handoffs: Handoffs | undefined;
  #autonomy: Autonomy | undefined;
  #releases: Releases | undefined;
  #triggers: Triggers | undefined;
  #notifications: Notifications | undefined;
  #artifacts: Artifacts | undefined;
  #locks: Locks | undefined;
  #sessions: Sessions | undefined;
  readonly #holder: LockHolder | undefined;
  #votes: Votes | undefined;
  #threads: Threads | undefined;
  #conversations: Conversations | undefined;
  #workflows: Workflows | undefined;
  #coordination: Coordination | undefined;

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
    this.#calls = calls;
    this.#holder = holder;
    this.#await = during;
    this.#instance = instance;
    this.#close = close;
    this.#origin = origin;
  }

  /** @internal The tenant, payer and untrusted mark of this client's caller. */
  get callerContext(): CallerContext {
    this.#callerContext ??= new CallerContext(this.#instance.ports.tasks, this.#origin);
    return this.#callerContext;
  }

  /** Recurring tasks. */
  get schedules(): Schedules {
    if (this.#schedules === undefined) {
      // Loaded lazily, along with the cron library, since most processes use no schedules.
      const { Schedules } =
        require('../../core/queue/schedules/client.js') as typeof import('../../core/queue/schedules/client.js');
      const schedules = new Schedules(this.#instance, this.#origin, this.callerContext, this.#journal);
      this.#schedules = forOperators('schedules', schedules, this.callerContext, ['get', 'list', 'moments']);
    }
    return withCheckedArguments('schedules', this.#schedules);
  }

  /** Concurrency and rate limits, by key. */
  get limits(): Limits {
    this.#limits ??= forOperators('limits', new Limits(this.#instance), this.callerContext, ['get', 'list']);
    return withCheckedArguments('limits', this.#limits);
  }

  /** Cancels, moves or starts all tasks that match a filter. */
  get backlog(): Backlog {
    this.#backlog ??= forOperators('backlog', new (operations().Backlog)(this), this.callerContext, []);
    return withCheckedArguments('backlog', this.#backlog);
  }

  /** Lists, replays and discards dead letters. */
  get deadLetters(): DeadLetterQueue {
    if (this.#deadLetters === undefined) {
      const deadLetters = new (operations().DeadLetterQueue)(this);
      this.#deadLetters = forOperators('deadLetters', deadLetters, this.callerContext, ['list']);
      requiringAccess(this.#instance.ports, 'deadLetters', deadLetters);
    }
    return withCheckedArguments('deadLetters', this.#deadLetters);
  }

  /** Pauses and resumes capabilities. */
  get queues(): Queues {
    this.#queues ??= forOperators('queues', new (operations().Queues)(this), this.callerContext, []);
    return withCheckedArguments('queues', this.#queues);
  }

  /** Named locks, shared by the whole fleet. */
  get locks(): Locks {
    if (this.#locks === undefined) {
      // Loaded lazily, since most processes use no locks.
      const { Locks } =
        require('../../core/queue/locks/client.js') as typeof import('../../core/queue/locks/client.js');
      const locks = new Locks(this.#instance, this.#holder);
      this.#locks = forOperators('locks', locks, this.callerContext, ['acquire', 'get', 'list']);
    }
    return withCheckedArguments('locks', this.#locks);
  }

  /** Conversations between agents and people. */
  get threads(): Threads {
    if (this.#threads === undefined) {
      const { Threads } =
        require('../../modules/collaboration/threads/client.js') as typeof import('../../modules/collaboration/threads/client.js');
      this.#threads = new Threads(this.#instance, {
        identity: this.identity,
        caller: this.#origin?.caller,
        calls: this.#calls,
        callerContext: this.callerContext,
      });
    }
    return withCheckedArguments('threads', this.#threads);
  }

  /** The conversations of chats with their end users. */
  get conversations(): Conversations {
    if (this.#conversations === undefined) {
      const { Conversations } =
        require('../../integrations/chat/conversations/client.js') as typeof import('../../integrations/chat/conversations/client.js');
      const { chatDepsOf } = require('../integrations.js') as typeof import('../integrations.js');
      const conversations = new Conversations(chatDepsOf(this), this.identity, this.callerContext);
      this.#conversations = forOperators('conversations', conversations, this.callerContext, ['get', 'list']);
    }
    return withCheckedArguments('conversations', this.#conversations);
  }

  /** The files that tasks have stored with `context.artifact()`. */
  get artifacts(): Artifacts {
    if (this.#artifacts === undefined) {
      const { Artifacts } =
        require('../../core/runtime/artifacts/client.js') as typeof import('../../core/runtime/artifacts/client.js');
      this.#artifacts = new Artifacts(
        this.#instance.ports.tasks,
        this.#instance.blobs,
        this.callerContext.readTasks,
        this.#instance.pendingTasks,
      );
    }
    return withCheckedArguments('artifacts', this.#artifacts);
  }

  /** Triggers, which start work when something fails, a webhook arrives or an event is published. */
  get triggers(): Triggers {
    if (this.#triggers === undefined) {
      const { Triggers } =
        require('../../modules/automation/triggers/client.js') as typeof import('../../modules/automation/triggers/client.js');
      const triggers = new Triggers(this.#instance, this.identity, this.callerContext);
      this.#triggers = forOperators('triggers', triggers, this.callerContext, ['get', 'list']);
      requiringAccess(this.#instance.ports, 'triggers', triggers);
    }
    return withCheckedArguments('triggers', this.#triggers);
  }

  /** Rules that report approvals and failures to Slack or a webhook. */
  get notifications(): Notifications {
    if (this.#notifications === undefined) {
      const { Notifications } =
        require('../../modules/automation/notifications/client.js') as typeof import('../../modules/automation/notifications/client.js');
      const notifications = new Notifications(this.#instance, this.identity);
      this.#notifications = forOperators('notifications', notifications, this.callerContext, ['list']);
      requiringAccess(this.#instance.ports, 'notifications', notifications);
    }
    return withCheckedArguments('notifications', this.#notifications);
  }

  /** The releases of the fleet's code: canaries, rollbacks, and moving work between them. */
  get releases(): Releases {
    if (this.#releases === undefined) {
      const { Releases } =
        require('../../modules/automation/releases/client.js') as typeof import('../../modules/automation/releases/client.js');
      this.#releases = forOperators('releases', new Releases(this.#instance, this), this.callerContext, [
        'list',
        'get',
      ]);
    }
    return withCheckedArguments('releases', this.#releases);
  }

  /** Autonomy settings: what the fleet may do without human approval. */
  get autonomy(): Autonomy {
    if (this.#autonomy === undefined) {
      const { Autonomy } =
        require('../../modules/automation/autonomy/client.js') as typeof import('../../modules/automation/autonomy/client.js');
      const autonomy = new Autonomy(this.#instance, this.identity);
      this.#autonomy = forOperators('autonomy', autonomy, this.callerContext, ['shares', 'rules', 'routing']);
      requiringAccess(this.#instance.ports, 'autonomy', autonomy);
    }
    return withCheckedArguments('autonomy', this.#autonomy);
  }

  /** Workflow state and timelines. */
  get workflows(): Workflows {
    if (this.#workflows === undefined) {
      const { Workflows } =
        require('../../core/runtime/workflows/client.js') as typeof import('../../core/runtime/workflows/client.js');
      this.#workflows = new Workflows(this.#instance, {
        ...this.#participant,
        submit: (capability, input, options) => this.submit(capability, input, options),
        callerContext: this.callerContext,
        origin: this.#origin,
        sent: (change) => this.#sent(change),
        sendInTransaction: (...args) => outbox().sendInTransaction(this.#instance, ...args, this.callerContext.tenant),
      });
    }
    return withCheckedArguments('workflows', this.#workflows);
  }

  /** Barriers between agents, and splitting, joining and merging work. */
  get coordination(): Coordination {
    if (this.#coordination === undefined) {
      const { Coordination } =
        require('../../modules/collaboration/coordination/client.js') as typeof import('../../modules/collaboration/coordination/client.js');
      this.#coordination = new Coordination(this.#instance, {
        ...this.#participant,
        votes: this.votes,
        callerContext: this.callerContext,
        wait: this.#await,
        calls: this.#calls,
        run: (spec) => this.run(spec),
      });
    }
    return withCheckedArguments('coordination', this.#coordination);
  }

  /** Customers or teams, with their budgets, limits and keys. */
  get tenants(): Tenants {
    if (this.#tenants === undefined) {
      const { Tenants } =
        require('../../modules/tenancy/tenants/client.js') as typeof import('../../modules/tenancy/tenants/client.js');
      const tenants = new Tenants(this.#instance, this.identity, this.#journal);
      this.#tenants = forOperators('tenants', tenants, this.callerContext, ['get', 'list']);
    }
    return withCheckedArguments('tenants', this.#tenants);
  }

  /** The budgets of task trees. */
  get budgets(): Budgets {
    if (this.#budgets === undefined) {
      const { Budgets } =
        require('../../core/queue/tasks/budget/client.js') as typeof import('../../core/queue/tasks/budget/client.js');
      this.#budgets = new Budgets(this.#instance, this.identity, this.callerContext);
    }
    return withCheckedArguments('budgets', this.#budgets);
  }

  /** Handoffs of tasks from one agent to another. */
  get handoffs(): Handoffs {
    if (this.#handoffs === undefined) {
      const { Handoffs } =
        require('../../modules/collaboration/handoffs/client.js') as typeof import('../../modules/collaboration/handoffs/client.js');
      this.#handoffs = new Handoffs(this.#instance, this.identity, this.#calls, this.callerContext);
    }
    return withCheckedArguments('handoffs', this.#handoffs);
  }

  /** Decisions by several agents or people. */
  get votes(): Votes {
    if (this.#votes === undefined) {
      const { Votes } =
        require('../../modules/collaboration/votes/client.js') as typeof import('../../modules/collaboration/votes/client.js');
      this.#votes = new Votes(this.#instance, {
        ...this.#participant,
        caller: this.#origin?.caller,
        calls: this.#calls,
        callerContext: this.callerContext,
        participantsOf: async (id) => (await this.sessions.at(id).read()).participants,
        wait: (id, options, wait, stateOf) =>
          waitWith(this.#instance, this.#calls, id, options, (signal) => this.#await(id, wait, signal), stateOf),
      });
    }
    return withCheckedArguments('votes', this.#votes);
  }

  /**
   * The identity of this client in sessions, votes and threads. Inside a handler it is the agent; otherwise
   * MUSTER_ACTOR or user@host.
   */
  get identity(): string {
    return this.#origin?.author ?? this.#instance.identity;
  }

  /** @internal For an operation, which writes its own entry to the journal. */
  unjournaled(): Pick<Client, 'schedules' | 'tenants'> {
    const client = new Client(this.#instance, this.#close, this.#origin);
    client.#isJournaled = false;
    return client;
  }

  get #journal(): RecordChange | undefined {
    return this.#isJournaled ? changeRecorder(this.#instance.ports, this.identity) : undefined;
  }

  get #participant(): Participant {
    const isAgent = this.#origin?.isAgent ?? this.#instance.agentId !== undefined;
    return { identity: this.identity, isAgent, task: this.#origin?.parent };
  }

  /** Sessions, in which agents investigate something together. */
  get sessions(): Sessions {
    if (this.#sessions === undefined) {
      // Loaded lazily, since most processes use no sessions.
      const { Sessions } =
        require('../../modules/collaboration/sessions/client.js') as typeof import('../../modules/collaboration/sessions/client.js');
      const { task, began } = this.#holder ?? {};
      this.#sessions = new Sessions(
        this.#instance,
        this.#participant,
        this.callerContext,
        task && `${task}/${began}/`,
        this.#calls,
      );
    }
    return withCheckedArguments('sessions', this.#sessions);
  }

  /** @internal For the engine, which keeps its own records: `context.client` without its wrapper. */
  get direct(): Client {
    return this;
  }

  /** @internal The services and stores of this process. */
  get instance(): Instance {
    return this.#instance;
  }

  /** A client that acts on behalf of a task. `during` wraps its waits for other tasks, and `holder` owns its locks. */
  onBehalfOf(
    origin: Origin,
    during: Await = this.#await,
    holder: LockHolder | undefined = this.#holder,
    calls: Calls = this.#calls,
  ): Client {
    return new Client(this.#instance, async () => undefined, origin, during, holder, calls);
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
    this.#checkOpen();
    const named = typeof capability === 'string' ? { name: capability } : capability;
    checkInput(named, input);
    this.#instance.backup?.types.markDefinition(named);
    const { idempotencyKey, after, parent, transaction } = options;
    const spec = toSpec(named.name, input, transaction === undefined ? options : withoutTransaction(options));
    const { step } = this.#calls;
    spec.step ??= step;
    const onStored = currentWork()?.submitting?.();
    const storing = this.#calls.storeOutput?.();
    if (storing !== undefined) await storing;
    if (transaction === undefined && (parent ?? after ?? options.dependencies) !== undefined)
      await this.#awaitRelay([parent, ...(after ?? []), ...Object.values(options.dependencies ?? {})]);
    const submit = async (): Promise<TaskHandle> => {
      const carried = this.callerContext.carriedTo({
        parent,
        tenant: spec.tenant,
        hasBudget: (spec.budget ?? after?.[0]) !== undefined,
      });
      const isOfHandler = step !== undefined || currentWork() !== undefined;
      const sourceId = isOfHandler
        ? undefined
        : sourceIdOfKey(idempotencyKey, { parent: parent ?? this.#origin?.parent });
      const how = { idempotencyKey, sourceId, after: after?.map(String), parent, ...carried };
      const task = await (transaction === undefined
        ? this.#sent(submitTask(this.#instance, spec, this.#origin, how))
        : outbox().submitInTransaction(this.#instance, transaction, spec, options, this.#origin, carried));
      onStored?.([task.id]);
      if (!task.deduplicated) this.callerContext.recordStarted([task.id]);
      return task;
    };
    // A transaction may roll back, so its call must not be recorded.
    if (transaction !== undefined) return withOutputTypes(await submit(), named);
    if (idempotencyKey === undefined || spec.unique?.debounce_ms === undefined || step !== undefined)
      return withOutputTypes(await submit(), named);
    // A handler may run again after the surviving task and its aliases were deleted, and would then submit its old
    // input after newer ones. A step records its own result.
    const call = { name: 'submit', content: [idempotencyKey, spec], by: this.identity, mayVary: true };
    const { id, deduplicated } = await this.#calls.once(call, async () => {
      const task = await submit();
      return { id: task.id, deduplicated: task.deduplicated };
    });
    return withOutputTypes(new TaskHandle(id, deduplicated), named);
  }

  /** Submits a run atomically. `spec` is described by schemas/run.json. */
  async run(spec: RunSpec): Promise<RunHandle> {
    this.#checkOpen();
    checkJson(spec, 'The run');
    const checked = validateRunSpec(spec);
    const onStored = currentWork()?.submitting?.();
    const storing = this.#calls.storeOutput?.();
    if (storing !== undefined) await storing;
    if (checked.parent !== undefined) await this.#awaitRelay([checked.parent]);
    const { taskCommands, ports, config } = this.#instance;
    const origin =
      checked.parent === undefined ? this.#origin : await originOfParent(ports.tasks, checked.parent, this.#origin);
    const carried = this.callerContext.carriedTo({
      parent: checked.parent,
      tenant: checked.tasks.every(({ tenant }) => tenant !== undefined) ? checked.tasks[0]?.tenant : undefined,
      hasBudget: checked.budget !== undefined,
    });
    const parent = checked.traceparent ?? origin?.traceparent;
    const about = {
      run: checked.id,
      tasks: checked.tasks.length,
      exchange: exchangeName(config.MUSTER_PREFIX, 'task'),
      parent,
      extras: origin?.traceExtras,
      joinsParent: checked.parent !== undefined,
      workflowType: checked.labels?.workflow_type,
    };
    return submitSpan(about, ports.random, async (traceparent, traceExtras) => {
      const from = { ...origin, traceparent, traceExtras, ...carriedBy(origin, carried) };
      const { run, tasks } = await this.#sent(taskCommands.submissions.submitRun(checked, from));
      onStored?.([run, ...tasks]);
      this.callerContext.recordStarted(tasks);
      submittedRun(run);
      for (const [i, task] of tasks.entries()) this.#instance.offerWatch?.submitted(checked.tasks[i]!.capability, task);
      return { id: run, tasks };
    });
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
    this.#checkOpen();
    const id = String(task);
    const { outcomes, pendingTasks, ports } = this.#instance;
    const outcome = await waitWith(this.#instance, this.#calls, id, options, (signal) =>
      this.#await(id, (until) => pendingTasks.onceRelayed(id, () => outcomes.wait(id, until), until), signal),
    ).catch(async (error) => refusedOutcome(id, await refusalBehind(ports.letters, id, error)));
    if (outcome.untrusted !== undefined) await this.callerContext.read(markOfResult(outcome));
    return outcomeOf(task, outcome);
  }

  /** Throws UNTRUSTED_REFUSED if any agent guards the action, whichever agent would get the request. */
  async #checkGuard(action: string, mark: Untrusted): Promise<void> {
    if ((await findGuard(this.#instance, action)) !== undefined) throw UntrustedRefused(action, chainText(mark), true);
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
    this.#checkOpen();
    checkOptions('stream', options, { after: true, tree: true, signal: true });
    const { readStream } =
      require('../../core/queue/output/stream.js') as typeof import('../../core/queue/output/stream.js');
    return readStream(this.#instance, runIdOf(task), {
      ...options,
      during: this.#await,
      onRead: this.callerContext.readTasks,
    });
  }

  /**
   * Reads the lines that a task has logged, oldest first. With `follow`, it continues until the task has ended. The
   * iterator rejects with TASK_NOT_FOUND, INVALID_INPUT, or the reason of `signal`.
   */
  logs(task: TaskHandle | RunHandle | string, options: LogOptions = {}): AsyncGenerator<LogLine, void> {
    this.#checkOpen();
    checkOptions('logs', options, { after: true, tree: true, follow: true, level: true, signal: true });
    const { readLogs } =
      require('../../core/queue/output/logs/read.js') as typeof import('../../core/queue/output/logs/read.js');
    return readLogs(this.#instance, runIdOf(task), { ...options, onRead: this.callerContext.readTasks });
  }

  /**
   * Resolves to a token with which a browser can read the stream of this task from the HTTP API, and do nothing else.
   * Rejects with TASK_NOT_FOUND.
   */
  async streamToken(task: TaskHandle | RunHandle | string, options: StreamTokenOptions = {}): Promise<string> {
    this.#checkOpen();
    return (await webStreams().streamToken(this.#instance, runIdOf(task), options)).token;
  }

  /**
   * The stream of a task as server-sent events, for a route of your own web server. It omits the message and stack of
   * the task's error. Rejects with TASK_NOT_FOUND, INVALID_INPUT or OUTPUT_GONE.
   */
  async streamResponse(task: TaskHandle | RunHandle | string, options: StreamResponseOptions = {}): Promise<Response> {
    this.#checkOpen();
    return webStreams().streamResponse(this.#instance, runIdOf(task), options);
  }

  /** Waits for all tasks of a run. Rejects like outcome(). */
  async runOutcome(run: RunHandle | string, options?: WaitOptions | AbortSignal): Promise<RunOutcome> {
    this.#checkOpen();
    const id = runIdOf(run);
    const { outcomes, pendingTasks, ports } = this.#instance;
    return waitWith(this.#instance, this.#calls, id, options, (signal) =>
      this.#await(id, (until) => pendingTasks.onceRelayed(id, () => outcomes.waitForRun(id, until), until), signal),
    ).catch(async (error): Promise<RunOutcome> => {
      await refusalBehind(ports.letters, id, error);
      return { run: id, status: 'failed' };
    });
  }

  /**
   * Cancels a task, unless it has finished, and its descendants, except detached tasks and compensation. Aborts the
   * signals of their handlers in whichever process runs them. Dependent tasks follow their failure rules.
   */
  async cancel(task: TaskHandle | string, options: CancelOptions = {}): Promise<Cancelled> {
    const { taskCommands, ports } = this.#instance;
    checkCancelOptions(options);
    if (this.callerContext.mark !== undefined) {
      await this.#awaitRelay([task]);
      await requireOwnWork(ports.tasks, this.callerContext, {
        task: (await ports.tasks.survivorOf(String(task))) ?? String(task),
      });
    }
    return this.#withTask(String(task), (id) => this.#sent(taskCommands.cancel(id, { by: this.identity })));
  }

  /**
   * Changes the priority of a task that has not started or is between attempts. Its later attempts and new descendants
   * have that priority too. Resolves to the previous one. Rejects with PRIORITY_FIXED if it is running or has ended.
   */
  async setPriority(task: TaskHandle | string, priority: PriorityInput): Promise<Priority> {
    requireTrusted(this.callerContext.mark, 'setPriority');
    const { taskCommands } = this.#instance;
    const wanted = toPriority(validate(priorityInput, priority, 'The priority'));
    return this.#withTask(String(task), (id) => this.#sent(taskCommands.setPriority(id, wanted, this.identity)));
  }

  /**
   * Cancels the unfinished tasks of a run and their descendants, except compensation. Resolves to the number of the
   * run's own tasks that it cancelled.
   */
  async cancelRun(run: RunHandle | string): Promise<number> {
    const { ports, taskCommands, pendingTasks } = this.#instance;
    const id = runIdOf(run);
    await requireOwnWork(ports.tasks, this.callerContext, { run: id });
    return (await pendingTasks.orRelayed(id, () => this.#sent(taskCommands.trees.cancelRun(id, this.identity))))
      .cancelled;
  }

  /**
   * Approves a task that was submitted with `requiresApproval`, or whose handler waits for an approval. Resolves to
   * false if the task was not waiting for it.
   */
  async approve(task: TaskHandle | string, options: ApproveOptions = {}): Promise<boolean> {
    await requireDecider(this.#instance.ports, this.callerContext, 'approve');
    checkOptions('approve', options, {
      key: true,
      note: true,
      by: true,
      byLabel: true,
      data: true,
      question: true,
      risk: true,
    });
    const { taskCommands, ports } = this.#instance;
    const id = String(task);
    const byAgent = this.#participant.isAgent && { isByAgent: true };
    const answer = { by: this.identity, ...options, ...byAgent };
    const approve = (): Promise<boolean> =>
      this.#withTask(id, (found) => this.#sent(taskCommands.approvals.approve(found, answer)));
    if (!isTracing()) return approve();
    const [stored, run] = await Promise.all([ports.tasks.find(id), ports.tasks.findRun(splitTaskId(id).run)]);
    if (stored === undefined) return approve();
    const about = { ...stored, workflowType: run?.labels.workflow_type };
    return approveSpan(about, this.#origin?.traceparent, approve);
  }

  /**
   * Refuses the approval that a task is waiting for. A task that requires approval before it runs is cancelled with the
   * reason 'refused'. In a handler that is waiting, `context.approval()` resolves to false. This method resolves to
   * false if the task was not waiting for approval.
   */
  async refuse(task: TaskHandle | string, options: RefuseOptions): Promise<boolean> {
    await requireDecider(this.#instance.ports, this.callerContext, 'refuse');
    checkOptions('refuse', options, { reason: true, key: true, by: true, byLabel: true, question: true });
    const { taskCommands } = this.#instance;
    return this.#withTask(String(task), (id) =>
      this.#sent(taskCommands.approvals.refuse(id, { by: this.identity, ...options })),
    );
  }

  /** Lists the tasks that await approval, longest waiting first. Without `limit`, the list is complete. */
  async approvals(
    options: { readonly tenant?: string; readonly limit?: number } = {},
  ): Promise<readonly WaitingApproval[]> {
    checkOptions('approvals', options, { tenant: true, limit: true });
    checkFilter('approvals', options);
    const { tasks } = this.#instance.ports;
    const { listApprovals } =
      require('../../modules/views/tasks/approvals.js') as typeof import('../../modules/views/tasks/approvals.js');
    const tenant = listTenant(options.tenant);
    const items = await readList(options.limit, (size, after?: string) => listApprovals(tasks, size, after, tenant));
    await this.callerContext.readTasks(items.map(({ task }) => task));
    return items;
  }

  /**
   * Sums the usage that handlers reported with `context.spend()`. Rejects with INVALID_INPUT, or with TASK_NOT_FOUND for
   * an unknown `root`.
   */
  async costs(query: CostQuery = {}): Promise<CostReport> {
    const { queryCosts } =
      require('../../core/queue/costs/client.js') as typeof import('../../core/queue/costs/client.js');
    checkFilter('costs', query);
    await this.#awaitRelay([query.root]);
    return queryCosts(this.#instance, query);
  }

  /** The stored record of a task with its own cost, or undefined if it does not exist or has expired. */
  async task(id: TaskHandle | string): Promise<(Task & { readonly cost?: Amounts }) | undefined> {
    const { ports, values, pendingTasks } = this.#instance;
    const task = await pendingTasks.orRelayed(String(id), () => findOrSurvivor(ports.tasks, String(id)));
    const { ownCost } = require('../../core/queue/costs/read.js') as typeof import('../../core/queue/costs/read.js');
    await this.callerContext.read(task && markOfResult(task));
    if (task === undefined) return undefined;
    // For a waiting task, this would read all agents on every poll.
    const shown = task.status === 'running' ? await withMaxAttempts(ports, task) : task;
    return { ...(await values.load(shown)), ...(await ownCost(ports, task)) };
  }

  /** Lists tasks by run, tree, parent, label, tenant, time, state or capability. Without `limit`, the list is complete. */
  async tasks(filter: TaskListOptions = {}): Promise<readonly Task[]> {
    checkOptions('tasks', filter, {
      states: true,
      capability: true,
      run: true,
      limit: true,
      root: true,
      parent: true,
      labels: true,
      tenant: true,
      sourceId: true,
      assignedTo: true,
      requires: true,
      since: true,
      until: true,
    });
    checkFilter('tasks', filter);
    await this.#awaitRelay([filter.run, filter.root]);
    const found = await listTasks(this.#instance.ports.tasks, filter);
    await this.callerContext.read(strictest(found.map(markOfResult)));
    return found;
  }

  /**
   * Lists all tasks, or up to `limit`, whose dependencies are done and that no agent has started, ordered by
   * priority and then by time spent ready. `dispatched` means that the task's message is in RabbitMQ.
   */
  async getReadyTasks(options: { limit?: number; labels?: LabelFilter } = {}): Promise<readonly ReadyForWork[]> {
    checkOptions('getReadyTasks', options, { limit: true, labels: true });
    checkFilter('getReadyTasks', options);
    return readyForWork(this.#instance, options.limit, options.labels);
  }

  /**
   * The whole tree that a task or run belongs to, with the state, duration and cost of each task. Resolves to undefined
   * if it does not exist or has expired.
   */
  async tree(member: TaskHandle | RunHandle | string): Promise<TaskTree | undefined> {
    const { storeReader } = require('../stores.js') as typeof import('../stores.js');
    const { readTaskTree } =
      require('../../modules/views/tree/read.js') as typeof import('../../modules/views/tree/read.js');
    const read = () => readTaskTree(storeReader(this.#instance), runIdOf(member), { fold: false });
    const tree = await this.#instance.pendingTasks.orRelayed(runIdOf(member), read);
    await this.callerContext.readTasks(
      tree?.nodes.filter(({ error }) => error !== undefined).map(({ id }) => id) ?? [],
    );
    return tree;
  }

  /** The progress of a run, or undefined if it does not exist or has expired. */
  runState(id: RunHandle | string): Promise<Run | undefined> {
    const { ports, pendingTasks } = this.#instance;
    return pendingTasks.orRelayed(runIdOf(id), () => ports.tasks.findRun(runIdOf(id)));
  }

  /**
   * Searches agents by capability, tag and keyword. Returns the best match first, each with a score and its reasons.
   */
  async agents(query: AgentQuery = {}): Promise<readonly AgentMatch[]> {
    const checked = validate(agentQuery, query, 'The query');
    return (await this.#instance.agents()).find(checked);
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
    this.#checkOpen();
    checkOptions('request', options, REQUEST_OPTIONS);
    const { requests, config } = this.#instance;
    if (this.callerContext.mark) await this.#checkGuard(action, this.callerContext.mark);
    const priority = options.priority ?? this.#origin?.priority;
    // An agent may have a slot in reserve, and orders the requests that wait.
    const includesFull = options.wait === true || (priority !== undefined && toPriority(priority) === 'P0');
    const find = () => candidatesFor(this.#instance, target, action, options.strategy, includesFull);
    const candidates = isPersistent(options) ? find : await find();
    const about = {
      id: '',
      action,
      target,
      exchange: exchangeName(config.MUSTER_PREFIX, 'request'),
      correlationId: options.correlationId,
    };
    const response = await requestSpan(about, options.traceparent ?? this.#origin?.traceparent, (traceparent) =>
      requests.ask(target, action, parameters, candidates, this.#requestOptions(options, traceparent)),
    );
    if (response.untrusted !== undefined) await this.callerContext.read(response.untrusted);
    return response;
  }

  /** Adds the context of the originating task to a request's options. */
  #requestOptions(
    options: RequestOptions,
    traceparent = options.traceparent ?? this.#origin?.traceparent,
  ): SentOptions {
    const { hops = 0, asked = 0, source, parent } = this.#origin ?? {};
    this.callerContext.requireOwnClient();
    this.callerContext.requireTreeBudget();
    const { mark: untrusted, tenant, payer = parent } = this.callerContext;
    const { MUSTER_MAX_HOPS: maxHops } = this.#instance.config;
    if (asked > maxHops)
      throw InvalidInput(
        'The request',
        `it is nested ${asked} requests deep, and the limit is ${maxHops} (MUSTER_MAX_HOPS): agents may be calling each other in a cycle`,
      );
    const { timeoutMs, priority = this.#origin?.priority, correlationId, signal, wait, retry } = options;
    return {
      timeoutMs,
      priority,
      correlationId,
      signal,
      wait,
      retry,
      traceparent,
      traceExtras: currentExtras(this.#origin?.traceExtras),
      hops,
      asked: asked + 1,
      source,
      untrusted,
      tenant,
      payer,
    };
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
    this.#checkOpen();
    checkOptions('gather', options, REQUEST_OPTIONS);
    if (targets !== 'all' && !Array.isArray(targets as unknown))
      throw InvalidInput('The targets', "they must be a list, or 'all'");
    if (this.callerContext.mark) await this.#checkGuard(action, this.callerContext.mark);
    const registry = await this.#instance.agents();
    const { candidates, named } = gatheredFor(registry, targets, action);
    const current = (earlier: Candidate): Candidate => {
      const agent = registry.get(earlier.agentId);
      return agent === undefined ? earlier : candidateOf(agent);
    };
    const sent = this.#requestOptions(options);
    const answer = await this.#instance.requests.gather(action, parameters, candidates, sent, current);
    await this.callerContext.read(answer.untrusted);
    const nameOf = (agent: string): string => named.get(agent) ?? agent;
    const byTarget = <T>(byAgent: Record<string, T>): Record<string, T> =>
      Object.assign(
        Object.create(null),
        Object.fromEntries(Object.entries(byAgent).map(([id, one]) => [nameOf(id), one])),
      );
    const absent = targets === 'all' ? [] : targets.filter((target) => ![...named.values()].includes(target));
    const silent = [...answer.silent.map(nameOf), ...absent].sort();
    return { ...answer, replies: byTarget(answer.replies), errors: byTarget(answer.errors), silent };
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
    this.#checkOpen();
    checkOptions('broadcast', options, { exclude: true, ...REQUEST_OPTIONS });
    if (options.retry) throw InvalidInput('The broadcast', "it has no replies to retry; use gather('all', ...)");
    if (this.callerContext.mark) await this.#checkGuard(action, this.callerContext.mark);
    const traceparent = options.traceparent ?? currentTraceparent() ?? this.#origin?.traceparent;
    await this.#instance.requests.broadcast(
      action,
      parameters,
      options.exclude?.length ? withMembers(await this.#instance.agents(), options.exclude) : [],
      this.#requestOptions(options, traceparent),
    );
  }

  /**
   * Publishes an event to a topic, such as 'build.finished', or to one declared with topic(). Resolves once RabbitMQ has
   * confirmed it, even if there are no subscribers. After CONFIRM_TIMEOUT it is unknown whether it was published.
   */
  publish<In>(topic: Topic<In, unknown>, data: NoInfer<In>, options?: PublishOptions): Promise<void>;
  publish(topic: string, data: unknown, options?: PublishOptions): Promise<void>;
  async publish(topic: string | Topic, data: unknown, options?: PublishOptions): Promise<void> {
    this.#checkOpen();
    // Array methods pass an index here.
    if (typeof options === 'object') checkOptions('publish', options, { transaction: true, tenant: true });
    if (typeof topic === 'object') checkData(topic, data);
    const stated = validate(limitKey.optional(), options?.tenant, 'The tenant');
    if (stated === undefined) this.callerContext.requireOwnClient();
    const untrusted = this.callerContext.mark;
    const tenant =
      this.#origin === undefined ? (stated ?? this.callerContext.tenant) : (this.callerContext.tenant ?? stated);
    if (stated !== undefined && stated !== tenant)
      throw InvalidInput('The tenant', `work of '${tenant}' cannot publish for '${stated}'`);
    const { root, traceparent, traceExtras } = this.#origin ?? {};
    const name = typeof topic === 'object' ? topic.name : topic;
    const from = { root, tenant, untrusted, traceparent, traceExtras };
    if (options?.transaction === undefined) await this.#instance.topics.publish(name, data, from);
    else await outbox().publishInTransaction(this.#instance, options.transaction, name, data, from);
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
    const task = this.#origin?.parent ?? currentWork()?.tasks[0];
    return runOnce(this.#instance.config, database, { key, tenant: this.callerContext.tenant, task }, work);
  }

  /**
   * Subscribes to declared topics, or to every event whose topic matches a pattern: '*' matches one word, and '#' any
   * number. With `root`, any task or run of a tree, only the events of that tree are delivered. See
   * docs/guides/events.md.
   */
  subscribe<Out>(
    topics: Topic<unknown, Out> | readonly Topic<unknown, Out>[],
    handler: (event: TypedEvent<Out>) => void | Promise<void>,
    options?: SubscribeOptions & { root?: TaskHandle | RunHandle | string },
  ): Promise<Subscribed>;
  subscribe(
    pattern: string | readonly string[],
    handler: TopicHandler,
    options?: SubscribeOptions & { root?: TaskHandle | RunHandle | string },
  ): Promise<Subscribed>;
  async subscribe(
    pattern: string | Topic | readonly (string | Topic)[],
    handler: (event: never) => void | Promise<void>,
    options: SubscribeOptions & { root?: TaskHandle | RunHandle | string } = {},
  ): Promise<Subscribed> {
    this.#checkOpen();
    checkOptions('subscribe', options, { durable: true, concurrency: true, retry: true, replace: true, root: true });
    const { root, durable } = options;
    const { wrapHandler } =
      require('../../core/queue/subscriptions/handler.js') as typeof import('../../core/queue/subscriptions/handler.js');
    const wrapped = wrapHandler(
      this.#instance.ports.middleware,
      handler as TopicHandler,
      () => this.callerContext.tenant,
    );
    const hear: TopicHandler = this.callerContext.listener(wrapped, {
      isShared: durable !== undefined,
      tenantOf: (event) => tenantPassedOn(event, this.#instance.modules.eventNames),
    });
    // Loaded lazily, since most processes subscribe to nothing.
    const { subscribe } =
      require('../../core/queue/subscriptions/subscribe.js') as typeof import('../../core/queue/subscriptions/subscribe.js');
    const tree = root === undefined ? undefined : runIdOf(root);
    return subscribe(this.#instance, [pattern].flat(), hear, { ...options, root: tree });
  }

  /** Calls an external service under a circuit breaker that all agents share; see Context.breaker. */
  async breaker<T>(name: string, call: () => T | Promise<T>, options?: BreakerOptions): Promise<T> {
    this.#checkOpen();
    return underBreaker(this.#instance, name, call, options);
  }

  /** Waits up to MUSTER_DRAIN_MS for running listeners, flushes buffered messages and closes the connections. */
  close(): Promise<void> {
    const { listeners, agentId } = this.#instance;
    // An agent stops its listeners after its tasks, and the client of a handler closes nothing.
    if (listeners.isEmpty || agentId !== undefined || this.#origin !== undefined) return this.#close();
    return excusingCaller(listeners.stop().then(this.#close));
  }

  /**
   * For a change that may make tasks ready: also waits until their messages have left, since the caller may be frozen
   * or exit next. The process of a handler stays alive, and so does one in memory.
   */
  #sent<T>(change: Promise<T>): Promise<T> {
    const { dispatcher, ports } = this.#instance;
    if (this.#origin !== undefined || ports.bus.hasUnwritten === undefined) return change;
    return change.then((result) => dispatcher.sent().then(() => result));
  }

  /** Also finds a task that is in the outbox, or into which the id was merged. */
  #withTask<T>(id: string, act: (id: string) => Promise<T>): Promise<T> {
    const { ports, pendingTasks } = this.#instance;
    return pendingTasks.orRelayed(id, () => orSurvivor(ports.tasks, id, act));
  }

  #awaitRelay(named: readonly (Pick<RunHandle, 'id'> | string | undefined)[]): Promise<void> {
    return this.#instance.pendingTasks.awaitAll(named.filter((one) => one !== undefined).map(runIdOf));
  }

  #checkOpen(): void {
    if (this.#instance.closed) throw Closed('The client');
  }
}

checkClientArguments(Client.prototype, ARITIES);
