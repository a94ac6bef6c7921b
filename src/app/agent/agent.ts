// A running agent: joins the registry, takes tasks and requests for its capabilities, and shuts down gracefully.

import { RETRY_DELAY_MS } from '../../base/async/retry-call.js';
import { excusingCaller } from '../../base/async/running-handlers.js';
import { reportFailure } from '../../base/async/service.js';
import { waitForAll } from '../../base/async/wait-for-all.js';
import { within } from '../../base/async/within.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { hasReplaced } from '../../base/instances.js';
import { agentName } from '../../base/names.js';
import { wholeEnvironment } from '../../base/process/config.js';
import { poolOf, rosterLoginOf } from '../../base/process/roster-login.js';
import { createHandlerLog } from '../../base/telemetry/handler-log.js';
import { redactorFor } from '../../base/telemetry/own-secrets.js';
import { type Cancel, sleep } from '../../base/time/clock.js';
import { validate } from '../../base/validation/validate.js';
import { outsideWork } from '../../core/context/running-work.js';
import type { KeptBroadcasts } from '../../core/messaging/requests/kept-broadcasts.js';
import { rescueAll } from '../../core/queue/attempt/rescue.js';
import { recordSuccesses } from '../../core/queue/dead-letters/last-success.js';
import { whileJoining } from '../../core/queue/deliver/agent-queues.js';
import { TaskCancelled } from '../../core/queue/task/errors.js';
import type { AgentCard, AgentRecord } from '../../core/registry/contract.js';
import { joinAsReplica } from '../../core/registry/replicas.js';
import type { RegistryChange } from '../../core/registry/store.js';
import { type AgentOptions, cardOf } from '../../core/worker/agent-options.js';
import { MAX_WAITING } from '../../core/worker/attempt/slot-lender.js';
import type { Offer } from '../../core/worker/capability.js';
import type { Draining } from '../../core/worker/draining.js';
import {
  bindReturns,
  declareAgentQueues,
  leaveAgentQueues,
  waitForAgentQueues,
} from '../../core/worker/intake/agent-queues.js';
import type { Intake } from '../../core/worker/intake/intake.js';
import type { Lease } from '../../core/worker/lease/lease.js';
import { NOT_RENEWED } from '../../core/worker/lease/renewal.js';
import type { Responder } from '../../core/worker/responder.js';
import { Client } from '../client/client.js';
import { openInstance } from '../client/connect.js';
import { clientOfHandler } from '../client/of-handler.js';
import { endOnSignal } from '../client/signals.js';
import type { Instance } from '../instance.js';
import { checkOffer } from './check-offer.js';

/** Two reaper rounds, after which the reaper has rescued the tasks of this instance and removed it. */
const REAPED_MS = 2500;
/** How long a stop waits for the broker to delete a queue that also expires. */
const CLEAN_UP_MS = 1000;

/** An agent that has joined the fleet. See docs/guides/agents.md. */
export class RunningAgent implements AsyncDisposable {
  /** The id passed to agent(). */
  readonly id: string;
  /** A client that shares the agent's connections. Closing it stops the agent. */
  readonly client: Client;
  readonly #instance: Instance;
  readonly #offers: ReadonlyMap<string, Offer>;
  readonly #options: AgentOptions;
  readonly #intake: Intake;
  readonly #lease: Lease;
  readonly #responder: Responder;
  readonly #broadcasts: KeptBroadcasts;
  readonly #draining: Draining;
  readonly #closePorts: () => Promise<void>;
  /** Whether it runs beside other processes with the SDK that have its id, instead of replacing them. */
  #hasReplicas = false;
  /** The id of its record in the registry: that of the agent, or a numbered one while it is a replica. */
  #recordId: string;
  #offReplicaInbox: Cancel | undefined;
  /** The latest attempt to take over the agent's id. Never rejects. */
  #takingOver: Promise<void> = Promise.resolve();
  #offs: Cancel[] = [];
  #offSignals: Cancel = () => undefined;
  #stopping: Promise<void> | undefined;
  /** `since`: by the monotonic clock. */
  #grace: { readonly since: number; readonly ms: number } | undefined;
  readonly #stopRequested = new AbortController();
  readonly #busyListeners: ((busy: number) => void)[] = [];
  #rejoining = false;
  #joinedAt = 0;
  /** Counts the pause and drain notifications received. */
  #changes = 0;
  #ending: 'stopped' | 'replaced' = 'stopped';
  readonly #end = Promise.withResolvers<'stopped' | 'replaced'>();
  /** Resolves once the agent has left permanently. 'replaced': a process that is no replica took its id. */
  readonly ended = this.#end.promise;

  private constructor(
    id: string,
    offers: readonly Offer[],
    options: AgentOptions,
    instance: Instance,
    closePorts: () => Promise<void>,
  ) {
    const { Draining, Intake, KeptBroadcasts, Lease, Responder } =
      require('./worker.js') as typeof import('./worker.js');
    this.id = id;
    this.#recordId = id;
    this.#instance = instance;
    instance.agentId = id;
    this.#offers = new Map(offers.map((offer) => [offer.name, offer]));
    const { release = instance.config.MUSTER_RELEASE } = options;
    this.#options = { ...options, release };
    this.#closePorts = closePorts;
    this.client = new Client(instance, () => this.stop());
    const { ports, config, emitter } = instance;
    const prefix = config.MUSTER_PREFIX;
    const hide = redactorFor(wholeEnvironment(), config);
    const log = createHandlerLog(config.MUSTER_LOG_LEVEL, { component: 'handler', agent_id: id }, ports.logSink, hide);
    const service = options.name ?? options.pool ?? poolOf(config) ?? id;
    this.#intake = new Intake({
      instance,
      agentId: id,
      agentName: options.name ?? id,
      service,
      release,
      offers: this.#offers,
      capacity: this.capacity,
      reserveP0: this.#reserved,
      drain: options.fetchMode ?? 'auto',
      ackAfterMs: options.ackAfterMs,
      attempt: {
        agentId: id,
        instance: instance.id,
        release,
        tasks: ports.tasks,
        outcomes: instance.outcomes,
        policies: instance.policies,
        stores: ports,
        taskCommands: instance.taskCommands,
        clock: ports.clock,
        random: ports.random,
        middleware: ports.middleware,
        emitter,
        workspaceRoot: config.WORKSPACE_DIR,
        values: instance.values,
        backup: instance.backup,
        log,
        maxWaiting: options.waiting ?? MAX_WAITING,
        stopping: this.#stopRequested.signal,
        stop: () => this.#grace && { elapsedMs: ports.clock.monotonic() - this.#grace.since, graceMs: this.#grace.ms },
        assigns: () => instance.dispatcher.assigns,
        clientFor: (origin, during, holder, calls, ofHandler) =>
          clientOfHandler(this.client.onBehalfOf(origin, during, holder, calls), ofHandler),
      },
      onBusy: (busy) => {
        for (const listener of this.#busyListeners) listener(busy);
      },
    });
    this.#draining = new Draining(() => this.#recordId, { instance, intake: this.#intake });
    this.#lease = new Lease({
      agents: ports.agents,
      clock: ports.clock,
      emitter,
      instance: instance.id,
      agentId: id,
      leaseMs: config.MUSTER_LEASE_MS,
      maxStallMs: config.MUSTER_MAX_STALL_MS,
      redis: ports.redis,
      onDoubt: () => this.#intake.doubtClaims(),
      onLost: (why) => void this.#rejoin(why),
    });
    this.#broadcasts = new KeptBroadcasts(instance);
    this.#responder = new Responder({
      ...ports,
      agentId: id,
      service,
      prefix,
      emitter,
      losses: instance.losses,
      offers: this.#offers,
      check: checkOffer(startTrialAgent, instance, offers),
      maxConcurrent: options.requests ?? Math.max(16, this.capacity),
      // A stated limit is never exceeded.
      reserveP0: options.requests === undefined ? (options.reserveP0 ?? 0) : 0,
      workspaceRoot: config.WORKSPACE_DIR,
      log,
      client: this.client,
      isDraining: () => this.#draining.on,
      isFirstCopy: (...copy) => this.#broadcasts.isFirstCopy(...copy),
    });
  }

  /** Joins the registry and starts taking tasks. */
  static async start(
    id: string,
    offers: readonly Offer[],
    options: AgentOptions,
    instance: Instance,
    closePorts: () => Promise<void>,
    hasReplicas = false,
  ): Promise<RunningAgent> {
    validate(agentName, id, 'The agent id');
    if (new Set(offers.map((offer) => offer.name)).size !== offers.length)
      throw InvalidInput(`Agent '${id}'`, 'it offers a capability twice');
    const agent = new RunningAgent(id, offers, options, instance, closePorts);
    agent.#hasReplicas = hasReplicas;
    try {
      for (const offer of offers) offer.checkSettings?.(instance.config);
      await agent.#begin();
    } catch (error) {
      // Roll back the partial start. An agent that stays registered would still be chosen for work.
      agent.#stopping ??= agent.#leave(0);
      await agent.#stopping;
      throw error;
    }
    return agent;
  }

  async #begin(): Promise<void> {
    const { ports, outcomes, mailbox, config } = this.#instance;
    const names = [...this.#offers.keys()];
    this.#lease.prepare();
    if (ports.measureSlots !== undefined) this.#offs.push(ports.measureSlots(this));
    await whileJoining(ports, this.id, names, async () => {
      await declareAgentQueues(this.#instance, this.id, names);
      this.#offs.push(outcomes.onCancel((id, reason) => this.#intake.runner.abandon(id, TaskCancelled(id, reason))));
      this.#offs.push(outcomes.onRecall((id) => this.#intake.recall(id)));
      mailbox.add({ onRequest: (event, message) => this.#responder.answer(event, message) });
      await waitForAll([this.#intake.openCapabilities.start(), this.#join(), this.#broadcasts.start(this.id)]);
    });
    // Subscribe after joining, not concurrently. The round trip gives the join notification time to reach the clients
    // in this process, so that a request sent right after start() finds the agent.
    this.#offs.push(
      await ports.agents.onChange(
        (change) => this.#onChange(change),
        () => {
          this.#catchUpSoon();
          void this.#intake.lazy?.inspectAll();
        },
      ),
    );
    // Pick up changes made between the read above and the subscription.
    this.#catchUpSoon();
    const { version } = this.#options;
    this.#offs.push(
      recordSuccesses(this.#instance, (name) => ({
        version,
        schema: this.#offers.get(name)?.record.parameters,
      })),
    );
    this.#lease.start();
    await waitForAgentQueues(this.#instance, this.id, names);
    this.#offSignals = endOnSignal({
      kind: 'agent',
      config,
      stop: () => this.stop(),
      busy: () => this.busy,
      handlers: () => this.#responder.handlers.count + this.#instance.listeners.running,
    });
    await this.#intake.start();
    // A signal may have stopped the agent already.
    if (this.#stopping === undefined) this.#intake.open();
    bindReturns(this.#instance, this.id);
  }

  get #reserved(): number {
    return Math.min(this.#options.reserveP0 ?? 0, this.capacity - 1);
  }

  get #card(): AgentCard {
    const { ports, config } = this.#instance;
    const capabilities = [...this.#offers.values()].map((offer) => offer.record);
    const reserved = this.#reserved;
    const login = rosterLoginOf(config);
    const pools = [...new Set([this.#options.pool ?? [], login?.kind === 'pool' ? login.name : []].flat())];
    return {
      ...cardOf(this.id, this.#options, capabilities, this.capacity),
      process_id: ports.names.process,
      ...(pools.length > 0 && { pools }),
      ...(reserved > 0 && { reserve_p0: reserved }),
      ...(this.#intake.lazy !== undefined && { queues_on_demand: true }),
    };
  }

  async #join(): Promise<void> {
    const { ports, config, id } = this.#instance;
    const isReplica = this.#hasReplicas && ((await ports.agents.find(this.id))?.kind ?? 'full') === 'full';
    this.#onJoined(
      isReplica
        ? await joinAsReplica(ports.agents, this.#card, id, config.MUSTER_LEASE_MS)
        : await ports.agents.join(this.#card, id, 'full', config.MUSTER_LEASE_MS),
    );
  }

  #onJoined({ agent_id: agent, instance, updated_at }: AgentRecord): void {
    if (agent !== this.#recordId) {
      const { readReplicaInbox } = require('./worker.js') as typeof import('./worker.js');
      this.#offReplicaInbox?.();
      this.#offReplicaInbox = agent === this.id ? undefined : readReplicaInbox(this.#instance, agent);
    }
    this.#recordId = agent;
    this.#joinedAt = Date.parse(updated_at);
    this.#instance.inputLabels.forget();
    this.#intake.joined();
    this.#instance.emitter.emit('agent.joined', { agent, instance, capabilities: [...this.#offers.keys()] });
  }

  /** Moves a replica to the agent's id, if that is free. */
  #takeOver(): Promise<void> {
    const { ports, config, id } = this.#instance;
    const moving = this.#takingOver.then(async () => {
      if (this.#recordId === this.id || this.#stopping !== undefined) return;
      const moved = await ports.agents.joinIfFree(this.#card, id, config.MUSTER_LEASE_MS, 'running');
      if (moved !== undefined) this.#onJoined(moved);
    });
    // The caller reports a failure.
    this.#takingOver = moving.catch(() => undefined);
    return moving;
  }

  /**
   * Handles a lost lease, after which other agents may hold the tasks that run here. Aborts these tasks, waits until
   * the reaper has removed this instance, and joins again.
   */
  async #rejoin(why: string): Promise<void> {
    if (this.#rejoining) return;
    this.#rejoining = true;
    if (why === NOT_RENEWED && (await this.#rejoinIfForgotten())) {
      this.#rejoining = false;
      return this.#draining.repeat();
    }
    const { emitter, ports, taskCommands, id } = this.#instance;
    emitter.emit('agent.left', { agent: this.#recordId, instance: id, reason: 'lease_expired' });
    const resume = this.#intake.runner.leaseLost();
    for (let waitMs = REAPED_MS; this.#stopping === undefined; waitMs = RETRY_DELAY_MS) {
      await sleep(ports.clock, waitMs);
      if (this.#stopping !== undefined) break;
      try {
        // The reaper may be slow, or may spare this instance after an outage. Release the old tasks before taking new
        // ones.
        await rescueAll({ tasks: ports.tasks, taskCommands, emitter }, id, 'lease_expired', { own: true });
        // Do not replace the process that replaced this one. The two would replace each other indefinitely, aborting
        // their running attempts each time.
        const found = await ports.agents.find(this.id);
        const isCopy = this.#hasReplicas && found?.kind === 'full';
        if (found !== undefined && !isCopy && hasReplaced(found, id, this.#joinedAt)) {
          this.#ending = 'replaced';
          emitter.emit('agent.replaced', { agent: this.id, instance: id, by: found.instance });
          void this.stop();
        } else if (this.#stopping === undefined) await this.#join();
        break;
      } catch (error) {
        reportFailure(emitter, `rejoin after: ${why}`, error);
      }
    }
    this.#rejoining = false;
    resume();
    if (this.#stopping === undefined) await this.#draining.repeat();
  }

  /**
   * An agent that was declared lost has a record. Without one, Redis has lost its data, and the tasks that were claimed
   * since then are still this agent's.
   */
  async #rejoinIfForgotten(): Promise<boolean> {
    const { ports, emitter } = this.#instance;
    try {
      if ((await ports.agents.find(this.#recordId)) !== undefined || this.#stopping !== undefined) return false;
      await this.#join();
      await this.#intake.runner.abandonUnheld();
      return true;
    } catch (error) {
      reportFailure(emitter, 'rejoin', error);
      return false;
    }
  }

  #catchUpSoon(): void {
    const { emitter, ports } = this.#instance;
    this.#catchUp().catch((error) => {
      if (this.#stopping !== undefined) return;
      reportFailure(emitter, 'catch up', error);
      ports.clock.after(RETRY_DELAY_MS, () => this.#catchUpSoon());
    });
  }

  /** Takes over a free id, and reads the pause and drain state from the registry, in case a notification was missed. */
  async #catchUp(): Promise<void> {
    const { agents } = this.#instance.ports;
    if (this.#recordId !== this.id) await this.#takeOver();
    const seen = this.#changes;
    const [paused, record] = await Promise.all([agents.paused(), agents.find(this.#recordId)]);
    // A notification that arrived during the read may be newer than the result.
    if (seen !== this.#changes) return this.#catchUp();
    if (this.#stopping !== undefined) return;
    this.#intake.openCapabilities.follow(paused);
    // The registry drops the drain flag when the lease expires. #rejoin() stores it again.
    if (record?.instance === this.#instance.id && record.status !== 'offline') this.#draining.catchUp(record.draining);
  }

  #onChange(change: RegistryChange): void {
    if (change.kind === 'draining' || change.kind === 'paused' || change.kind === 'resumed') this.#changes += 1;
    if (change.kind === 'draining' && change.agent_id === this.#recordId && this.#stopping === undefined)
      this.#draining.follow(change.draining);
    if (change.kind === 'left' && change.instance === this.#instance.id && change.reason !== 'stopped') {
      void this.#rejoin('the registry dropped it');
    }
    if (change.kind === 'left' && change.agent_id === this.id && this.#recordId !== this.id) this.#catchUpSoon();
    this.#intake.openCapabilities.onChange(change);
    this.#intake.releaseWatch?.onChange(change);
    this.#intake.lazy?.onChange(change);
  }

  /** Calls the listener with the number of running tasks whenever it changes. Used to measure utilisation. */
  onBusy(listener: (busy: number) => void): void {
    this.#busyListeners.push(listener);
  }

  /** The number of running tasks. */
  get busy(): number {
    return this.#intake.running;
  }

  /** How many tasks may run concurrently. */
  get capacity(): number {
    return this.#options.concurrency ?? this.#instance.config.WORKER_CONCURRENCY;
  }

  /** The services of this process, for code that is built on the SDK. */
  get instance(): Instance {
    return this.#instance;
  }

  /** Stops taking tasks and requests. Resolves when the running ones have finished. */
  drain(): Promise<void> {
    return excusingCaller(this.#draining.begin().then(() => this.#idle(Number.POSITIVE_INFINITY)));
  }

  /** Resumes taking tasks after drain(). */
  resume(): void {
    if (this.#stopping === undefined) this.#draining.end();
  }

  async #idle(ms: number): Promise<void> {
    await Promise.all([this.#settled(ms), this.#responder.handlers.idle(this.#instance.ports.clock, ms)]);
  }

  async #settled(ms: number): Promise<void> {
    const { clock } = this.#instance.ports;
    const deadline = clock.monotonic() + ms;
    while (this.#intake.running !== 0 && clock.monotonic() < deadline) await sleep(clock, 20);
  }

  /**
   * Waits up to MUSTER_DRAIN_MS for running tasks, requests and listeners, hands back the tasks that are still running
   * (without using up an attempt), leaves the registry and disconnects. A task that runs steps is handed back as soon as
   * its running steps have finished. `await using` calls it at the end of the block.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#leave(this.#instance.config.MUSTER_DRAIN_MS);
    return excusingCaller(this.#stopping);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#instance.whileClockRuns(this.stop());
  }

  async #leave(drainMs: number): Promise<void> {
    const { ports, emitter, listeners } = this.#instance;
    // If a step fails, for example because the broker is down, the remaining steps must run or the process would never
    // exit.
    const step = (loop: string, action: () => Promise<unknown>): Promise<unknown> =>
      action().catch((error) => reportFailure(emitter, loop, error));
    this.#responder.stop();
    listeners.stopDurable();
    const broadcastsStopped = step('stop broadcasts', () => this.#broadcasts.stop());
    const closed = step('stop intake', () => this.#intake.close());
    const uncached = this.#intake.cache.close();
    this.#grace = { since: ports.clock.monotonic(), ms: drainMs };
    this.#stopRequested.abort();
    await closed;
    // While its tasks finish, it must not count as a ready agent of its release, or get the tasks that require its tags.
    if (this.#intake.running > 0 && (this.#options.release !== undefined || this.#options.tags?.length))
      await within(
        ports.clock,
        CLEAN_UP_MS,
        step('drain', () => ports.agents.setDraining(this.#recordId, true, this.#instance.id)),
      );
    await this.#idle(drainMs);
    this.#intake.runner.handBackAll(new Error(`Agent '${this.id}' is stopping.`));
    if (!this.#responder.handlers.isIdle) this.#responder.abandon();
    await Promise.all([
      this.#idle(6000),
      listeners.stop(),
      within(ports.clock, CLEAN_UP_MS, Promise.all([broadcastsStopped, uncached])),
    ]);
    await step('give back', () => this.#intake.release(this.#joinedAt !== 0));
    if (this.#recordId !== this.id) await within(ports.clock, CLEAN_UP_MS, this.#takingOver);
    this.#offReplicaInbox?.();
    for (const off of this.#offs) off();
    await step('stop lease', () => this.#lease.stop());
    // If Redis is unavailable, the lease simply expires.
    await step('leave', async () => {
      if (this.#joinedAt === 0) return;
      await ports.agents.leave(this.#recordId, this.#instance.id, 'stopped');
      emitter.emit('agent.left', { agent: this.#recordId, instance: this.#instance.id, reason: this.#ending });
    });
    leaveAgentQueues(this.#instance, this.id, [...this.#offers.keys()]);
    this.#responder.close();
    await step('close', () => this.#instance.close());
    await step('close connections', () => this.#closePorts());
    this.#offSignals();
    this.#end.resolve(this.#ending);
  }
}

/** Starts the agent of a check or rehearsal, on the client of its sandbox. */
export function startTrialAgent(client: Client, offers: readonly Offer[], concurrency: number): Promise<RunningAgent> {
  return outsideWork(async () => {
    const { ports, config } = client.instance;
    const instance = await openInstance(ports, config, 'trial');
    try {
      return await RunningAgent.start('trial', offers, { concurrency }, instance, async () => undefined);
    } catch (error) {
      await instance.close();
      throw error;
    }
  });
}
