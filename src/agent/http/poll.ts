// One long poll of an HTTP agent. It first claims tasks that are already queued. If there are none, it consumes from
// the agent's queues until a task arrives or the poll times out.

import { reportFailure } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import type { Cancel } from '../../base/time/clock.js';
import type { Instance } from '../../features/instance.js';
import type { RegistryChange } from '../../features/registry/store.js';
import type { RoundRobin, Source } from '../intake/round-robin.js';
import { BatchFetcher } from './batch-fetcher.js';
import { DeliveryClaimer } from './claim-delivery.js';
import type { HttpTask } from './claimed-task.js';
import type { InputCheck } from './input-check.js';
import { type HttpOpenCapabilities, PROBE_RETRY_MS, type ProbePermit } from './open-capabilities.js';
import type { QueueWaiter, SharedConsumers } from './shared-consumers.js';

export interface HttpPollDeps {
  readonly agentId: string;
  /** The agent's instance, for which tasks are claimed. */
  readonly holder: string;
  readonly sources: readonly Source[];
  readonly turns: RoundRobin;
  readonly consumers: SharedConsumers;
  readonly openCapabilities: HttpOpenCapabilities;
  readonly checkInput: InputCheck | undefined;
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
  readonly #paused = new Set<string>();
  /** The queues that this poll is consuming, each with the function that stops consuming it. */
  readonly #joined = new Map<string, Cancel>();
  /** The claim in progress. */
  #claiming: Promise<void> | undefined;
  #cancelProbe: Cancel = () => undefined;
  #state: 'running' | 'ended' | 'lost' = 'running';
  #onEnd: () => void = () => undefined;

  constructor(instance: Instance, deps: HttpPollDeps) {
    this.#instance = instance;
    this.#deps = deps;
    const { agentId, holder, holding, openCapabilities, checkInput } = deps;
    const isOver = (): boolean => this.#state !== 'running';
    const isPaused = (capability: string): boolean => this.#paused.has(capability);
    this.#claimer = new DeliveryClaimer(instance, {
      agentId,
      holder,
      holding,
      openCapabilities,
      checkInput,
      isPaused,
      isOver,
    });
  }

  get claimed(): readonly HttpTask[] {
    return this.#claimer.claimed;
  }

  /** Resolves once tasks are claimed or the poll times out. */
  async run(): Promise<PollOutcome> {
    const { signal, replaced, draining, waitMs } = this.#deps;
    const { clock, agents } = this.#instance.ports;
    const end = (): void => this.#end();
    for (const one of [signal, replaced]) one.addEventListener('abort', end);
    if (this.#isAbandoned) end();
    const cleanUps: Cancel[] = [clock.after(waitMs, end), this.#renewLease()];
    try {
      for (const name of await agents.paused()) this.#paused.add(name);
      if (!draining) await this.#claimAvailable();
      if (this.claimed.length === 0) {
        await this.#wait(cleanUps);
        // More tasks may have arrived together with the one that ended the wait.
        if (this.claimed.length > 0) await this.#claimAvailable();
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
    const fetcher = new BatchFetcher(this.#instance.taskQueues, turns);
    while (this.claimed.length < max && !this.#isAbandoned) {
      let deliveries: Delivery[];
      try {
        deliveries = await fetcher.next(max - this.claimed.length, this.#unavailable());
        // Only capabilities with an open breaker may have tasks left.
        if (deliveries.length === 0) return await this.#claimProbe();
      } catch (error) {
        // Tasks that are already claimed must reach the agent, so throw only if there are none.
        if (this.claimed.length === 0) throw error;
        return;
      }
      if (this.#isAbandoned) for (const delivery of deliveries) delivery.requeue();
      else await this.#claimer.claimAll(deliveries);
    }
  }

  async #wait(cleanUps: Cancel[]): Promise<void> {
    const { agents } = this.#instance.ports;
    cleanUps.push(
      await agents.onChange((change) => this.#onRegistryChange(change)),
      this.#deps.openCapabilities.onChange(() => this.#onBreakerChange()),
      () => this.#cancelProbe(),
    );
    if (this.#state !== 'running') return;
    const ended = new Promise<void>((resolve) => {
      this.#onEnd = resolve;
    });
    this.#onBreakerChange();
    await ended;
    await this.#claiming;
  }

  #isWanted(capability: string): boolean {
    return !this.#paused.has(capability) && !this.#deps.excluded.includes(capability);
  }

  /** The capabilities that are currently excluded, paused, or blocked by an open breaker. */
  #unavailable(): ReadonlySet<string> {
    const { offered, openCapabilities } = this.#deps;
    return new Set(
      offered.filter((name) => !this.#isWanted(name) || openCapabilities.isBlocked(this.#claimer.capability(name))),
    );
  }

  /** Claims one task as the probe of an open breaker, if one is due. */
  async #claimProbe(): Promise<void> {
    const { offered, openCapabilities, turns } = this.#deps;
    const claim = (delivery: Delivery, permit: ProbePermit) => this.#claimer.claimProbe(delivery, permit);
    for (const name of offered) {
      if (this.#isWanted(name) && (await openCapabilities.claimProbe(this.#claimer.capability(name), turns, claim)))
        return;
    }
  }

  #onBreakerChange(): void {
    if (this.#state !== 'running') return;
    this.#updateQueues();
    this.#scheduleProbe(0);
  }

  /** Looks for a probe task when the first breaker is due, but no sooner than `minDelayMs`. */
  #scheduleProbe(minDelayMs: number): void {
    const { offered, openCapabilities, draining } = this.#deps;
    this.#cancelProbe();
    const waits = offered
      .filter((name) => this.#isWanted(name))
      .map((name) => openCapabilities.probeIn(this.#claimer.capability(name)))
      .filter((ms) => ms !== undefined);
    if (waits.length === 0 || draining || this.#state !== 'running') return;
    this.#cancelProbe = this.#instance.ports.clock.after(Math.max(minDelayMs, Math.min(...waits)), () => {
      if (this.busy) return this.#scheduleProbe(PROBE_RETRY_MS);
      const claiming = this.#claimProbe().catch((error) => this.#report('probe', error));
      void this.#track(claiming).then(() => {
        this.#deps.consumers.distributePending();
        this.#scheduleProbe(PROBE_RETRY_MS);
      });
    });
  }

  /**
   * Consumes from the inbox and the queues of the available capabilities, unless the poll has ended or the agent is
   * draining.
   */
  #updateQueues(): void {
    const { sources, draining, consumers } = this.#deps;
    const unavailable = this.#unavailable();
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

  #track(claiming: Promise<void>): Promise<void> {
    this.#claiming = claiming.then(() => {
      this.#claiming = undefined;
      // End immediately, so that no further message is passed to this poll.
      if (this.claimed.length > 0) this.#end();
    });
    return this.#claiming;
  }

  #onRegistryChange(change: RegistryChange): void {
    const { agentId, holder } = this.#deps;
    if (change.kind === 'draining' && change.agent_id === agentId) this.#end();
    if (change.kind === 'left' && change.instance === holder) this.#end('lost');
    if (change.kind !== 'paused' && change.kind !== 'resumed') return;
    const { capability } = change;
    if (change.kind === 'paused') this.#paused.add(capability);
    else this.#paused.delete(capability);
    if (this.#joined.size > 0) this.#onBreakerChange();
  }

  #report(loop: string, error: unknown): void {
    reportFailure(this.#instance.emitter, loop, error);
  }
}
