// The in-memory registry data: agents, leases, heartbeats and reservations. All stores of one test or simulation share
// it, and memory-store.ts operates on it as the Lua scripts do on Redis.

import { notifyLater } from '../../../base/async/notify-later.js';
import { BUS_ONLY, isAlive } from '../../../base/instances.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Condition, Demand, Offering } from './agent-rules.js';
import type { AgentCard, AgentRecord, CapabilityRecord } from './contract.js';
import { MemoryFleet } from './memory-fleet.js';
import type { LeftGuard, Pause, RegistryChange } from './store.js';

export type SilentCause = 'lease_expired' | 'agent_gone';

type Contents = Map<unknown, unknown> | Set<unknown>;

export interface Entry {
  readonly card: AgentCard;
  readonly instance: string;
  readonly kind: AgentRecord['kind'];
  readonly createdAt: number;
  readonly updatedAt: number;
}

/**
 * What the registry needs from the breakers: an agent's open breakers, and whether a breaker currently blocks tasks.
 */
export interface BreakerView {
  openOf(agent: string): string[];
  isBlocking(breaker: string): boolean;
}

/** What the registry needs from the tasks. */
export interface TaskView {
  /** The number of tasks that an instance is running. */
  held(instance: string): number;
  stateOf(task: string): string | undefined;
  /** The number of attempts that a stored task has started. */
  attemptsOf?(task: string): number | undefined;
  labelOf?(task: string, label: string): string | undefined;
  priorityOf?(task: string): number | undefined;
  /** Defined for a stored task. */
  placing?(task: string): Placing | undefined;
  /** By capability: the number of tasks that ended while their messages were queued. */
  readonly leftovers: Map<string, number>;
  /** Called when the agent leaves or rejoins. It receives tasks only from queues until it advertises openings again. */
  forgetOpenings?(agent: string): void;
  /** Sets the limits that apply to every task of a capability. A key may be listed several times. */
  declareLimits?(capability: string, limits: readonly string[]): void;
}

/** What reserve() does with a stored task. */
export interface Placing {
  readonly demand: Demand;
  readonly hasRoute: boolean;
  /** Other tasks of its route have waited longer. */
  readonly isBehind: boolean;
  /** It waits in the list of a route. */
  readonly isListed: boolean;
  /** Call one of these, once the task has got a slot or not. */
  take(agent: string): void;
  /** Returns false if the task is withheld, and so stays out of the list. */
  wait(): boolean;
}

/** The percentage of tasks to route by cost, and the cost of a task at each agent. */
export interface Learned {
  readonly share: number | 'off';
  readonly costs: ReadonlyMap<string, number>;
  /** Applies instead to the tasks that have this label. Those with another value are routed by load. */
  readonly byLabel?: { readonly label: string; readonly values: ReadonlyMap<string, Omit<Learned, 'byLabel'>> };
}

/** The agent selected for an attempt, and the agent with the lowest learned cost. */
export interface Choice {
  readonly task: string;
  readonly attempt: number;
  readonly agent: string;
  readonly cheapest?: string;
}

/** The data that Redis would hold, shared by all stores of one test or simulation. */
export class MemoryRegistryWorld {
  readonly #notify = notifyLater();
  readonly entries = new Map<string, Entry>();
  readonly leases = new Map<string, { endsAt: number; condemned?: SilentCause }>();
  readonly leftExposed = new Map<string, { readonly record: CapabilityRecord; readonly at: number }>();
  /** By capability and agent. */
  readonly leftGuards = new Map<string, LeftGuard & { readonly capability: string; readonly at: number }>();
  readonly owners = new Map<string, string>();
  readonly beats = new Map<string, number>();
  /** By capability: when its queues were last needed, or until when a manager is deleting them. */
  readonly queues = new Map<string, { neededAt: number } | { removingUntil: number }>();
  /** By departed agent: when its inbox was deleted. */
  readonly addresses = new Map<string, number>();
  readonly draining = new Set<string>();
  readonly health = new Map<string, AgentRecord['health_status']>();
  readonly paused = new Map<string, Pause>();
  /** Called after a change of `paused`, which the task store enforces. */
  onPaused: () => void = () => undefined;
  readonly reserved = new Map<string, Set<string>>();
  /** By task: the agent of its last reservation. Unlike the slot, it outlasts a restart and a wait in a list. */
  readonly chosenFor = new Map<string, { readonly agent: string; readonly unanswered: readonly string[] }>();
  /** By capability: the learned agent costs, and the choices made since; see reserve.lua. */
  readonly learned = new Map<string, Learned>();
  readonly chosen = new Map<string, Map<string, Choice>>();
  /** By instance: since when its event loop has been blocked. */
  readonly stalled = new Map<string, number>();
  /** By instance: the number of its tasks that occupy no slot. */
  readonly lent = new Map<string, number>();
  readonly listeners = new Set<(change: RegistryChange) => void>();
  readonly fleet: MemoryFleet = new MemoryFleet(this);
  readonly cutOff = new Set<string>();
  readonly clock: Clock;
  readonly #tasks: TaskView;
  readonly #breakers: BreakerView;

  constructor(
    clock: Clock,
    tasks: TaskView = { held: () => 0, stateOf: () => undefined, leftovers: new Map() },
    breakers: BreakerView = { openOf: () => [], isBlocking: () => false },
  ) {
    this.clock = clock;
    this.#tasks = tasks;
    this.#breakers = breakers;
  }

  /** Simulates a dead or disconnected process: its channel has no subscriber. */
  cut(instance: string): void {
    this.cutOff.add(instance);
  }

  restore(instance: string): void {
    this.cutOff.delete(instance);
  }

  /** Renews every live lease as its holder would during `ms`. Call it before a manual clock skips that time. */
  extendLeases(ms: number): void {
    for (const [instance, lease] of this.leases) {
      if (!this.alive(instance)) continue;
      lease.endsAt += ms;
      const agent = this.owners.get(instance);
      if (agent !== undefined && this.beats.has(agent)) this.beats.set(agent, this.beats.get(agent)! + ms);
    }
  }

  /** Returns a function that restores the current state, to simulate Redis losing recent writes. */
  remember(): () => void {
    const past = this.#contents().map((contents) => structuredClone(contents));
    const restoreReleases = this.fleet.rememberReleases();
    return () => {
      restoreReleases();
      this.#contents().forEach((contents, i) => {
        contents.clear();
        if (contents instanceof Map) for (const [key, value] of past[i] as typeof contents) contents.set(key, value);
        else for (const item of past[i] as typeof contents) contents.add(item);
      });
    };
  }

  #contents(): Contents[] {
    const { entries, leases, owners, beats, queues, draining, health, paused, reserved, lent } = this;
    return [
      entries,
      leases,
      owners,
      beats,
      queues,
      this.addresses,
      draining,
      health,
      paused,
      reserved,
      lent,
      this.fleet.traits,
    ] as Contents[];
  }

  /** Marks an instance as lost if it claimed a task without a lease. Otherwise no manager would rescue the task. */
  watch(instance: string): void {
    if (this.leases.has(instance) || instance.startsWith(BUS_ONLY)) return;
    this.leases.set(instance, { endsAt: 0, condemned: 'lease_expired' });
  }

  reservedAt(taskId: string): string | undefined {
    return [...this.reserved].find(([, tasks]) => tasks.has(taskId))?.[0];
  }

  /** Frees the reserved slot after the task was claimed or has ended. */
  releaseReserved(taskId: string): void {
    for (const tasks of this.reserved.values()) tasks.delete(taskId);
    this.chosenFor.delete(taskId);
  }

  offers(capability: string): Offering[] {
    return [...this.entries.values()]
      .filter(
        ({ instance, card }) => this.owners.has(instance) && card.capabilities.some(({ name }) => name === capability),
      )
      .map(({ instance, card }) => ({
        name: card.agent_id,
        instance,
        capacity: card.capacity,
      }));
  }

  /** Call it after the offers of these capabilities have changed. As in declarations.lua. */
  updateDeclared(capabilities: readonly { readonly name: string }[]): void {
    const cards = [...this.entries.values()].filter(({ instance }) => this.owners.has(instance));
    for (const { name } of capabilities) {
      const offers = cards.flatMap(({ card }) => card.capabilities.filter((offered) => offered.name === name));
      if (offers.length > 0)
        this.#tasks.declareLimits?.(
          name,
          offers.flatMap(({ limits = [] }) => limits),
        );
    }
  }

  offering(capability: string): number {
    return this.offers(capability).length;
  }

  /** Records that these queues are needed at least until `at`. */
  needQueues(name: string, at: number): void {
    const seen = this.queues.get(name);
    this.queues.set(name, { neededAt: seen !== undefined && 'neededAt' in seen ? Math.max(seen.neededAt, at) : at });
  }

  /** Whether an agent consumes from these queues. `name`: a capability, or 'inbox:' and an agent's id. */
  takesFrom(name: string): boolean {
    if (!name.startsWith('inbox:')) return this.offering(name) > 0;
    const entry = this.entries.get(name.slice('inbox:'.length));
    return entry !== undefined && this.owners.has(entry.instance);
  }

  /** The number of tasks that an instance is running. */
  heldBy(instance: string): number {
    return this.#tasks.held(instance);
  }

  load(agent: string, instance: string): number {
    const running = Math.max(0, this.heldBy(instance) - (this.lent.get(instance) ?? 0));
    return running + (this.reserved.get(agent)?.size ?? 0);
  }

  /**
   * Whether the task has been claimed or has ended, so that a slot reserved for it would never be released. False for a
   * task that is not stored.
   */
  isPastReserving(taskId: string): boolean {
    const state = this.#tasks.stateOf(taskId);
    return state !== undefined && state !== 'ready';
  }

  conditionOf(instance: string): Condition {
    const name = this.owners.get(instance);
    if (name === undefined) return { isOnline: this.alive(instance) };
    return {
      name,
      isOnline: this.isOnline(name, instance),
      isDraining: this.draining.has(name),
      isStalled: this.stalled.has(instance),
      isUnhealthy: this.health.get(name) === 'unhealthy',
    };
  }

  wasAgent(instance: string): boolean {
    const agent = /^(.*)-[a-z\d]+$/i.exec(instance)?.[1] ?? '';
    return instance.startsWith('http:') || this.owners.has(instance) || this.entries.has(agent);
  }

  takesTasks(instance: string): boolean {
    const agent = this.owners.get(instance);
    return agent !== undefined && this.alive(instance) && !this.draining.has(agent);
  }

  processOf(instance: string): string {
    return this.entries.get(this.owners.get(instance) ?? '')?.card.process_id ?? instance;
  }

  placing(taskId: string): Placing | undefined {
    return this.#tasks.placing?.(taskId);
  }

  isUrgent(taskId: string): boolean {
    return this.#tasks.priorityOf?.(taskId) === 0;
  }

  /** What has been learned about tasks like this one. */
  learnedFor(capability: string, taskId: string): Learned | undefined {
    const learned = this.learned.get(capability);
    const value = learned?.byLabel && this.#tasks.labelOf?.(taskId, learned.byLabel.label);
    return value === undefined ? learned : learned!.byLabel!.values.get(value);
  }

  attemptsOf(taskId: string): number | undefined {
    return this.#tasks.attemptsOf?.(taskId);
  }

  forgetOpenings(agent: string): void {
    this.#tasks.forgetOpenings?.(agent);
  }

  get leftovers(): Map<string, number> {
    return this.#tasks.leftovers;
  }

  alive(instance: string): boolean {
    const lease = this.leases.get(instance);
    return lease !== undefined && lease.condemned === undefined && lease.endsAt > this.clock.now();
  }

  isOnline(agent: string, instance: string): boolean {
    if (!this.alive(instance)) return false;
    const beat = this.beats.get(agent);
    const { endsAt } = this.leases.get(instance)!;
    return beat === undefined || isAlive(instance, this.clock.now() - beat, endsAt - beat);
  }

  isBlocking(breaker: string): boolean {
    return this.#breakers.isBlocking(breaker);
  }

  record(agent: string, entry: Entry): AgentRecord {
    const open = this.#breakers.openOf(agent);
    const inFlight = this.load(agent, entry.instance);
    const stalledAt = this.alive(entry.instance) ? this.stalled.get(entry.instance) : undefined;
    return {
      status: !this.isOnline(agent, entry.instance) ? 'offline' : inFlight >= entry.card.capacity ? 'busy' : 'active',
      health_status: this.health.get(agent) ?? 'unknown',
      draining: this.draining.has(agent),
      in_flight: inFlight,
      ...(open.length === 0 ? {} : { open_breakers: open }),
      ...(stalledAt !== undefined && { stalled_since: new Date(stalledAt).toISOString() }),
      last_heartbeat: new Date(this.beats.get(agent) ?? entry.updatedAt).toISOString(),
      instance: entry.instance,
      kind: entry.kind,
      created_at: new Date(entry.createdAt).toISOString(),
      updated_at: new Date(entry.updatedAt).toISOString(),
      ...structuredClone(entry.card),
    };
  }

  announce(change: RegistryChange): void {
    for (const listener of this.listeners) this.#notify(() => listener(structuredClone(change)));
  }
}
