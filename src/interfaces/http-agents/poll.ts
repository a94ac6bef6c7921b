// One long poll of an HTTP agent. It first claims tasks that are already queued. If there are none, it consumes from
// the agent's queues until a task arrives or the poll times out.

import type { Instance } from '../../app/instance.js';
import type { HttpTask } from '../../app/manager/on-behalf/claimed-task.js';
import type { InputCheck } from '../../app/manager/on-behalf/input-check.js';
import { reportFailure } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import { agentOf } from '../../base/instances.js';
import type { Cancel } from '../../base/time/clock.js';
import { ownProbeIn } from '../../core/policies/breakers/capability.js';
import { breakerOwner } from '../../core/policies/breakers/owner.js';
import { NO_PICKS, type PickCounts } from '../../core/policies/routing/pick-lists.js';
import type { CapabilityRecord } from '../../core/registry/contract.js';
import type { RegistryChange } from '../../core/registry/store.js';
import { affectsStanding } from '../../core/worker/intake/release-watch.js';
import type { RoundRobin, Source } from '../../core/worker/intake/round-robin.js';
import { BatchFetcher, type Fetched } from './batch-fetcher.js';
import { DeliveryClaimer } from './claim-delivery.js';
import type { QueueWaiter, SharedConsumers } from './shared-consumers.js';

const WATCH_PICKS_MS = 1000;

export interface HttpPollDeps {
  /** The id of its record, which for a replica differs from that of the agent. */
  readonly agentId: string;
  /** The agent's instance, for which tasks are claimed. */
  readonly holder: string;
  readonly sources: readonly Source[];
  readonly isReplica: boolean;
  /** Set if `sources` lack the inbox of the agent's id, so that no message announces an addressed task. */
  readonly watchesPicks: boolean;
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
  #hasPicks = false;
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
      // Another process may have taken over an inbox that a replica reads. Its next claim finds that out.
      onUnfit: async () => (deps.isReplica ? this.#end() : this.#checkStanding()),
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
        if (this.claimed.length > 0 || this.#hasPicks) await this.#claimAvailable();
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
    const { turns, max } = this.#deps;
    if (this.claimed.length >= max || this.#isAbandoned || this.#isDraining) return;
    const picks = await this.#countPicks();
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
      const empty = await this.#claimer.claimAll(fetched, this.#available(picks.capabilities));
      for (const one of empty) fetcher.wasEmpty(one);
    }
  }

  /** Each listed task also has a message, or gets one, so a failure only changes the order. */
  #countPicks(): Promise<PickCounts> {
    const { holder, offered } = this.#deps;
    return this.#instance.ports.tasks
      .countPicks({ agent: agentOf(holder), holder, capabilities: this.#available(offered) })
      .catch((error) => {
        this.#report('claim', error);
        return NO_PICKS;
      });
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
    if (this.#deps.watchesPicks && !this.#isDraining) cleanUps.push(this.#watchPicks());
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    this.#onBreakerChange();
    await ended;
    await this.#claiming;
  }

  /** Ends the wait once a task is in the agent's pick lists. */
  #watchPicks(): Cancel {
    const { clock } = this.#instance.ports;
    const check = async (): Promise<void> => {
      const { started, addressed } = await this.#countPicks();
      if (this.#state !== 'running') return;
      this.#hasPicks = [...started, ...addressed].some((count) => count > 0);
      if (this.#hasPicks) this.#end();
      else cancel = clock.after(WATCH_PICKS_MS, () => void check());
    };
    let cancel = clock.after(WATCH_PICKS_MS, () => void check());
    return () => cancel();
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
    this.#claiming = this.#claimer.claim(delivery).then(() => {
      this.#claiming = undefined;
      // End immediately, so that no further message is passed to this poll.
      if (this.claimed.length > 0) this.#end();
    });
    return this.#claiming;
  }

  #onRegistryChange(change: RegistryChange): void {
    const { agentId, holder, release, offered: capabilities } = this.#deps;
    if (release !== undefined && affectsStanding(change, { release, capabilities, superseded: this.#superseded }))
      void this.#checkStanding();
    // The process that has the agent's id decides which inboxes a replica reads.
    if (this.#deps.isReplica && change.kind === 'joined' && change.agent.agent_id === agentOf(holder)) this.#end();
    if (change.kind === 'draining' && change.agent_id === agentId) this.#end();
    if (change.kind === 'left' && change.instance === holder) this.#end('lost');
  }

  #report(loop: string, error: unknown): void {
    reportFailure(this.#instance.emitter, loop, error);
  }
}
