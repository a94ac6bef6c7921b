// The agent registry: a live in-memory view of the agents, their capabilities and their load, so that lookups need no
// I/O. While Redis is unavailable it serves the last known view, and reports it as stale.

import type { RetryPolicy } from '../../base/async/retry.js';
import { type Loop, repeat, type Service } from '../../base/async/service.js';
import { agentOf, OVER_HTTP } from '../../base/instances.js';
import type { Cancel, Clock } from '../../base/time/clock.js';
import type { EmittedEvents, EmittedName } from '../catalog.js';
import type { AgentMatch, AgentQuery, AgentRecord, CapabilityRecord } from './contract.js';
import { matchAgents } from './search.js';
import type { AgentStore, RegistryChange } from './store.js';
import { View } from './view.js';

export type Emit = <N extends EmittedName>(event: N, data: EmittedEvents[N]) => void;

export interface RegistryDeps {
  readonly store: AgentStore;
  readonly clock: Clock;
  readonly emit: Emit;
  /**
   * Whether this process emits agent.* and queue.* events, which one process per fleet should. Called on each change.
   * Default: never.
   */
  readonly isLeader?: () => boolean;
}

/** `since`: when the view was last known to be current, in ms. */
export type Freshness = { readonly stale: false } | { readonly stale: true; readonly since: number | undefined };

/** The interval of full refreshes, which are needed because Pub/Sub may lose notifications. */
const REFRESH_MS = 5000;
/** The refresh interval while the view is being queried. */
const BUSY_REFRESH_MS = 1000;
const QUERIED_WITHIN_MS = 5000;
/** The maximum share of time spent refreshing, for very large fleets. */
const DUTY = 1 / 20;

export class Registry implements Service {
  readonly #deps: RegistryDeps;
  readonly #view: View;
  readonly #loop: Loop;
  #unsubscribe: Cancel | undefined;
  #refreshing: Promise<void> | undefined;
  /** Changes that arrived during a refresh: they may be newer than what it read. */
  #late: RegistryChange[] = [];
  #knownAt: number | undefined;
  #failing = true;
  #queriedAt = Number.NEGATIVE_INFINITY;
  #tookMs = 0;

  constructor(deps: RegistryDeps) {
    this.#deps = deps;
    this.#view = new View((event, data) => {
      if (deps.isLeader?.() === true) deps.emit(event, data);
    });
    const options = { clock: deps.clock, emitter: deps, everyMs: BUSY_REFRESH_MS, reportsOnce: true };
    this.#loop = repeat('registry', () => this.#turn(), options);
  }

  /**
   * Loads the view and follows changes. Does not reject if Redis is unavailable: the view is empty and stale until
   * Redis recovers.
   */
  async start(): Promise<void> {
    await this.#loop.start();
    await this.#refreshing?.catch(() => undefined);
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
    await this.#refreshing?.catch(() => undefined);
    this.#unsubscribe?.();
    this.#unsubscribe = undefined;
  }

  /** The agents that match the query, best first, each with a breakdown of its score. */
  find(query: AgentQuery): AgentMatch[] {
    const { clock, emit } = this.#deps;
    const from = clock.monotonic();
    const found = matchAgents(this.#view.withAll(query.capabilities ?? []) ?? this.#view.all(), query);
    this.#recordQuery();
    emit('registry.lookup', { duration_ms: clock.monotonic() - from, found: found.length });
    return found;
  }

  get(id: string): AgentRecord | undefined {
    this.#recordQuery();
    return this.#view.get(id);
  }

  /** All agents that offer the capability, in no particular order, including busy, draining and offline ones. */
  byCapability(name: string): AgentRecord[] {
    this.#recordQuery();
    return [...this.#view.byCapability(name)];
  }

  /** Whether any agent offers the capability, including offline agents. */
  isOffered(name: string): boolean {
    for (const _ of this.#view.byCapability(name)) return true;
    return false;
  }

  /** Whether any online agent offers the capability. */
  isOfferedNow(name: string): boolean {
    return this.byCapability(name).some(({ status }) => status !== 'offline');
  }

  /** The retry policy that `instance` declares for a capability. If the instance is not known, that of any agent that offers it. */
  retryPolicy(capability: string, instance: string): RetryPolicy | undefined {
    const offering = [...this.#view.byCapability(capability)];
    const holder = offering.find((agent) => agent.instance === instance) ?? offering[0];
    return holder?.capabilities.find(({ name }) => name === capability)?.retry;
  }

  /** An agent's declaration of a capability; undefined if it does not offer it, or is not known. */
  offered(agent: string, capability: string): CapabilityRecord | undefined {
    return this.#view.get(agent)?.capabilities.find(({ name }) => name === capability);
  }

  /** The agent that runs as this instance; undefined if it is gone or was replaced by another process. */
  holding(instance: string): AgentRecord | undefined {
    const agent = this.#view.get(agentOf(instance));
    if (agent?.instance === instance) return agent;
    // A replica is registered under another id.
    return instance.startsWith(OVER_HTTP) ? [...this.#view.all()].find((one) => one.instance === instance) : undefined;
  }

  all(): AgentRecord[] {
    this.#recordQuery();
    return [...this.#view.all()];
  }

  /** The number of known agents, including offline ones. */
  get size(): number {
    return this.#view.size;
  }

  get freshness(): Freshness {
    return this.#failing ? { stale: true, since: this.#knownAt } : { stale: false };
  }

  /** Reloads the whole view. Rejects if Redis is unavailable, leaving the view unchanged. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#read().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  async #read(): Promise<void> {
    const { store, clock } = this.#deps;
    const from = clock.monotonic();
    this.#late = [];
    try {
      this.#unsubscribe ??= await store.onChange((change) => this.#follow(change));
      const [records, paused] = await Promise.all([store.all(), store.paused()]);
      this.#view.replace(records, paused, this.#late);
      this.#knownAt = clock.now();
      this.#failing = false;
      this.#tookMs = clock.monotonic() - from;
    } catch (error) {
      this.#failing = true;
      throw error;
    }
  }

  #follow(change: RegistryChange): void {
    if (this.#refreshing !== undefined) this.#late.push(change);
    this.#view.apply(change);
  }

  /** Resolves to the delay until the next iteration, in ms. */
  async #turn(): Promise<number> {
    await this.refresh();
    const isQueried = this.#deps.clock.monotonic() - this.#queriedAt < QUERIED_WITHIN_MS;
    return Math.max(isQueried ? BUSY_REFRESH_MS : REFRESH_MS, this.#tookMs / DUTY);
  }

  #recordQuery(): void {
    const { clock } = this.#deps;
    const before = this.#queriedAt;
    this.#queriedAt = clock.monotonic();
    // First query after an idle period: the known load is up to 5 s old, so refresh now.
    if (this.#queriedAt - before >= QUERIED_WITHIN_MS) this.#loop.runNow();
  }
}
