// The releases, and the traits of the agents, in memory. The model of routes/traits.lua and of the scripts of releases.
import { agentOf, OVER_HTTP } from '../../../base/instances.js';
import { releaseOf } from '../releases/rules.js';
import type { ReleaseRecord } from '../releases/store.js';
import { writeTags, writeVersion } from '../routes/names.js';
import { type Fleet, NO_TRAITS, type Traits } from '../routes/rules.js';
import type { AgentCard, AgentRecord } from './contract.js';
import type { MemoryRegistryWorld } from './memory-world.js';

export class MemoryFleet implements Fleet {
  readonly releases = new Map<string, ReleaseRecord>();
  /** By instance. */
  readonly traits = new Map<string, Traits>();
  readonly #world: MemoryRegistryWorld;

  constructor(world: MemoryRegistryWorld) {
    this.#world = world;
  }

  traitsOf(instance: string): Traits {
    return this.traits.get(instance) ?? NO_TRAITS;
  }

  ready(capability: string): readonly Traits[] {
    const ready = this.#world.offers(capability).filter(({ instance }) => this.#world.takesTasks(instance));
    return ready.map(({ instance }) => this.traitsOf(instance));
  }

  isProcessOf(instance: string, agent: string): boolean {
    return (
      this.#world.owners.get(instance) === agent || (instance.startsWith(OVER_HTTP) && agentOf(instance) === agent)
    );
  }

  join(instance: string, { tags, capabilities, ...card }: AgentCard, kind: AgentRecord['kind']): void {
    const release = releaseOf({ kind, release: card.release });
    const versions = new Map(
      capabilities.map(({ name, workflow_versions = [] }) => [name, workflow_versions.map(writeVersion)]),
    );
    this.traits.set(instance, { release, tags: writeTags(tags).split(','), versions });
    if (release === undefined) return;
    const record = this.releases.get(release) ?? this.#newest(release);
    this.releases.set(release, {
      ...record,
      capabilities: [...new Set([...record.capabilities, ...versions.keys()])].sort(),
    });
  }

  promote(name: string, percent: number, note: string | undefined): void {
    const newest = this.#newest(name);
    const { firstSeenAt, capabilities, rank } = this.releases.get(name) ?? newest;
    const record = { name, firstSeenAt, rank: percent === 0 ? rank : newest.rank, percent, capabilities };
    this.releases.set(name, note ? { ...record, note } : record);
  }

  remove(name: string): boolean {
    const hasAgent = [...this.traits].some(
      ([instance, { release }]) => release === name && this.#world.leases.has(instance),
    );
    return !hasAgent && this.releases.delete(name);
  }

  #newest(name: string): ReleaseRecord {
    const rank = Math.max(0, ...[...this.releases.values()].map((release) => release.rank)) + 1;
    return { name, firstSeenAt: this.#world.clock.now(), rank, percent: 100, capabilities: [] };
  }
}
