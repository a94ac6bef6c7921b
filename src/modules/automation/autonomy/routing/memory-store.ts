// The RoutingStore in memory.
import type { MemoryRegistryWorld } from '../../../../core/queue/registry/memory-world.js';
import type { RoutingStats } from './rules.js';
import type { Choice, Learned, RoutingStore, SetMode } from './store.js';

export class MemoryRoutingStore implements RoutingStore {
  readonly #world: MemoryRegistryWorld;
  readonly #stats = new Map<string, RoutingStats>();
  readonly #modes = new Map<string, SetMode>();

  constructor(world: MemoryRegistryWorld) {
    this.#world = world;
  }

  async capabilities(): Promise<readonly string[]> {
    return [...this.#world.chosen.keys()].sort();
  }

  async chosen(capability: string): Promise<readonly Choice[]> {
    return [...(this.#world.chosen.get(capability)?.values() ?? [])];
  }

  async forget(capability: string, choices: readonly Choice[]): Promise<void> {
    for (const { task, attempt } of choices) this.#world.chosen.get(capability)?.delete(`${task} ${attempt}`);
  }

  async stats(): Promise<ReadonlyMap<string, RoutingStats>> {
    return structuredClone(this.#stats);
  }

  async saveStats(capability: string, stats: RoutingStats, learned: Learned): Promise<void> {
    this.#stats.set(capability, structuredClone(stats));
    this.#world.learned.set(capability, learned);
  }

  async remove(capability: string): Promise<void> {
    this.#stats.delete(capability);
    this.#world.learned.delete(capability);
    this.#world.chosen.delete(capability);
  }

  async modes(): Promise<ReadonlyMap<string, SetMode>> {
    return new Map(this.#modes);
  }

  async setMode(capability: string, mode: SetMode | undefined): Promise<void> {
    if (mode === undefined) this.#modes.delete(capability);
    else this.#modes.set(capability, mode);
  }
}
