// The services of one process, or of one of several agents in a process: its name, its mailbox, and everything needed
// to submit and run tasks.

import { Memoized } from '../base/async/memoized.js';
import { inBackground, reportFailure } from '../base/async/service.js';
import { waitForAll } from '../base/async/wait-for-all.js';
import { within } from '../base/async/within.js';
import type { Bus, OutgoingMessage } from '../base/bus/port.js';
import { Closed, EarlierVersion } from '../base/errors/errors.js';
import type { Middleware } from '../base/middleware.js';
import { readCapabilities } from '../base/names.js';
import type { ClientTls } from '../base/net/tls.js';
import type { Postgres } from '../base/postgres/client.js';
import { breakerRules, type Config } from '../base/process/config.js';
import type { LogSink } from '../base/telemetry/log-sink.js';
import type { Cancel, Clock, Names, Random } from '../base/time/clock.js';
import { list } from '../base/wording.js';
import type { Blobs } from './data/blobs/blobs.js';
import type { Wakeups } from './data/output/wakeups.js';
import type { OutputWriter } from './data/output/writer.js';
import { Values } from './data/values/values.js';
import { createEmitter, type Emitter } from './emitter.js';
import { formatsRead } from './formats/store.js';
import { currentActor } from './journal/actor.js';
import { ConfirmedEvents } from './messaging/events/confirmed.js';
import { Listeners } from './messaging/events/listeners.js';
import { Losses } from './messaging/events/losses.js';
import { EventFeed } from './messaging/events/publish.js';
import type { FeedStore } from './messaging/events/redis-store.js';
import { TopicPublisher } from './messaging/events/topics.js';
import { RequestBreakers } from './messaging/requests/breakers.js';
import { Mailbox } from './messaging/requests/mailbox.js';
import { Requests } from './messaging/requests/requests.js';
import { Breakers } from './policies/breakers/breakers.js';
import { limitsOf } from './policies/breakers/capability.js';
import { watchGates } from './policies/breakers/gate-watch.js';
import { POLICIES } from './policies/index.js';
import { LabelsPolicy } from './policies/labels/policy.js';
import type { LockKeeper } from './policies/locks/keeper.js';
import { releaseOf } from './policies/releases/rules.js';
import type { Modules } from './ports/modules.js';
import { ArrivalOrder } from './queue/deliver/arrival-order.js';
import { Assignments } from './queue/deliver/assignments.js';
import { Dispatcher } from './queue/deliver/dispatcher.js';
import { TaskReader } from './queue/deliver/task-queues.js';
import type { OfferWatch } from './queue/deliver/unoffered-warnings.js';
import type { Policies } from './queue/policy.js';
import { Watermark } from './queue/submit/watermark.js';
import { traceTaskEvents } from './queue/task/trace-events.js';
import { Outcomes } from './queue/waits/outcomes.js';
import { Registry } from './registry/registry.js';
import type { CoreStores } from './stores.js';
import { TaskCommands } from './tasks/commands.js';
import { PendingTasks } from './tasks/pending.js';
import { hurryManagers, ingestCheck } from './tasks/unstored.js';
import { recordAlarms } from './worker/outages/alarms.js';
import type { WorkflowBackup } from './workflows/histories/backup.js';
import { historyRecorder } from './workflows/histories/outside.js';

/** The address of Redis, for threads that open their own connection. */
export interface RedisPlace {
  readonly url: string;
  readonly tls: ClientTls;
  /** Whether a failover may replace this Redis server. */
  readonly hasFailover: boolean;
  /** The prefix of each partition. Each partition has separate leases. */
  readonly prefixes: readonly string[];
}

export interface CorePorts extends CoreStores, ProcessPorts {}

/** What a process uses besides its stores: on Redis and RabbitMQ, or in memory. */
export interface ProcessPorts {
  readonly bus: Bus;
  readonly feed: FeedStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly names: Names;
  /** For the thread that renews leases; undefined in memory. */
  readonly redis?: RedisPlace;
  /** Set if MUSTER_POSTGRES_URL is set, but not in memory. */
  readonly postgres?: Postgres;
  /** Subscribes logs and metrics to an emitter. Called once per emitter. */
  readonly observe: (emitter: Emitter) => void;
  /** A destination for log lines besides stderr. */
  readonly logSink?: LogSink;
  /** The application's middleware; undefined if it has none. */
  readonly middleware?: readonly Middleware[] | undefined;
  /** Adds an agent's slots to the application's metrics. Returns a function that removes them. */
  readonly measureSlots?:
    | ((agent: { id: string; capacity: number; onBusy(listener: (busy: number) => void): void }) => Cancel)
    | undefined;
  /** The number of spans that could not be exported; undefined without tracing. */
  readonly lostSpans?: () => number;
  /** Bytes in use, by store; undefined in memory. */
  readonly storageUse?: () => Promise<Record<string, number>>;
  /** Set in the private world of a check or rehearsal: by task, its Trial (engine/trial.ts). */
  readonly trials?: ReadonlyMap<string, object | undefined>;
  /** Set for a command that only submits a task. Its mailbox opens only if it has to wait for the managers. */
  readonly onlySubmits?: boolean | undefined;
  /** Set in a ManualWorld: advances its clock until the promise settles. */
  readonly advanceUntil?: (promise: Promise<void>) => Promise<void>;
  close(): Promise<void>;
}

const REGISTRY_EVENTS: ReadonlySet<string> = new Set([
  'agent.joined',
  'agent.left',
  'agent.draining',
  'queue.paused',
  'queue.resumed',
]);

/** How long close() waits for the broker to confirm events and dispatched tasks; a manager dispatches the rest. */
const FLUSH_MS = 5000;

export abstract class CoreInstance {
  readonly id: string;
  readonly ports: CorePorts;
  readonly modules: Modules;
  readonly policies: Policies;
  readonly inputLabels: LabelsPolicy;
  readonly config: Config;
  readonly emitter: Emitter;
  readonly dispatcher: Dispatcher;
  readonly arrivalOrder: ArrivalOrder;
  readonly assigned: Assignments;
  /** Agents take their tasks from here. */
  readonly taskQueues: TaskReader;
  readonly outcomes: Outcomes;
  readonly pendingTasks: PendingTasks;
  readonly values: Values;
  readonly taskCommands: TaskCommands;
  readonly watermark: Watermark;
  /** Set with PostgreSQL. */
  readonly backup: WorkflowBackup | undefined;
  readonly mailbox: Mailbox;
  readonly requests: Requests;
  readonly registry: Registry;
  readonly breakers: Breakers;
  readonly #stopGateWatch: Cancel;
  readonly #detachRecovery: Cancel | undefined;
  /** The agent that runs on this instance; undefined for clients and managers. */
  agentId: string | undefined;
  /** The reasons why RabbitMQ rejects that agent's queues. The process is not ready while there are any. */
  refusals: readonly string[] = [];
  /** True on the leader: the one manager of a fleet that emits registry events. */
  isLeader = false;
  /** Warns about submitted tasks that no agent can run; undefined if the log level hides warnings. */
  offerWatch: OfferWatch | undefined;
  readonly feed: EventFeed;
  readonly confirmedEvents: ConfirmedEvents;
  readonly topics: TopicPublisher;
  readonly listeners: Listeners;
  readonly losses: Losses;
  readonly #registryStarted = new Memoized(() => this.#startRegistry());
  #locks: LockKeeper | undefined;
  #blobs: Blobs | undefined;
  #outputWriter: OutputWriter | undefined;
  #outputWakeups: Wakeups | undefined;
  #offRegistry: Cancel | undefined;
  #stopAlarms: Cancel | undefined;
  readonly #unregisterFormats: Cancel[] = [];
  readonly #traced: () => Promise<unknown>;
  #closing: Promise<void> | undefined;
  readonly #end = new AbortController();

  protected constructor(ports: CorePorts, config: Config, id: string, modules: Modules) {
    const { bus, tasks, agents, clock } = ports;
    const prefix = config.MUSTER_PREFIX;
    this.id = id;
    this.ports = ports;
    this.modules = modules;
    this.config = config;
    this.inputLabels = new LabelsPolicy(agents, clock);
    this.policies = [...POLICIES, this.inputLabels];
    this.emitter = createEmitter(id, clock);
    ports.observe(this.emitter);
    this.#traced = traceTaskEvents(this);
    const { emitter } = this;
    this.assigned = new Assignments({
      tasks,
      clock,
      prefix,
      emitter,
      retentionMs: async () => (await ports.retention.policy()).tasksMs,
      dispatch: (ready) => this.dispatcher.dispatch(ready),
      resubmit: (task) => this.taskCommands.submissions.storeAgain(task),
    });
    this.arrivalOrder = new ArrivalOrder(clock, () => inBackground(emitter, 'flush', hurryManagers(this)));
    this.dispatcher = new Dispatcher({
      bus,
      tasks,
      clock,
      prefix,
      cloudEvents: config.MUSTER_CLOUDEVENTS === 'binary',
      emitter,
      giveUp: (task, error) => this.taskCommands.giveUp(task, error),
      assigned: this.assigned,
    });
    this.taskQueues = new TaskReader({ bus, clock, prefix, emitter });
    if (ports.postgres !== undefined) {
      const { WorkflowBackup } =
        require('./workflows/histories/backup.js') as typeof import('./workflows/histories/backup.js');
      this.backup = new WorkflowBackup(this);
      this.#detachRecovery = ports.recovery?.attach(this);
    }
    this.values = new Values({ blobs: () => this.blobs, config, clock, emitter, ending: this.ending });
    this.pendingTasks = new PendingTasks({
      tasks,
      clock,
      relays: ports.relays,
      readOutbox: modules.readOutbox,
      awaitIngest: ingestCheck(this),
      ending: this.ending,
    });
    this.outcomes = new Outcomes({
      values: this.values,
      backup: this.backup,
      tasks,
      clock,
      instance: id,
      emitter,
      onEnded: (task) => this.dispatcher.ended(task),
    });
    this.watermark = new Watermark(ports.clock, ports.redis && ((partition) => ports.overviews.memory(partition)));
    this.taskCommands = new TaskCommands({
      watermark: this.watermark,
      storeTime: () => ports.schedules.now(),
      bus,
      policies: this.policies,
      stores: ports,
      budgets: ports.budgets,
      charges: ports.charges,
      journal: ports.journal,
      values: this.values,
      blobs: this.blobs,
      history: historyRecorder(this),
      closeHandoffs: (task) =>
        modules.closeHandoffs(task).catch((error) => reportFailure(emitter, 'close handoffs', error)),
      backup: this.backup,
      partitions: ports.partitions,
      spreads: readCapabilities(config.MUSTER_SPREAD),
      isTenantLimited: (tenant) => modules.isTenantLimited(tenant),
      tasks,
      dispatcher: this.dispatcher,
      outcomes: this.outcomes,
      emitter,
      names: ports.names,
      instance: id,
      limits: {
        maxPayload: config.MUSTER_MAX_PAYLOAD,
        maxHops: config.MUSTER_MAX_HOPS,
        maxDescendants: config.MUSTER_MAX_DESCENDANTS,
      },
    });
    this.mailbox = new Mailbox({
      bus,
      prefix,
      instance: id,
      emitter,
      identity: config.MUSTER_IDENTITY,
      maxPayload: config.MUSTER_MAX_PAYLOAD,
    });
    this.registry = new Registry({
      store: agents,
      clock,
      emit: (event, data) => {
        // The process that joins, leaves or pauses emits that event itself. Only capability changes are detected by
        // comparing registry states.
        if (event === 'agent.changed' || !REGISTRY_EVENTS.has(event)) emitter.emit(event, data);
      },
      isLeader: () => this.isLeader,
    });
    this.breakers = new Breakers({
      store: ports.breakers,
      clock,
      random: ports.random,
      emitter,
      instance: id,
      rules: breakerRules(config),
    });
    const release = (): Promise<void> => this.taskCommands.releaseDue();
    this.#stopGateWatch = watchGates({ known: this.breakers.known, clock, emitter, release });
    const guard = new RequestBreakers({
      breakers: this.breakers,
      clock,
      limitsOf: ({ agent, capability }) => limitsOf(this.registry.offered(agent, capability)),
      releaseOf: (agent) => {
        const record = this.registry.get(agent);
        return record && releaseOf(record);
      },
    });
    const { names, random } = ports;
    this.topics = new TopicPublisher(this);
    this.listeners = new Listeners(clock, config.MUSTER_DRAIN_MS, (disposal) => this.whileClockRuns(disposal));
    this.losses = new Losses(clock, emitter);
    const publish = (message: OutgoingMessage): Promise<void> => this.topics.send(message);
    this.requests = new Requests({
      bus,
      publish,
      clock,
      random,
      prefix,
      instance: id,
      emitter,
      names,
      breakers: guard,
    });
    this.confirmedEvents = new ConfirmedEvents(this);
    this.feed = new EventFeed({
      confirmed: this.confirmedEvents,
      bus,
      clock,
      prefix,
      emitter,
      eventNames: modules.eventNames,
      hasAliases: config.MUSTER_EVENT_ALIASES === 'on',
    });
    this.mailbox.add({
      onResponse: (response, message) => this.requests.onResponse(response, message),
      onControl: (command) => {
        if (command.command !== 'events_wanted') return;
        this.feed.wanted();
        void this.confirmedEvents.read();
      },
    });
  }

  /** Opens the mailbox and listens for outcomes. */
  protected async start(): Promise<void> {
    this.#stopAlarms = recordAlarms(this.ports, this.emitter, this.id);
    try {
      // The mailbox declares the queues of this version, which nothing would empty in a fleet of an earlier one.
      const opening = this.#requireCurrentFleet().then(() =>
        this.ports.onlySubmits ? this.mailbox.declareShared() : this.mailbox.open(),
      );
      await waitForAll([this.#registerFormats(), opening, this.outcomes.start(), this.confirmedEvents.read()]);
    } catch (error) {
      // Other instances may share the ports, so remove everything that this one registered.
      await this.close();
      throw error;
    }
  }

  async #registerFormats(): Promise<void> {
    const { formats, postgres } = this.ports;
    const registering = formatsRead(postgres !== undefined).map((format) => formats.register(this.id, format));
    const keep = async (registered: Promise<Cancel>) => this.#unregisterFormats.push(await registered);
    await waitForAll([...registering, formats.registerVersion(this.id)].map(keep));
  }

  async #requireCurrentFleet(): Promise<void> {
    if (this.ports.redis === undefined) return;
    const outdated = await this.ports.formats.outdated();
    if (outdated.length > 0) throw EarlierVersion(list(outdated));
  }

  /** The locks of this process. Loaded lazily, because most processes have none. */
  get locks(): LockKeeper {
    if (this.#locks === undefined) {
      const { LockKeeper } = require('./policies/locks/keeper.js') as typeof import('./policies/locks/keeper.js');
      const { emitter, ports, id, config } = this;
      const { locks: store, clock, names } = ports;
      this.#locks = new LockKeeper({ store, clock, names, emitter, instance: id, leaseMs: config.MUSTER_LEASE_MS });
    }
    return this.#locks;
  }

  /** The blob store. Loaded lazily, because most values are small. */
  get blobs(): Blobs {
    if (this.#blobs === undefined) {
      const { Blobs } = require('./data/blobs/blobs.js') as typeof import('./data/blobs/blobs.js');
      this.#blobs = new Blobs(this.ports, this.config);
    }
    return this.#blobs;
  }

  /** Writes the chunks and log lines of this process. Loaded lazily. */
  get outputWriter(): OutputWriter {
    if (this.#outputWriter === undefined) {
      const { OutputWriter } = require('./data/output/writer.js') as typeof import('./data/output/writer.js');
      const { output: store, clock } = this.ports;
      this.#outputWriter = new OutputWriter({ store, clock, emitter: this.emitter, isClosed: () => this.closed });
    }
    return this.#outputWriter;
  }

  /** Wakes the readers of chunks and log lines. Loaded lazily. */
  get outputWakeups(): Wakeups {
    if (this.#outputWakeups === undefined) {
      const { Wakeups } = require('./data/output/wakeups.js') as typeof import('./data/output/wakeups.js');
      this.#outputWakeups = new Wakeups(this.ports.output, this.ports.clock, this.emitter);
    }
    return this.#outputWakeups;
  }

  /** The live view of the registry. Loaded lazily, because many clients do not need it. */
  async agents(): Promise<Registry> {
    await this.#registryStarted.get();
    return this.registry;
  }

  async #startRegistry(): Promise<void> {
    // Otherwise a request to a departed agent would wait for its full timeout, possibly minutes.
    const off = await this.ports.agents.onChange((change) => {
      if (change.kind === 'left') this.requests.lost(change.instance, change.reason === 'stopped');
    });
    if (this.closed) {
      off();
      throw Closed(`Instance '${this.id}'`);
    }
    this.#offRegistry = off;
    await this.registry.start();
  }

  /** The actor for this instance: the agent, or the person or program recorded in the journal. */
  get identity(): string {
    return this.agentId ?? currentActor(this.config);
  }

  /** Aborts with CLOSED when the instance closes, which ends waits and listeners. */
  get ending(): AbortSignal {
    return this.#end.signal;
  }

  get closed(): boolean {
    return this.#closing !== undefined;
  }

  /** A disposal may wait for handlers, and `await using` gives a test no chance to advance a manual clock meanwhile. */
  whileClockRuns(disposal: Promise<void>): Promise<void> {
    return this.ports.advanceUntil?.(disposal) ?? disposal;
  }

  /** Flushes buffers, then stops all services. Pending calls reject with CLOSED. Does not close the ports. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.listeners.close();
    this.losses.close();
    await this.offerWatch?.stop();
    this.confirmedEvents.stop();
    const flushed = Promise.all([
      this.dispatcher.flushed(),
      this.taskQueues.stop(),
      this.topics.flushed(),
      this.#traced(),
    ]);
    await within(this.ports.clock, FLUSH_MS, flushed);
    const error = Closed(`Instance '${this.id}'`);
    this.#end.abort(error);
    this.dispatcher.stop();
    this.outcomes.stop(error);
    for (const unregister of this.#unregisterFormats) unregister();
    this.#stopAlarms?.();
    this.requests.stop(error);
    await this.#locks?.stop(error);
    this.feed.stop();
    this.breakers.stop();
    this.#stopGateWatch();
    this.#offRegistry?.();
    this.backup?.types.stop();
    this.#detachRecovery?.();
    // In the background: it ends with a read from Redis, which may be unavailable.
    if (this.#registryStarted.made !== undefined) void this.registry.stop();
    await this.mailbox.close();
  }
}
