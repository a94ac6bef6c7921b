// One long poll of an HTTP agent. It first claims tasks that are already queued. If there are none, it consumes from
// the agent's queues and watches its pick lists, until it has a task or the poll times out.

import type { Instance } from '../../app/instance.js';
import type { HttpTask } from '../../app/manager/on-behalf/claimed-task.js';
import type { InputCheck } from '../../app/manager/on-behalf/input-check.js';
import { repeat, reportFailure } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import { propertyOf } from '../../base/errors/record.js';
import { agentOf, OVER_HTTP } from '../../base/instances.js';
import type { Cancel } from '../../base/time/clock.js';
import { ownProbeIn } from '../../core/policies/breakers/capability.js';
import { breakerOwner } from '../../core/policies/breakers/owner.js';
import { shelveTask } from '../../core/queue/attempt/claim.js';
import { countPicks } from '../../core/queue/routing/pick.js';
import { NO_PICKS, type PickCounts, RECOUNT_MS } from '../../core/queue/routing/pick-lists.js';
import type { CapabilityRecord } from '../../core/registry/contract.js';
import type { RegistryChange } from '../../core/registry/store.js';
import { affectsStanding } from '../../core/worker/intake/release-watch.js';
import type { RoundRobin, Source } from '../../core/worker/intake/round-robin.js';
import { BatchFetcher, type Fetched } from './batch-fetcher.js';
import { DeliveryClaimer } from './claim-delivery.js';
import type { QueueWaiter, SharedConsumers } from './shared-consumers.js';

/** How many messages of an inbox are moved to the agent's list together. */
const SHELVE_BATCH = 128;

export interface HttpPollDeps {
  /** The id of its record, which for a replica differs from that of the agent. */
  readonly agentId: string;
  /** The agent's instance, for which tasks are claimed. */
  readonly holder: string;
  readonly sources: readonly Source[];
  readonly isReplica: boolean;
  readonly turns: RoundRobin;
  readonly consumers: SharedConsumers;
  readonly checkInput: InputCheck | undefined;
  readonly release: string | undefined;
  /** As registered. */
  readonly capabilities: readonly CapabilityRecord[];
  /** All capabilities that the agent offers. */
  readonly offered: readonly string[];
  /** The offered capabilities that this claim does not request. */
  readonly excluded: readonly string[];
  /** The ids of the tasks that the agent reports as running. */
  readonly holding: readonly string[];
  readonly max: number;
  readonly draining: boolean;
  readonly waitMs: number;
  readonly leaseMs: number;
  /** Aborts when the agent disconnects. */
  readonly signal: AbortSignal;
  /** Aborts when a newer claim of the agent begins. */
  readonly replaced: AbortSignal;
}

/**
 * 'lost': the agent's lease has expired, and it must register again. 'replaced': a newer claim of the agent gets the
 * claimed tasks.
 */
export type PollOutcome = 'done' | 'lost' | 'replaced';

export class HttpPoll implements QueueWaiter {
  readonly #claimer: DeliveryClaimer;
  readonly #instance: Instance;
  readonly #deps: HttpPollDeps;
  /** The queues that this poll is consuming, each with the function that stops consuming it. */
  readonly #joined = new Map<string, Cancel>();
  /** The claim in progress. */
  #claiming: Promise<void> | undefined;
  #cancelProbe: Cancel = () => undefined;
  #state: 'running' | 'ended' | 'lost' = 'running';
  #isDraining: boolean;
  /** The pick lists may have changed since they were counted. */
  #mayHavePicks = false;
  /** The wait has ended with tasks of the lists, which were claimed in order with all others. */
  #hasPicked = false;
  /** The capabilities whose new work goes to another release. */
  #superseded: readonly string[] = [];
  #onEnd: () => void = () => undefined;

  constructor(instance: Instance, deps: HttpPollDeps) {
    this.#instance = instance;
    this.#deps = deps;
    this.#isDraining = deps.draining;
    const { holder, holding, checkInput } = deps;
    const isOver = (): boolean => this.#state !== 'running';
    this.#claimer = new DeliveryClaimer(instance, {
      agentId: agentOf(holder),
      holder,
      holding,
      checkInput,
      released: deps.release === undefined ? undefined : deps.capabilities,
      isOver,
      onUnfit: () => this.#checkStanding(),
      onDraining: () => {
        this.#isDraining = true;
        this.#end();
      },
    });
  }

  get claimed(): readonly HttpTask[] {
    return this.#claimer.claimed;
  }

  /** Resolves once tasks are claimed or the poll times out. */
  async run(): Promise<PollOutcome> {
    const { signal, replaced, waitMs } = this.#deps;
    const { clock } = this.#instance.ports;
    const end = (): void => this.#end();
    for (const one of [signal, replaced]) one.addEventListener('abort', end);
    if (this.#isAbandoned) end();
    const cleanUps: Cancel[] = [clock.after(waitMs, end), this.#renewLease()];
    try {
      if (this.#deps.release !== undefined) await this.#checkStanding();
      await this.#claimAvailable();
      if (this.claimed.length === 0) {
        await this.#wait(cleanUps);
        // More tasks may have arrived together with the one that ended the wait.
        if (this.claimed.length > 0 && !this.#hasPicked) await this.#claimAvailable();
      }
    } finally {
      for (const one of [signal, replaced]) one.removeEventListener('abort', end);
      for (const cleanUp of cleanUps) cleanUp();
    }
    if (replaced.aborted) return 'replaced';
    return this.#state === 'lost' ? 'lost' : 'done';
  }

  /** Whether the client has stopped waiting for the result of this poll. */
  get #isAbandoned(): boolean {
    return this.#deps.signal.aborted || this.#deps.replaced.aborted;
  }

  #end(state: 'ended' | 'lost' = 'ended'): void {
    if (this.#state === 'running') this.#state = state;
    if (this.#joined.size > 0) this.#updateQueues();
    this.#onEnd();
  }

  /** While the agent waits, the open connection counts as its heartbeat. */
  #renewLease(): Cancel {
    const { clock, agents } = this.#instance.ports;
    const { holder, leaseMs } = this.#deps;
    let cancel: Cancel = () => undefined;
    const next = (): void => {
      cancel = clock.after(leaseMs / 3, () => {
        agents.beat(holder, leaseMs).then(
          (outcome) => {
            if (outcome === 'lost') this.#end('lost');
          },
          (error) => this.#report('lease', error),
        );
        next();
      });
    };
    next();
    return () => cancel();
  }

  /** Claims up to `max` of the tasks that are queued now. */
  async #claimAvailable(): Promise<void> {
    if (this.claimed.length >= this.#deps.max || this.#isAbandoned || this.#isDraining) return;
    await this.#shelveInboxes();
    await this.#claimInOrder(await this.#countPicks());
  }

  async #claimInOrder(picks: PickCounts): Promise<void> {
    const { turns, max, offered } = this.#deps;
    const fetcher = new BatchFetcher(this.#instance.taskQueues, turns, picks);
    while (this.claimed.length < max && !this.#isAbandoned && !this.#isDraining) {
      let fetched: Fetched[];
      try {
        // One at a time while a probe is due, since the first task blocks its capability.
        const count = [...this.#probeWaits().values()].includes(0) ? 1 : max - this.claimed.length;
        fetched = await fetcher.next(count, this.#unread());
        if (fetched.length === 0) return;
      } catch (error) {
        // Tasks that are already claimed must reach the agent, so throw only if there are none.
        if (this.claimed.length === 0) throw error;
        return;
      }
      if (this.#isAbandoned) {
        for (const one of fetched) if (!('kind' in one)) one.requeue();
        return;
      }
      const empty = await this.#claimer.claimAll(fetched, this.#available(offered));
      for (const one of empty) fetcher.wasEmpty(one);
    }
  }

  /** An inbox has all classes, so its tasks move to the agent's list, which orders them. */
  async #shelveInboxes(): Promise<void> {
    const { holder, sources } = this.#deps;
    const claimer = { holder, isOver: () => this.#state !== 'running' };
    for (const { queue } of sources.filter(({ capability }) => capability === undefined)) {
      // The first message shows how many follow. Those that arrive later are left to the next poll.
      let left: number | undefined;
      while (left !== 0 && !this.#isAbandoned) {
        const count = Math.min(left ?? 1, SHELVE_BATCH);
        const { deliveries, remaining } = await this.#instance.taskQueues.take(queue, count, left).catch((error) => {
          // A queue without a leader must not keep the agent from the others.
          if (propertyOf(propertyOf(error, 'details'), 'queue') === undefined) throw error;
          this.#report('claim', error);
          return { deliveries: [], remaining: 0 };
        });
        await Promise.all(deliveries.map((delivery) => shelveTask(this.#instance, delivery, claimer)));
        left = Math.min(remaining, (left ?? Infinity) - count);
      }
    }
  }

  /** After a failure the queues are still read, and the lists are counted again soon. */
  #countPicks(): Promise<PickCounts> {
    const { holder, offered } = this.#deps;
    const scope = { agent: agentOf(holder), holder, capabilities: this.#available(offered) };
    return countPicks(this.#instance, scope).then(
      ({ counts }) => counts,
      (error) => {
        this.#report('claim', error);
        return NO_PICKS;
      },
    );
  }

  #available(capabilities: readonly string[]): string[] {
    const unavailable = this.#unavailable();
    return capabilities.filter((name) => !unavailable.has(name));
  }

  async #wait(cleanUps: Cancel[]): Promise<void> {
    const { agents } = this.#instance.ports;
    cleanUps.push(
      await agents.onChange((change) => this.#onRegistryChange(change)),
      this.#instance.breakers.known.onChange(() => this.#onBreakerChange()),
      () => this.#cancelProbe(),
    );
    if (this.#state !== 'running') return;
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    this.#onBreakerChange();
    if (!this.#isDraining) await this.#watchPicks(cleanUps);
    await ended;
    await this.#claiming;
  }

  /** Counts the pick lists whenever the store sends a notice, and regularly in case one is lost. */
  async #watchPicks(cleanUps: Cancel[]): Promise<void> {
    const { ports, emitter } = this.#instance;
    const { holder, isReplica } = this.#deps;
    const recount = async (): Promise<void> => this.#recount();
    const options = { clock: ports.clock, emitter, everyMs: RECOUNT_MS };
    const poll = repeat('picks', recount, options);
    cleanUps.push(() => void poll.stop());
    try {
      for (const name of isReplica ? [holder, OVER_HTTP + agentOf(holder)] : [holder])
        cleanUps.push(await ports.tasks.onNotice(name, ({ kind }) => kind === 'picks' && this.#recount()));
    } catch (error) {
      this.#report('claim', error);
    }
    void poll.start();
  }

  /** One claim runs at a time, so a notice waits for the one in progress. */
  #recount(): void {
    this.#mayHavePicks = this.#state === 'running';
    if (!this.#mayHavePicks || this.#claiming !== undefined) return;
    this.#mayHavePicks = false;
    const pick = async (): Promise<void> => {
      const picks = await this.#countPicks();
      if (picks === NO_PICKS || this.#state !== 'running') return;
      await this.#claimInOrder(picks).catch((error) => this.#report('claim', error));
      this.#hasPicked = this.claimed.length > 0;
    };
    void this.#track(pick()).then(() => this.#deps.consumers.distributePending());
  }

  #track(claiming: Promise<void>): Promise<void> {
    this.#claiming = claiming.then(() => {
      this.#claiming = undefined;
      // End immediately, so that no further message is passed to this poll.
      if (this.claimed.length > 0) this.#end();
      else if (this.#mayHavePicks) this.#recount();
    });
    return this.#claiming;
  }

  /** By capability whose breaker for this agent is open: the ms until it allows a probe. */
  #probeWaits(): Map<string, number> {
    const { offered, holder } = this.#deps;
    const { agent } = breakerOwner(this.#instance.registry, holder);
    const waits = new Map<string, number>();
    for (const capability of offered) {
      const ms = ownProbeIn(this.#instance.breakers, { capability, agent });
      if (ms !== undefined) waits.set(capability, ms);
    }
    return waits;
  }

  /** The capabilities that are excluded, or blocked by the agent's breaker. The store enforces all other obstacles. */
  #unavailable(): ReadonlySet<string> {
    const blocked = [...this.#probeWaits()].filter(([, ms]) => ms > 0).map(([capability]) => capability);
    return new Set([...this.#deps.excluded, ...blocked]);
  }

  /** The capabilities whose queues the poll does not read. */
  #unread(): ReadonlySet<string> {
    return new Set([...this.#unavailable(), ...this.#superseded]);
  }

  /** The store refuses the claims of a superseded agent, so a failure costs only messages. Never rejects. */
  async #checkStanding(): Promise<void> {
    const { release, holder, offered } = this.#deps;
    if (release === undefined) return;
    try {
      this.#superseded = await this.#instance.ports.releases.superseded(holder, offered);
      if (this.#joined.size > 0) this.#updateQueues();
    } catch (error) {
      this.#report('release', error);
    }
  }

  #onBreakerChange(): void {
    this.#cancelProbe();
    if (this.#state !== 'running') return;
    const nextMs = Math.min(...[...this.#probeWaits().values()].filter((ms) => ms > 0));
    if (Number.isFinite(nextMs))
      this.#cancelProbe = this.#instance.ports.clock.after(nextMs, () => this.#onBreakerChange());
    this.#updateQueues();
  }

  /**
   * Consumes from the inbox and the queues of the available capabilities, unless the poll has ended or the agent is
   * draining.
   */
  #updateQueues(): void {
    const { sources, draining, consumers } = this.#deps;
    const unavailable = this.#unread();
    for (const { queue, capability } of sources) {
      const isWanted =
        this.#state === 'running' && !draining && (capability === undefined || !unavailable.has(capability));
      if (isWanted && !this.#joined.has(queue)) this.#joined.set(queue, consumers.join(queue, this));
      if (!isWanted) {
        this.#joined.get(queue)?.();
        this.#joined.delete(queue);
      }
    }
  }

  get busy(): boolean {
    return this.#claiming !== undefined;
  }

  handle(delivery: Delivery): Promise<void> {
    return this.#track(this.#claimer.claim(delivery));
  }

  #onRegistryChange(change: RegistryChange): void {
    const { agentId, holder, release, offered: capabilities } = this.#deps;
    if (release !== undefined && affectsStanding(change, { release, capabilities, superseded: this.#superseded }))
      void this.#checkStanding();
    if (change.kind === 'draining' && change.agent_id === agentId) this.#end();
    if (change.kind === 'left' && change.instance === holder) this.#end('lost');
  }

  #report(loop: string, error: unknown): void {
    reportFailure(this.#instance.emitter, loop, error);
  }
}
