// The store enforces pauses and fleet-wide breakers at its gates, but an agent also has breakers of its own, and may
// hold tasks that it claimed before a pause. This file decides which capabilities the agent currently accepts, and
// records the results of its attempts for the breakers.
//
// The agent stops reading a capability's queues while its own breaker is open, and during a pause, when it also returns
// the tasks that it has claimed in advance.

import { inBackground, repeat, reportFailure, type Service } from '../../../base/async/service.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { AttemptCalls, type CallingContext } from '../../policies/breakers/attempt-calls.js';
import {
  breakerResult,
  type CountedAttempt,
  fatalRefusal,
  probeResult,
  sourceOf,
} from '../../policies/breakers/attempt-result.js';
import {
  breakerRulesWith,
  count,
  isLeftToOthers,
  openOf,
  ownProbeIn,
  reserveProbes,
} from '../../policies/breakers/capability.js';
import type { CountedResult } from '../../policies/breakers/counted.js';
import type { Probe } from '../../policies/breakers/redis-store.js';
import { Repeats } from '../../policies/breakers/repeats.js';
import { agentBreaker } from '../../policies/breakers/rules.js';
import { isProbeStuck } from '../../policies/breakers/stuck-probe.js';
import { type AttemptEnd, policyOf } from '../../queue/attempt/rules/verdict.js';
import type { EndedAttempt } from '../../queue/attempt/settle.js';
import { isCompensation, undoneBy } from '../../queue/task/rules/of-workflow.js';
import { CapabilityPaused } from '../../registry/errors.js';
import type { RegistryChange } from '../../registry/store.js';
import { databaseRefusal, needsDatabase } from '../../workflows/histories/needs-database.js';
import type { CheckedOffer } from '../attempt/offered-task.js';
import type { Offer } from '../capability.js';
import type { LocalWork } from './local-tasks.js';
import type { Scheduler } from './scheduler.js';

/** The retry delay of a task that was claimed just before its capability was paused. */
const PAUSED_RETRY_MS = 5000;
const DATABASE_CHECK_MS = 1000;

export interface OpenCapabilitiesDeps {
  readonly instance: CoreInstance;
  readonly agentId: string;
  readonly release?: string | undefined;
  readonly offers: ReadonlyMap<string, Offer>;
  readonly scheduler: Scheduler;
}

interface CapabilityState {
  readonly offer: Offer;
  /** Repeated failures of one task count only once in a window. */
  readonly failures: Repeats;
  paused: boolean;
  isBlocked: boolean;
  timer?: Cancel | undefined;
  /** While the probe of the agent's own breaker is due: the one piece of work that is about to become that probe. */
  candidate?: LocalWork | undefined;
}

export class OpenCapabilities {
  readonly #deps: OpenCapabilitiesDeps;
  readonly #states = new Map<string, CapabilityState>();
  /** By task. */
  readonly #probes = new Map<string, readonly Probe[]>();
  #crowded: ReadonlySet<string> = new Set();
  #unsubscribe: Cancel | undefined;
  #stopped = false;
  /** Workflows and graphs stay in their queues meanwhile. */
  #lacksDatabase = false;
  #databaseWatch: Service | undefined;

  constructor(deps: OpenCapabilitiesDeps) {
    this.#deps = deps;
    const { clock } = deps.instance.ports;
    for (const [name, offer] of deps.offers)
      this.#states.set(name, { offer, failures: new Repeats(clock), paused: false, isBlocked: false });
  }

  /** Loads the paused capabilities and the open breakers, and subscribes to breaker changes. */
  async start(): Promise<void> {
    const { instance, agentId } = this.#deps;
    const [paused] = await Promise.all([instance.ports.agents.paused(), instance.breakers.start()]);
    for (const name of paused) if (this.#states.has(name)) this.#states.get(name)!.paused = true;
    this.#unsubscribe = instance.breakers.known.onChange((breaker) => {
      for (const [name, state] of this.#states) if (breaker === agentBreaker(name, agentId)) this.#refresh(state);
    });
    for (const state of this.#states.values()) this.#refresh(state);
    this.#watchDatabase();
  }

  #watchDatabase(): void {
    const { instance, offers } = this.#deps;
    const { database, clock } = instance.ports;
    if (
      database === undefined ||
      this.#stopped ||
      ![...offers.values()].some(({ record }) => needsDatabase(record.tags))
    )
      return;
    const options = { clock, emitter: instance.emitter, everyMs: DATABASE_CHECK_MS };
    this.#databaseWatch = repeat('database', async () => void (await this.#checkDatabase()), options);
    void this.#databaseWatch.start();
  }

  async #checkDatabase(): Promise<Error | undefined> {
    const { instance } = this.#deps;
    const refusal = await databaseRefusal(instance);
    if (this.#stopped || this.#lacksDatabase === (refusal !== undefined)) return refusal;
    this.#lacksDatabase = refusal !== undefined;
    if (refusal !== undefined) reportFailure(instance.emitter, 'take workflows', refusal);
    for (const state of this.#states.values()) this.#refresh(state);
    return refusal;
  }

  /** Applies the complete list of paused capabilities. */
  follow(paused: readonly string[]): void {
    for (const [name, state] of this.#states) {
      if (state.paused !== paused.includes(name)) this.#setPaused(state, !state.paused);
    }
  }

  /** Too many handlers of these capabilities wait in memory. See residents.ts. */
  setCrowded(capabilities: ReadonlySet<string>): void {
    this.#crowded = capabilities;
    if (!this.#stopped) for (const state of this.#states.values()) this.#refresh(state);
  }

  onChange(change: RegistryChange): void {
    if (change.kind !== 'paused' && change.kind !== 'resumed') return;
    const state = this.#states.get(change.capability);
    if (state !== undefined) this.#setPaused(state, change.kind === 'paused');
  }

  #setPaused(state: CapabilityState, paused: boolean): void {
    const { emitter, taskCommands } = this.#deps.instance;
    state.paused = paused;
    this.#refresh(state);
    // The process that resumed the capability may not have released its tasks, and there may be no manager.
    if (!paused && !this.#stopped) inBackground(emitter, 'resume', taskCommands.releaseDue());
  }

  #scopeOf({ offer }: CapabilityState, tenant?: string) {
    return { capability: offer.name, agent: this.#deps.agentId, release: this.#deps.release, tenant };
  }

  /** Blocks or unblocks the capability. */
  #refresh(state: CapabilityState): void {
    const { instance, scheduler } = this.#deps;
    const probeIn = ownProbeIn(instance.breakers, this.#scopeOf(state));
    state.timer?.();
    if (probeIn !== undefined && probeIn > 0 && Number.isFinite(probeIn) && !this.#stopped)
      state.timer = instance.ports.clock.after(probeIn, () => this.#refresh(state));
    const isBlocked =
      state.paused ||
      this.#crowded.has(state.offer.name) ||
      (this.#lacksDatabase && needsDatabase(state.offer.record.tags)) ||
      (probeIn !== undefined && (probeIn > 0 || state.candidate !== undefined));
    if (isBlocked === state.isBlocked) return;
    state.isBlocked = isBlocked;
    scheduler.setPaused(state.offer.name, isBlocked);
  }

  mayBeProbe({ capability }: LocalWork): boolean {
    const { instance, agentId: agent, release } = this.#deps;
    return capability !== undefined && openOf(instance.breakers, { capability, agent, release }).length > 0;
  }

  /** Call it when work gets a slot. While the agent's own probe is due, this blocks all other work of the capability. */
  enter(work: LocalWork): void {
    const { breakers } = this.#deps.instance;
    const state =
      breakers.known.isQuiet || work.capability === undefined ? undefined : this.#states.get(work.capability);
    if (state === undefined || ownProbeIn(breakers, this.#scopeOf(state)) === undefined) return;
    state.candidate = work;
    this.#refresh(state);
  }

  /** Call it when the handler of that work is about to start, or will not start. */
  leave(work: LocalWork): void {
    const state = work.capability === undefined ? undefined : this.#states.get(work.capability);
    if (state?.candidate !== work) return;
    state.candidate = undefined;
    this.#refresh(state);
  }

  /** Whether the agent's own breaker refuses a task that any other agent could run now. Call it after offer(). */
  leavesToOthers({ task }: LocalWork): boolean {
    const { instance, agentId: agent } = this.#deps;
    if (instance.breakers.known.isQuiet || this.#probes.has(task!.grant.id)) return false;
    const { capability, parameters, assigned_to } = task!.message;
    if (isCompensation(task!.grant.id, parameters)) return false;
    return isLeftToOthers(instance.breakers, { capability, agent }, assigned_to);
  }

  /** The offer that an attempt runs. It defers the task during a pause, or if a breaker is open and it is no probe. */
  async offer(work: LocalWork): Promise<CheckedOffer | undefined> {
    const { instance, agentId: agent, release } = this.#deps;
    const { breakers } = instance;
    const { grant, message, root } = work.task!;
    const { capability, tenant, parameters } = message;
    const task = grant.id;
    const state = this.#states.get(capability);
    if (state?.paused === true)
      return refusing(state.offer, CapabilityPaused(capability, { details: { retry_after_ms: PAUSED_RETRY_MS } }));
    if (this.#databaseWatch !== undefined && needsDatabase(state?.offer.record.tags)) {
      const refusal = await this.#checkDatabase();
      if (refusal !== undefined) return refusing(state!.offer, refusal);
    }
    if (state === undefined || breakers.known.isQuiet || isCompensation(task, parameters)) return state?.offer;
    const isStuck = () => isProbeStuck(instance, { id: task, root, agent, release, awaited: work.attempt?.awaited });
    const probes = await reserveProbes(breakers, this.#scopeOf(state, tenant), { isStuck });
    if (probes instanceof Error) return refusing(state.offer, probes);
    if (probes.length > 0) this.#probes.set(task, probes);
    return state.offer;
  }

  /** Call it if the task does not start after offer(). Another task may then be the probe. */
  withdraw({ task }: LocalWork): void {
    const { id } = task!.grant;
    for (const probe of this.#probes.get(id) ?? []) void probe.end('released');
    this.#probes.delete(id);
  }

  /** Call it when an attempt has ended. Records its result for the breakers, or completes the probe. */
  ended(attempt: Ended, end: AttemptEnd | 'abandoned'): void {
    const { id, capability, message, timeoutMs } = attempt;
    const state = this.#states.get(capability);
    if (state === undefined) return;
    const { breaker = {} } = state.offer;
    // A successful compensation does not show that the workflow itself works.
    const isCompensated =
      end !== 'abandoned' &&
      (end.kind === 'returned' || end.kind === 'suspended') &&
      undoneBy(message.parameters) !== undefined;
    // The submitter set a shorter timeout than the capability declares.
    const allowedMs = timeoutMs ?? Number.POSITIVE_INFINITY;
    const isTimeoutTooShort =
      end !== 'abandoned' && end.kind === 'timed_out' && allowedMs < (state.offer.timeoutMs ?? 0);
    const ignore = breaker === false ? [] : breaker.ignore;
    const call = AttemptCalls.causeOf(attempt, end);
    const [result, error]: CountedResult =
      isCompensated || isTimeoutTooShort
        ? ['released']
        : (fatalRefusal(attempt, end, call) ??
          breakerResult(end, ignore, policyOf({ message, offered: state.offer.record.retry })));
    const { breakers } = this.#deps.instance;
    const scope = this.#scopeOf(state, message.tenant);
    if (breaker !== false) breakers.latest.record(scope, result);
    const probes = this.#probes.get(id);
    if (probes !== undefined) {
      this.#probes.delete(id);
      for (const probe of probes) void probe.end(...probeResult(end, [result, error]));
      return;
    }
    if (result === 'released' || breaker === false) return;
    if (error !== undefined && state.failures.has(id, breakerRulesWith(breakers.rules, breaker).windowMs)) return;
    count(breakers, scope, breaker, error, sourceOf(attempt, end, call));
  }

  stop(): void {
    this.#stopped = true;
    void this.#databaseWatch?.stop();
    this.#unsubscribe?.();
    for (const state of this.#states.values()) state.timer?.();
  }
}

type Ended = CallingContext &
  CountedAttempt &
  Pick<EndedAttempt, 'capability' | 'message'> & { readonly timeoutMs: number | undefined };

const refusing = (offer: Offer, refusal: Error): CheckedOffer => ({ ...offer, refusal });
