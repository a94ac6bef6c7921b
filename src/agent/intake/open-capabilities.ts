// Decides which capabilities an agent currently accepts. A capability is blocked while an operator has paused it, or
// while the agent's or the fleet's circuit breaker is open. An open breaker admits one task as a probe. Also records
// the results of attempts for the breakers.

import { reportFailure } from '../../base/async/service.js';
import type { Delivery } from '../../base/bus/port.js';
import type { PriorityClass } from '../../base/priority.js';
import type { Cancel } from '../../base/time/clock.js';
import { count, namesOf, openOf, probesOf, rulesOf, triedIn } from '../../features/breakers/capability.js';
import type { CountedResult } from '../../features/breakers/counted.js';
import { Repeats } from '../../features/breakers/repeats.js';
import type { Probe } from '../../features/breakers/store.js';
import type { Instance } from '../../features/instance.js';
import { CapabilityPaused } from '../../features/registry/errors.js';
import type { RegistryChange } from '../../features/registry/store.js';
import type { EndedAttempt } from '../../features/tasks/attempts/settle.js';
import type { TaskMessage } from '../../features/tasks/contract.js';
import type { TaskQueues } from '../../features/tasks/dispatch/packs/unpacker.js';
import { breakerResult } from '../../features/tasks/rules/attempt-result.js';
import { undoneBy } from '../../features/tasks/rules/of-workflow.js';
import { type AttemptEnd, policyOf } from '../../features/tasks/rules/verdict.js';
import type { Offer } from '../capability.js';
import { Work } from './local-tasks.js';
import { classOf, RoundRobin, type Source } from './round-robin.js';
import type { Scheduler } from './scheduler.js';
import type { Slot } from './slots.js';
import { TenantGates } from './tenant-gates.js';

/** The interval between checks for a task that can serve as the probe. */
const PROBE_POLL_MS = 1000;
/** The retry delay of a task that is addressed to an agent while its capability is paused. */
export const PAUSED_RETRY_MS = 5000;
/**
 * A probe is due for all agents at the same time. Jitter spreads them out, and the agent whose probe failed last goes
 * last.
 */
const PROBE_JITTER_MS = 100;
const LAST_PROBER_DELAY_MS = 700;
/** How long a probe passes over stale messages and the tasks of failing tenants, to find a task that can show a recovery. */
export const PROBE_SEARCH_MS = 5000;

export interface OpenCapabilitiesDeps {
  readonly instance: Instance;
  readonly agentId: string;
  readonly offers: ReadonlyMap<string, Offer>;
  readonly queues: TaskQueues;
  readonly sources: readonly Source[];
  readonly scheduler: Scheduler;
}

interface Gate {
  readonly offer: Offer;
  readonly fleet: string;
  readonly own: string;
  /** Repeated failures of one task count only once in a window. */
  readonly failures: Repeats;
  paused: boolean;
  isBlocked: boolean;
  /** The classes for which a due probe waits for a slot. */
  readonly awaited: Set<PriorityClass>;
  isReservingProbe: boolean;
  timer: Cancel | undefined;
  probe: RunningProbe | undefined;
  /** By task: probes that still run without a reservation. A late success closes the breaker. */
  readonly expired: Map<string, readonly Probe[]>;
  /** The tenant whose task failed the previous probe. */
  suspect?: string | undefined;
}

interface RunningProbe {
  readonly probes: readonly Probe[];
  readonly delivery?: Delivery | undefined;
  task?: string;
  tenant?: string | undefined;
  /** Until this monotonic time, the probe may defer its task and take the next one. */
  readonly searchUntil?: number;
  isPassedOver?: boolean;
}

export class OpenCapabilities {
  readonly #deps: OpenCapabilitiesDeps;
  readonly #gates = new Map<string, Gate>();
  readonly #roundRobin: RoundRobin;
  readonly #tenants: TenantGates;
  #unsubscribe: Cancel | undefined;
  #stopped = false;

  constructor(deps: OpenCapabilitiesDeps) {
    this.#deps = deps;
    this.#roundRobin = new RoundRobin(deps.sources);
    this.#tenants = new TenantGates(deps.instance.breakers);
    for (const [name, offer] of deps.offers) {
      const [fleet, own] = namesOf({ capability: name, agent: deps.agentId });
      const idle = {
        paused: false,
        isBlocked: false,
        awaited: new Set<PriorityClass>(),
        isReservingProbe: false,
        timer: undefined,
        probe: undefined,
        expired: new Map(),
      };
      this.#gates.set(name, { offer, fleet, own, failures: new Repeats(deps.instance.ports.clock), ...idle });
    }
  }

  /** Loads the paused capabilities and the open breakers, and subscribes to breaker changes. */
  async start(): Promise<void> {
    const { ports, breakers } = this.#deps.instance;
    const [paused] = await Promise.all([ports.agents.paused(), breakers.start()]);
    for (const name of paused) if (this.#gates.has(name)) this.#gates.get(name)!.paused = true;
    this.#unsubscribe = breakers.known.onChange((name) => {
      for (const gate of this.#gates.values()) if (gate.fleet === name || gate.own === name) this.#refresh(gate);
    });
    for (const gate of this.#gates.values()) this.#refresh(gate);
  }

  /** Applies the complete list of paused capabilities. */
  follow(paused: readonly string[]): void {
    for (const [name, gate] of this.#gates) {
      if (gate.paused === paused.includes(name)) continue;
      gate.paused = !gate.paused;
      this.#refresh(gate);
    }
  }

  onChange(change: RegistryChange): void {
    if (change.kind !== 'paused' && change.kind !== 'resumed') return;
    const gate = this.#gates.get(change.capability);
    if (gate === undefined) return;
    gate.paused = change.kind === 'paused';
    this.#refresh(gate);
  }

  #openBreakers(gate: Gate): readonly string[] {
    return openOf(this.#deps.instance.breakers, this.#scopeOf(gate));
  }

  #scopeOf({ offer }: Gate, tenant?: string) {
    return { capability: offer.name, agent: this.#deps.agentId, tenant };
  }

  /** Blocks or unblocks the capability, and schedules its probe. */
  #refresh(gate: Gate): void {
    const { breakers, ports } = this.#deps.instance;
    const open = this.#openBreakers(gate);
    const isBlocked = gate.paused || open.length > 0;
    gate.timer?.();
    gate.timer = undefined;
    const wait = triedIn(breakers, open);
    if (open.length > 0 && !gate.paused && !this.#stopped && wait !== undefined) {
      const wasLastProber = breakers.known.state(gate.fleet)?.by.startsWith(`${this.#deps.instance.id}#`) === true;
      const jitter = ports.random() * PROBE_JITTER_MS + (wasLastProber ? LAST_PROBER_DELAY_MS : 0);
      this.#scheduleProbe(gate, wait + jitter);
    }
    if (isBlocked === gate.isBlocked) return;
    gate.isBlocked = isBlocked;
    this.#deps.scheduler.setPaused(gate.offer.name, isBlocked);
  }

  #scheduleProbe(gate: Gate, ms: number): void {
    gate.timer?.();
    gate.timer = this.#deps.instance.ports.clock.after(ms, () => {
      gate.timer = undefined;
      this.#probeWhenReady(gate).catch((error) => {
        reportFailure(this.#deps.instance.emitter, 'probe', error);
        if (!this.#stopped) this.#scheduleProbe(gate, PROBE_POLL_MS);
      });
    });
  }

  /** Runs one task as the probe in the next free slot, if a task waits and no other agent is probing. */
  async #probeWhenReady(gate: Gate): Promise<void> {
    const { queues, scheduler, instance } = this.#deps;
    if (gate.paused || this.#stopped) return;
    if (gate.probe !== undefined) {
      if (triedIn(instance.breakers, this.#openBreakers(gate)) !== 0) return this.#refresh(gate);
      await this.#expireProbe(gate, gate.probe);
    }
    // Reserve the probe only if a task waits: a reserved probe that is given back blocks other agents for a second.
    const priority = scheduler.isStopped ? undefined : await this.#roundRobin.firstWaiting(queues, gate.offer.name);
    // The checks continue during the wait for a slot, since a P0 task may arrive and find a reserved slot free.
    if (gate.timer === undefined && !this.#stopped && this.#openBreakers(gate).length > 0)
      this.#scheduleProbe(gate, PROBE_POLL_MS);
    if (priority === undefined || gate.awaited.has(priority)) return;
    gate.awaited.add(priority);
    const slot = await scheduler.slots.acquire(priority);
    gate.awaited.delete(priority);
    await this.#startProbe(gate, priority, slot);
  }

  /**
   * The probe has lost its reservation, usually because it outlasted `maxOpenMs`. It must not block the next one: its
   * handler may hang, or wait for a task of the same capability.
   */
  async #expireProbe(gate: Gate, { probes, task, tenant, isPassedOver }: RunningProbe): Promise<void> {
    gate.probe = undefined;
    gate.suspect = tenant;
    if (task !== undefined && isPassedOver !== true) gate.expired.set(task, probes);
    else for (const probe of probes) await probe.end('released');
  }

  /** Frees the slot unless a probe starts in it. */
  async #startProbe(gate: Gate, priority: PriorityClass, slot: Slot): Promise<void> {
    const { queues, scheduler } = this.#deps;
    const { name } = gate.offer;
    const mayStart = (): boolean => !scheduler.isStopped && !gate.paused;
    if (!mayStart() || gate.isReservingProbe || gate.probe !== undefined || this.#openBreakers(gate).length === 0)
      return slot.free();
    gate.isReservingProbe = true;
    let probes: readonly Probe[] | undefined;
    let isStarted = false;
    try {
      probes = await this.#reserveProbes(gate);
      const delivery = probes === undefined ? undefined : await this.#roundRobin.getMostUrgent(queues, name, priority);
      if (probes === undefined || delivery === undefined) return;
      if (!mayStart()) return void delivery.requeue();
      isStarted = true;
      const searchUntil = this.#deps.instance.ports.clock.monotonic() + PROBE_SEARCH_MS;
      void this.#runProbe(gate, { probes, searchUntil }, delivery, slot);
    } finally {
      gate.isReservingProbe = false;
      if (!isStarted) {
        slot.free();
        for (const probe of probes ?? []) await probe.end('released');
      }
    }
  }

  /**
   * Runs the task as the probe. If it is passed over, or its message is stale, the next waiting task takes its place.
   * Never rejects.
   */
  async #runProbe(gate: Gate, reserved: RunningProbe, delivery: Delivery, slot: Slot): Promise<void> {
    const { queues, scheduler, instance } = this.#deps;
    const { name } = gate.offer;
    const probe = { ...reserved, delivery };
    gate.probe = probe;
    await scheduler.addProbe(Work.ofMessage(delivery, classOf(delivery), name), slot);
    const mayContinue = (): boolean =>
      gate.probe === probe && !scheduler.isStopped && !gate.paused && this.#isHalfOpen(gate);
    const wasStale = probe.task === undefined && this.#maySearch(probe);
    let free: Slot | undefined = slot;
    try {
      if (!(wasStale || probe.isPassedOver === true) || !mayContinue()) return;
      const priority = await this.#roundRobin.firstWaiting(queues, name);
      if (priority === undefined) return;
      // The search keeps its slot, since waiting for another would block the probes of idle agents. It ends if that
      // slot may be reserved for P0.
      if (priority > 0 && classOf(delivery) === 0 && scheduler.reserveP0 > 0) return;
      if (priority > 0) slot.reassign(priority);
      const next = mayContinue() ? await this.#roundRobin.getMostUrgent(queues, name, priority) : undefined;
      if (next === undefined) return;
      if (!mayContinue()) return void next.requeue();
      void this.#runProbe(gate, reserved, next, slot);
      free = undefined;
    } catch (error) {
      reportFailure(instance.emitter, 'probe', error);
    } finally {
      free?.free();
      // Ends a probe that had no result: the search took too long, or no other task was waiting.
      await this.#finishProbe(gate, delivery, 'released');
    }
  }

  /** False once the breakers have closed, or an operator has opened one. */
  #isHalfOpen(gate: Gate): boolean {
    const open = this.#openBreakers(gate);
    return open.length > 0 && open.every((name) => this.#deps.instance.breakers.known.state(name)?.state !== 'open');
  }

  #maySearch({ searchUntil = 0 }: RunningProbe): boolean {
    return this.#deps.instance.ports.clock.monotonic() < searchUntil;
  }

  #reserveProbes(gate: Gate): Promise<readonly Probe[] | undefined> {
    return probesOf(this.#deps.instance.breakers, this.#openBreakers(gate));
  }

  /**
   * The offer that an attempt runs. Tasks addressed to this agent arrive even while their capability is blocked. They
   * get an offer that defers the task, unless the task becomes the probe.
   */
  async offer(
    { capability, tenant }: TaskMessage,
    task: string,
    delivery: Delivery | undefined,
  ): Promise<Offer | undefined> {
    const gate = this.#gates.get(capability);
    if (gate?.paused === true)
      return {
        ...gate.offer,
        invoke: () => Promise.reject(CapabilityPaused(capability, { details: { retry_after_ms: PAUSED_RETRY_MS } })),
      };
    const [open] = gate === undefined ? [] : this.#openBreakers(gate);
    if (gate === undefined) return undefined;
    if (open === undefined) return this.#offerFor(gate, task, tenant);
    const { breakers } = this.#deps.instance;
    if (delivery !== undefined && gate.probe?.delivery === delivery) {
      gate.probe.task = task;
      gate.probe.tenant = tenant;
      return this.#probeOffer(gate, gate.probe, open, tenant);
    }
    if (gate.probe === undefined && !gate.isReservingProbe && triedIn(breakers, this.#openBreakers(gate)) === 0) {
      gate.isReservingProbe = true;
      const probes = await this.#reserveProbes(gate).finally(() => {
        gate.isReservingProbe = false;
      });
      if (probes !== undefined) {
        gate.probe = { probes, delivery, task };
        return this.#offerFor(gate, task, tenant);
      }
    }
    return refusing(gate.offer, breakers.known.refusal(open));
  }

  /** Defers the task if a breaker of its tenant is open. */
  #offerFor(gate: Gate, task: string, tenant: string | undefined): Offer | Promise<Offer> {
    if (tenant === undefined || this.#deps.instance.breakers.known.isQuiet) return gate.offer;
    return this.#tenants
      .refusal(this.#scopeOf(gate, tenant), task)
      .then((refusal) => (refusal === undefined ? gate.offer : refusing(gate.offer, refusal)));
  }

  /** Passes over the task of a failing tenant, which would keep the breaker open for all others. */
  async #probeOffer(gate: Gate, probe: RunningProbe, open: string, tenant: string | undefined): Promise<Offer> {
    const { breakers } = this.#deps.instance;
    const maySearch = this.#maySearch(probe);
    const offer =
      maySearch && tenant !== undefined && tenant === gate.suspect && (await this.#blocksEveryAgent(gate))
        ? refusing(gate.offer, breakers.known.refusal(open))
        : await this.#offerFor(gate, probe.task!, tenant);
    probe.isPassedOver = maySearch && offer !== gate.offer;
    return offer;
  }

  /** Otherwise no tenant waits for this agent's probe, and passing over tasks would only delay them. */
  async #blocksEveryAgent({ fleet, offer: { name } }: Gate): Promise<boolean> {
    const { breakers, ports, emitter } = this.#deps.instance;
    if (breakers.known.isOpen(fleet)) return true;
    try {
      return !(await ports.agents.all()).some(
        ({ status, draining, capabilities, open_breakers }) =>
          status !== 'offline' &&
          !draining &&
          open_breakers?.includes(name) !== true &&
          capabilities.some((capability) => capability.name === name),
      );
    } catch (error) {
      reportFailure(emitter, 'probe', error);
      return true;
    }
  }

  /** Call it when an attempt has ended. Records its result for the breakers, or completes the probe. */
  ended(
    {
      id,
      capability,
      message,
      timeoutMs,
    }: Pick<EndedAttempt, 'id' | 'capability' | 'message'> & { readonly timeoutMs: number | undefined },
    end: AttemptEnd | 'abandoned',
  ): void {
    const gate = this.#gates.get(capability);
    if (gate === undefined) return;
    const { breaker = {} } = gate.offer;
    // A successful compensation does not show that the workflow itself works.
    const isCompensation =
      end !== 'abandoned' &&
      (end.kind === 'returned' || end.kind === 'suspended') &&
      undoneBy(message.parameters) !== undefined;
    // The submitter set a shorter timeout than the capability declares.
    const allowedMs = timeoutMs ?? Number.POSITIVE_INFINITY;
    const isTimeoutTooShort =
      end !== 'abandoned' && end.kind === 'timed_out' && allowedMs < (gate.offer.timeoutMs ?? 0);
    const ignore = breaker === false ? [] : breaker.ignore;
    const [result, error]: CountedResult =
      isCompensation || isTimeoutTooShort
        ? ['released']
        : breakerResult(end, ignore, policyOf({ message, offered: gate.offer.record.retry }));
    const wasTenantProbe = message.tenant !== undefined && this.#tenants.ended(id, result, error);
    const expired = gate.expired.get(id);
    if (expired !== undefined) {
      gate.expired.delete(id);
      void this.#finishExpired(gate, expired, result, error);
      return;
    }
    if (gate.probe?.task === id) {
      if (gate.probe.isPassedOver !== true)
        void this.#finishProbe(gate, gate.probe.delivery, result, error, message.tenant);
      return;
    }
    if (wasTenantProbe || result === 'released' || breaker === false) return;
    const { breakers } = this.#deps.instance;
    if (error !== undefined && gate.failures.has(id, rulesOf(breakers.rules, breaker).windowMs)) return;
    count(breakers, this.#scopeOf(gate, message.tenant), breaker, error, id);
  }

  /** A later probe may have been released without a result. If the next one is due, a late success stands in for it. */
  async #finishExpired(
    gate: Gate,
    probes: readonly Probe[],
    result: CountedResult[0],
    error?: CountedResult[1],
  ): Promise<void> {
    for (const probe of probes) await probe.end(result, error);
    if (result !== 'succeeded' || triedIn(this.#deps.instance.breakers, this.#openBreakers(gate)) !== 0) return;
    for (const probe of (await this.#reserveProbes(gate)) ?? []) await probe.end(result);
  }

  async #finishProbe(
    gate: Gate,
    delivery: Delivery | undefined,
    result: CountedResult[0],
    error?: CountedResult[1],
    tenant?: string,
  ): Promise<void> {
    const { probe } = gate;
    if (probe === undefined || probe.delivery !== delivery) return;
    gate.probe = undefined;
    gate.suspect = result === 'failed' ? tenant : undefined;
    for (const each of probe.probes) await each.end(result, error);
    this.#refresh(gate);
  }

  /** Starts no more probes. Running probes end with their attempts. */
  stop(): void {
    this.#stopped = true;
    this.#unsubscribe?.();
    for (const gate of this.#gates.values()) gate.timer?.();
  }
}

const refusing = (offer: Offer, refusal: Error): Offer => ({ ...offer, invoke: () => Promise.reject(refusal) });
