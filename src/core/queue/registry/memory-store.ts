// The in-memory AgentStore: a TypeScript equivalent of the Lua scripts in this folder, which passes the same
// conformance tests. Stores that share a MemoryRegistryWorld behave like processes that share a Redis.

import { BUS_ONLY, keepsStoreConnection } from '../../../base/instances.js';
import type { Cancel, Random } from '../../../base/time/clock.js';
import { storedCard } from './card.js';
import type { AgentCard, AgentRecord, CapabilityRecord } from './contract.js';
import { reserve } from './memory-reserve.js';
import type { MemoryRegistryWorld, SilentCause } from './memory-world.js';
import { ProcessWatch } from './process-watch.js';
import {
  type AgentStore,
  type InstanceBeat,
  KEEP_LEFT_MS,
  type LeftGuard,
  type Pause,
  type RegistryChange,
} from './store.js';

export class MemoryAgentStore implements AgentStore {
  readonly #world: MemoryRegistryWorld;
  readonly #random: Random;
  readonly #processes = new ProcessWatch();

  constructor(world: MemoryRegistryWorld, random: Random) {
    this.#world = world;
    this.#random = random;
  }

  async join(card: AgentCard, instance: string, kind: AgentRecord['kind'], leaseMs: number): Promise<AgentRecord> {
    const world = this.#world;
    const now = world.clock.now();
    const stored = structuredClone(storedCard(card));
    const agent = stored.agent_id;
    const old = world.entries.get(agent);
    const staysDraining = this.#leaveFormerId(instance, agent);
    const fresh = old === undefined || old.instance !== instance || !world.alive(instance);
    if (old !== undefined && old.instance !== instance && world.owners.has(old.instance)) {
      world.leases.set(old.instance, { endsAt: 0, condemned: 'agent_gone' });
      world.announce({ kind: 'left', agent_id: agent, instance: old.instance, reason: 'replaced' });
    }
    const same = !fresh && JSON.stringify(old.card) === JSON.stringify(stored);
    const entry = {
      card: stored,
      instance,
      kind,
      createdAt: old?.createdAt ?? now,
      updatedAt: same ? old.updatedAt : now,
    };
    world.entries.set(agent, entry);
    world.fleet.join(instance, stored, kind);
    world.owners.set(instance, agent);
    world.leases.set(instance, { endsAt: now + leaseMs });
    world.beats.set(agent, now);
    world.forgetOpenings(agent);
    world.updateDeclared([...stored.capabilities, ...(old?.card.capabilities ?? [])]);
    if (fresh) {
      world.draining.delete(agent);
      world.health.delete(agent);
      if (staysDraining) world.draining.add(agent);
    }
    const record = world.record(agent, entry);
    if (!same) world.announce({ kind: fresh ? 'joined' : 'changed', agent: record });
    return record;
  }

  /** Returns whether the instance was draining under an id other than `agent`. */
  #leaveFormerId(instance: string, agent: string): boolean {
    const world = this.#world;
    const former = world.owners.get(instance) ?? agent;
    const entry = world.entries.get(former);
    if (former === agent || entry?.instance !== instance) return false;
    for (const byAgent of [world.entries, world.health, world.reserved, world.beats]) byAgent.delete(former);
    world.updateDeclared(entry.card.capabilities);
    world.needQueues(`inbox:${former}`, world.clock.now());
    world.announce({ kind: 'left', agent_id: former, instance: '', reason: 'stopped' });
    return world.draining.delete(former);
  }

  async joinIfFree(...[card, instance, leaseMs, state]: Parameters<AgentStore['joinIfFree']>) {
    const { entries, owners, leases } = this.#world;
    const isRegistered = (one: string) => owners.has(one) && leases.has(one) && !leases.get(one)!.condemned;
    const holder = entries.get(card.agent_id)?.instance ?? instance;
    if ((holder !== instance && isRegistered(holder)) || (state === 'running' && !isRegistered(instance)))
      return undefined;
    return this.join(card, instance, 'http', leaseMs);
  }

  async leave(agent: string, instance: string, reason: 'stopped' | 'lease_expired'): Promise<boolean> {
    const world = this.#world;
    if (world.entries.get(agent)?.instance !== instance) return false;
    // The bus-only agent has returned under the same instance name, so the report of its loss is stale.
    if (reason === 'lease_expired' && instance.startsWith(BUS_ONLY) && world.alive(instance)) return false;
    const owned = world.owners.delete(instance);
    const { capabilities } = world.entries.get(agent)!.card;
    const queues = [...capabilities.map(({ name }) => name), `inbox:${agent}`];
    // A lost bus-only agent consumes as soon as it reconnects, before the registry knows, so keep its queues for an
    // hour.
    const awaitedMs = reason === 'lease_expired' && instance.startsWith(BUS_ONLY) ? 3_600_000 : 0;
    if (owned) for (const name of queues) world.needQueues(name, world.clock.now() + awaitedMs);
    for (const record of owned && reason === 'stopped' ? capabilities : []) {
      if (record.expose === undefined) world.leftExposed.delete(record.name);
      else world.leftExposed.set(record.name, { record, at: world.clock.now() });
      const { name: capability, untrusted: guard } = record;
      if (guard === undefined) world.leftGuards.delete(`${capability} ${agent}`);
      else world.leftGuards.set(`${capability} ${agent}`, { capability, agent, guard, at: world.clock.now() });
    }
    world.lent.delete(instance);
    world.stalled.delete(instance);
    world.forgetOpenings(agent);
    world.updateDeclared(capabilities);
    world.reserved.delete(agent);
    world.draining.delete(agent);
    world.health.delete(agent);
    if (reason === 'stopped') {
      world.entries.delete(agent);
      world.beats.delete(agent);
      if (world.heldBy(instance) === 0) for (const known of [world.leases, world.fleet.traits]) known.delete(instance);
    }
    if (world.alive(instance)) world.leases.set(instance, { endsAt: 0, condemned: 'lease_expired' });
    if (owned) world.announce({ kind: 'left', agent_id: agent, instance, reason });
    return owned || reason === 'stopped';
  }

  async beat(instance: string, leaseMs: number, stalledMs?: number): Promise<InstanceBeat['outcome']> {
    const world = this.#world;
    const agent = world.owners.get(instance);
    if (agent !== undefined) {
      const lease = world.leases.get(instance);
      if (lease === undefined || lease.condemned !== undefined) return 'lost';
      world.beats.set(agent, world.clock.now());
    } else if (!/^(manager|client)-[a-z0-9]+$/i.test(instance)) {
      return 'lost';
    }
    world.leases.set(instance, { endsAt: world.clock.now() + leaseMs });
    if (agent !== undefined && world.stalled.has(instance) !== (stalledMs !== undefined)) {
      if (stalledMs === undefined) world.stalled.delete(instance);
      else world.stalled.set(instance, world.clock.now() - stalledMs);
      world.announce({ kind: 'changed', agent: world.record(agent, world.entries.get(agent)!) });
    }
    return 'renewed';
  }

  async find(id: string, instance = ''): Promise<AgentRecord | undefined> {
    const agent = this.#world.owners.get(instance) ?? id;
    const entry = this.#world.entries.get(agent);
    return entry === undefined ? undefined : this.#world.record(agent, entry);
  }

  async all(): Promise<readonly AgentRecord[]> {
    return [...this.#world.entries].map(([agent, entry]) => this.#world.record(agent, entry));
  }

  async leftExposed(name?: string): Promise<readonly CapabilityRecord[]> {
    const since = this.#world.clock.now() - KEEP_LEFT_MS;
    return [...this.#world.leftExposed.values()]
      .filter(({ at, record }) => at > since && (name === undefined || record.name === name))
      .map(({ record }) => record);
  }

  async leftGuards(name: string): Promise<readonly LeftGuard[]> {
    const { leftGuards, clock } = this.#world;
    for (const [key, { at }] of leftGuards) if (at <= clock.now() - KEEP_LEFT_MS) leftGuards.delete(key);
    return [...leftGuards.values()].flatMap(({ capability, agent, guard }) =>
      capability === name ? [{ agent, guard }] : [],
    );
  }

  async setDraining(agent: string, draining: boolean, instance?: string): Promise<boolean> {
    const world = this.#world;
    const entry = world.entries.get(agent);
    if (entry === undefined || entry.instance !== (instance ?? entry.instance)) return false;
    if (draining) world.draining.add(agent);
    else world.draining.delete(agent);
    world.announce({ kind: 'draining', agent_id: agent, draining });
    return true;
  }

  async setHealth(agent: string, health: AgentRecord['health_status']): Promise<boolean> {
    const entry = this.#world.entries.get(agent);
    if (entry === undefined) return false;
    this.#world.health.set(agent, health);
    this.#world.announce({ kind: 'changed', agent: this.#world.record(agent, entry) });
    return true;
  }

  async setPaused(capability: string, paused: boolean, why: Pick<Pause, 'by' | 'reason'> = {}): Promise<void> {
    const { paused: known, clock } = this.#world;
    if (!paused) known.delete(capability);
    else if (!known.has(capability) || why.reason !== undefined) known.set(capability, { ...why, since: clock.now() });
    this.#world.onPaused();
    this.#world.announce({ kind: paused ? 'paused' : 'resumed', capability });
  }

  async paused(): Promise<readonly string[]> {
    return [...this.#world.paused.keys()];
  }

  async pauses(): Promise<ReadonlyMap<string, Pause>> {
    return new Map(this.#world.paused);
  }

  async setLent(instance: string, count: number): Promise<void> {
    const { lent, owners } = this.#world;
    if (count !== 0 && owners.has(instance)) lent.set(instance, count);
    else lent.delete(instance);
  }

  async reserve(capability: string, id: string, isLost = false): ReturnType<AgentStore['reserve']> {
    return reserve(this.#world, this.#random, { capability, id, isLost });
  }

  async silent(): ReturnType<AgentStore['silent']> {
    const { leases, owners, cutOff, clock } = this.#world;
    const live = [...leases.keys()].filter((instance) => this.#world.alive(instance) && keepsStoreConnection(instance));
    const polled = live.map((instance) => ({
      instance,
      subscribers: cutOff.has(instance) ? 0 : 1,
      lease: String(leases.get(instance)!.endsAt),
    }));
    for (const instance of this.#processes.poll(polled, clock.monotonic())) {
      leases.set(instance, { endsAt: 0, condemned: 'agent_gone' });
    }
    const silent: { instance: string; agent?: string; cause: SilentCause }[] = [];
    for (const [instance, lease] of leases) {
      if (lease.endsAt > clock.now()) continue;
      lease.condemned ??= 'lease_expired';
      const agent = owners.get(instance);
      silent.push({ instance, cause: lease.condemned, agent });
    }
    for (const instance of this.#processes.takeVanished(clock.monotonic())) {
      if (!leases.has(instance)) silent.push({ instance, cause: 'agent_gone' });
    }
    return silent;
  }

  async forget(instance: string): Promise<void> {
    // An instance that claimed a task after the rescue stays, so that it is rescued again.
    if (this.#world.alive(instance) || this.#world.heldBy(instance) > 0) return;
    this.#world.owners.delete(instance);
    this.#world.lent.delete(instance);
    this.#world.stalled.delete(instance);
    this.#world.leases.delete(instance);
    this.#world.fleet.traits.delete(instance);
  }

  async nextPollMs(): Promise<number | undefined> {
    return this.#processes.provenInMs(this.#world.clock.monotonic());
  }

  async managers(): Promise<readonly string[]> {
    return [...this.#world.leases.keys()].filter((name) => /^manager-[a-z0-9]+$/.test(name) && this.#world.alive(name));
  }

  async needQueues(
    capabilities: readonly string[],
    max = Number.POSITIVE_INFINITY,
  ): ReturnType<AgentStore['needQueues']> {
    const { queues, clock, entries } = this.#world;
    const refused: { capability: string; why: 'removing' | 'too_many' }[] = [];
    for (const capability of capabilities) {
      const seen = queues.get(capability);
      if (seen !== undefined && 'removingUntil' in seen && seen.removingUntil > clock.now())
        refused.push({ capability, why: 'removing' });
      else if (seen === undefined && queues.size >= max + entries.size) refused.push({ capability, why: 'too_many' });
      else this.#world.needQueues(capability, clock.now());
    }
    return refused;
  }

  async announceQueues(...[capabilities, priority]: Parameters<AgentStore['announceQueues']>): Promise<void> {
    this.#world.announce({ kind: 'queues', capabilities, ...(priority !== undefined && { priority }) });
  }

  async hasQueues(capability: string): Promise<boolean> {
    return this.#world.queues.has(capability);
  }

  async unneededQueues(idleMs: number, holdMs: number, limit: number): ReturnType<AgentStore['unneededQueues']> {
    const world = this.#world;
    const now = world.clock.now();
    // Same order as the Redis sorted set: abandoned deletions come first.
    const due = [...world.queues]
      .map(([name, seen]) => ({ name, at: 'neededAt' in seen ? seen.neededAt : -seen.removingUntil }))
      .filter(({ at }) => at >= -now && at <= now - idleMs)
      .sort((a, b) => a.at - b.at || (a.name < b.name ? -1 : 1))
      .slice(0, limit);
    const found: { capability: string; ended: number }[] = [];
    for (const { name } of due) {
      if (world.takesFrom(name)) {
        world.queues.set(name, { neededAt: now });
        world.leftovers.delete(name);
      } else {
        world.queues.set(name, { removingUntil: now + holdMs });
        found.push({ capability: name, ended: world.leftovers.get(name) ?? 0 });
      }
    }
    return found;
  }

  async finishQueueCleanup(...[name, found]: Parameters<AgentStore['finishQueueCleanup']>): Promise<boolean> {
    const world = this.#world;
    if (found === 'gone') world.queues.delete(name);
    else world.queues.set(name, { neededAt: world.clock.now() + found.laterMs });
    if (found === 'gone' || found.swept) world.leftovers.delete(name);
    const agent = /^inbox:(.*)/.exec(name)?.[1];
    if (found === 'gone' && agent !== undefined) world.addresses.set(agent, world.clock.now());
    return world.takesFrom(name);
  }

  async popExpiredAddresses(ttlMs: number, limit: number): Promise<readonly string[]> {
    const { addresses, queues, clock } = this.#world;
    const expired = [...addresses].filter(([, since]) => since <= clock.now() - ttlMs).slice(0, limit);
    for (const [agent] of expired) addresses.delete(agent);
    return expired.map(([agent]) => agent).filter((agent) => !queues.has(`inbox:${agent}`));
  }

  async onChange(listener: (change: RegistryChange) => void): Promise<Cancel> {
    const entry = (change: RegistryChange): void => listener(change);
    this.#world.listeners.add(entry);
    return () => {
      this.#world.listeners.delete(entry);
    };
  }
}
