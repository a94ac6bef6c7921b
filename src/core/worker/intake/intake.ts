// Tasks reach an agent from its queues, by assignment and from pick lists, and all of them compete for its slots.
// Sources produce work, the scheduler decides what gets a slot, and the runner runs it. This file connects them;
// docs/internals/architecture.md has the diagram.

import { AsyncLocalStorage } from 'node:async_hooks';
import { inBackground } from '../../../base/async/service.js';
import { toClass } from '../../../base/priority.js';
import type { CoreInstance } from '../../instance.js';
import { shelveTask } from '../../queue/attempt/claim.js';
import { resumeResident } from '../../tasks/cached.js';
import type { ExecutorDeps } from '../attempt/executor.js';
import { MAX_WAITING } from '../attempt/slot-lender.js';
import type { Offer } from '../capability.js';
import { AssignedSource } from './assigned-source.js';
import { ClaimVerifier } from './claim-verifier.js';
import { decline, declineAll } from './decline.js';
import { LazyQueues } from './lazy-queues.js';
import { LentSlots } from './lent-slots.js';
import { LocalTasks, type LocalWork } from './local-tasks.js';
import { LockDemand } from './lock-demand.js';
import { OpenCapabilities } from './open-capabilities.js';
import type { DrainMode } from './pace.js';
import { PickSource } from './pick-source.js';
import { QueueAccess } from './queue-access.js';
import { QueueSource } from './queue-source.js';
import { ReleaseWatch } from './release-watch.js';
import { Residents } from './residents.js';
import { sourcesOf } from './round-robin.js';
import { Scheduler } from './scheduler.js';
import { TaskRunner } from './task-runner.js';
import { WorkflowCache } from './workflow-cache.js';

export interface IntakeOptions {
  readonly instance: CoreInstance;
  readonly agentId: string;
  readonly agentName: string;
  /** The agent's name in traces. */
  readonly service: string;
  readonly release: string | undefined;
  readonly offers: ReadonlyMap<string, Offer>;
  /** How many tasks may run concurrently, and how many of these slots are reserved for P0. */
  readonly capacity: number;
  readonly reserveP0: number;
  readonly drain: DrainMode;
  readonly ackAfterMs: number | undefined;
  readonly attempt: Omit<ExecutorDeps, 'onEnded' | 'waiting' | 'lockDemand' | 'cache' | 'residents'>;
  /** Called with the number of occupied slots whenever it changes. */
  readonly onBusy: (busy: number) => void;
}

export class Intake {
  readonly openCapabilities: OpenCapabilities;
  readonly runner: TaskRunner;
  /** Unset for an agent without a release. */
  readonly releaseWatch: ReleaseWatch | undefined;
  /** Unset unless MUSTER_QUEUES is on-demand. */
  readonly lazy: LazyQueues | undefined;
  readonly cache: WorkflowCache;
  readonly #instance: CoreInstance;
  readonly #tasks = new LocalTasks();
  readonly #scheduler: Scheduler;
  readonly #queues: QueueSource;
  readonly #assigned: AssignedSource;
  readonly #picks: PickSource;
  readonly #verifier: ClaimVerifier;
  readonly #lent: LentSlots;
  readonly #residents: Residents;
  /** A handler that lends its slot starts the next one, which must not inherit its locks, callbacks or other state. */
  readonly #inOwnContext = AsyncLocalStorage.snapshot();
  #isFilling = false;
  #isUpdateDue = false;

  constructor(options: IntakeOptions) {
    const { instance, agentId, agentName, offers, capacity, reserveP0, drain, ackAfterMs } = options;
    const { ports, emitter, config } = instance;
    const { clock } = ports;
    const tasks = this.#tasks;
    const capabilities = [...offers.keys()];
    const sources = sourcesOf(config.MUSTER_PREFIX, agentId, capabilities);
    const scheduler = new Scheduler({ clock, tasks, capabilities, capacity, reserveP0, drain });
    const queues: QueueAccess = new QueueAccess({
      queues: instance.taskQueues,
      sources,
      clock,
      emitter,
      agentId,
      onChange: () => {
        instance.refusals = queues.explanations;
        scheduler.setRefused(capabilities.filter((name) => queues.isRefused(name)));
      },
    });
    const onWork = (work: LocalWork): void => {
      // A whole capability may be waiting for its probe.
      if (openCapabilities.mayBeProbe(work)) scheduler.add(work, true);
      else if (scheduler.shouldPrefetch(work)) void this.runner.prefetch(work);
      else scheduler.add(work);
    };
    const update = (): void => this.#fillSlots();
    const openCapabilities = new OpenCapabilities({ instance, agentId, release: options.release, offers, scheduler });
    const verifier = new ClaimVerifier(instance);
    this.cache = new WorkflowCache(clock, scheduler, config.MUSTER_WORKFLOW_CACHE);
    const maxResidents = options.attempt.maxWaiting || MAX_WAITING;
    this.#residents = new Residents(instance, maxResidents, (names) => openCapabilities.setCrowded(names));
    const attempt: ExecutorDeps = {
      ...options.attempt,
      cache: this.cache,
      residents: this.#residents,
      onEnded: (ended, end) => {
        openCapabilities.ended(ended, end);
        scheduler.handlerEnded(toClass(ended.priority));
      },
      waiting: () => scheduler.slots.lent,
      lockDemand: new LockDemand({ stores: ports, clock, agentId, capabilities, tasks, slots: scheduler.slots }),
    };
    this.#instance = instance;
    this.#scheduler = scheduler;
    this.#verifier = verifier;
    this.openCapabilities = openCapabilities;
    const releaseWatch =
      options.release === undefined ? undefined : new ReleaseWatch(instance, scheduler, options.release, capabilities);
    this.releaseWatch = releaseWatch;
    this.runner = new TaskRunner({
      instance,
      tasks,
      scheduler,
      verifier,
      openCapabilities,
      offers,
      releaseWatch,
      agentName,
      service: options.service,
      attempt,
      ackAfterMs,
      onRetry: (inMs) => this.#picks.expectRetry(inMs),
    });
    const followQueues = (): void => {
      this.#queues.configure();
      update();
    };
    this.lazy = config.MUSTER_QUEUES === 'on-demand' ? new LazyQueues(instance, sources, followQueues) : undefined;
    this.#queues = new QueueSource({
      queues,
      sources,
      lazy: this.lazy,
      scheduler,
      clock,
      emitter,
      maxPayload: config.MUSTER_MAX_PAYLOAD,
      onWork,
      onChange: update,
    });
    this.#assigned = new AssignedSource({
      instance,
      capabilities,
      scheduler,
      onWork,
      onMissed: () => this.runner.lostClaims.onReconnected(),
    });
    this.#picks = new PickSource(instance, agentId, scheduler, this.#assigned);
    this.#lent = new LentSlots({
      agents: ports.agents,
      clock,
      emitter,
      instance: instance.id,
      lent: () => scheduler.slots.lent + tasks.count('prefetched'),
    });
    scheduler.on('work', update);
    scheduler.on('demand', () => this.#queues.fetchSoon());
    scheduler.on('busy', options.onBusy);
    scheduler.on('capabilities', () => void this.#picks.recount());
    scheduler.on('settings', () => {
      this.#queues.configure();
      this.#assigned.updateOpenings();
      update();
    });
    scheduler.on('lent', () => {
      this.#lent.changed();
      this.#assigned.lentChanged();
    });
  }

  /** Starts work in the free slots. Work that arrives meanwhile is found by the same loop instead of a nested call. */
  #fillSlots(): void {
    if (this.#isFilling) return;
    this.#isFilling = true;
    try {
      for (let work = this.#scheduler.next(); work !== undefined; work = this.#scheduler.next())
        void this.#inOwnContext(() => this.#run(work));
    } finally {
      this.#isFilling = false;
    }
    this.#updateSoon();
  }

  /** Tasks arrive and settle in batches, and one update serves a whole batch. */
  #updateSoon(): void {
    if (this.#isUpdateDue) return;
    this.#isUpdateDue = true;
    void Promise.resolve().then(() => {
      this.#isUpdateDue = false;
      this.#update();
    });
  }

  /** Fetches for the slots that are still free, and gives back the work that cannot start. */
  #update(): void {
    this.#queues.update();
    for (const work of this.#scheduler.takeSurplus())
      inBackground(this.#instance.emitter, 'decline', this.#giveBack(work));
    for (const work of this.#scheduler.takeToShelve()) void this.#shelve(work);
    this.#lent.changed();
  }

  async #run(work: LocalWork): Promise<void> {
    this.cache.yieldMemory();
    if (work.resume !== undefined) return work.resume();
    const slot = this.#scheduler.slots.take(work.priority);
    this.openCapabilities.enter(work);
    await this.runner.run(work, slot);
    this.openCapabilities.leave(work);
    if (work.foundNoTask) this.#scheduler.restoreTurn(work);
    else this.#scheduler.taskEnded(work.priority, work.attempt !== undefined);
    slot.free();
  }

  /** Never rejects. */
  async #shelve(work: LocalWork): Promise<void> {
    this.#tasks.remove(work);
    const claimer = { holder: this.#instance.id, isOver: () => this.#scheduler.isStopped };
    await shelveTask(this.#instance, work.delivery!, claimer);
    await this.#picks.recount();
    this.#scheduler.shelved(work);
  }

  async #giveBack(work: LocalWork): Promise<void> {
    const { task, delivery } = work;
    this.#tasks.remove(work);
    if (delivery !== undefined) await this.#queues.prepareReturn(delivery);
    if (task !== undefined) await decline(this.#instance, task.grant, delivery);
    else this.#instance.taskQueues.giveBack(delivery!);
  }

  /** Tasks that have not ended: running, or waiting in their handlers. */
  get running(): number {
    return this.#scheduler.slots.busy + this.#scheduler.slots.lent + this.#residents.size;
  }

  /** The store expects this agent to have the code of a suspended task, and to resume it. */
  recall(id: string): void {
    const attempt = this.#tasks.running(id)?.attempt;
    if (attempt !== undefined) attempt.caching?.recall();
    if (this.cache.recall(id) || attempt !== undefined) return;
    const instance = this.#instance;
    inBackground(
      instance.emitter,
      'drop a handler',
      resumeResident(instance, { id, holder: instance.id, action: 'drop' }),
    );
  }

  /** Begins to read the queues. */
  async start(): Promise<void> {
    if (this.releaseWatch !== undefined) await this.releaseWatch.start();
    if (this.lazy !== undefined) await this.lazy.start();
    await Promise.all([this.#picks.start(), this.#queues.start()]);
  }

  /** Begins to accept assigned tasks, and starts the runner's background checks. */
  open(): void {
    this.runner.start();
    this.#assigned.start();
  }

  /** Call it after each join: the registry has forgotten the agent's openings and lent slots. */
  joined(): void {
    this.#lent.joined();
    this.#assigned.rewriteOpenings();
  }

  /** Call it if the lease may have expired unnoticed. Each task is then verified before it starts. */
  doubtClaims(): void {
    this.#verifier.doubtAll();
  }

  /** Stops taking tasks and gives back those that have not started. Running tasks continue. Never rejects. */
  stop(): Promise<void> {
    this.#scheduler.setStopped(true);
    return this.#queues.settled();
  }

  /** Takes tasks again after stop(). */
  resume(): void {
    this.#scheduler.setStopped(false);
  }

  /** Stops permanently. Resolves once the store assigns no more tasks. */
  async close(): Promise<void> {
    this.openCapabilities.stop();
    this.#verifier.close();
    this.lazy?.stop();
    this.#picks.stop();
    await Promise.all([this.stop(), this.#assigned.close(), this.releaseWatch?.stop()]);
  }

  /** Call it after the last attempt. `hasJoined`: the store may still list tasks for this agent, which are declined. */
  async release(hasJoined: boolean): Promise<void> {
    this.runner.stop();
    this.#assigned.disconnect();
    try {
      if (hasJoined) await declineAll(this.#instance);
    } finally {
      this.#lent.stop();
    }
  }
}
