// The ReleaseStore in memory. The registry's world has the records, and the tasks' world the pins.
import type { MemoryRegistryWorld } from '../registry/memory-world.js';
import { waitingRouteOf } from '../routes/names.js';
import { isSuperseded } from '../routes/rules.js';
import type { MemoryTaskWorld } from '../tasks/memory/store.js';
import type { ReleaseRecord, ReleaseStore, WaitingRoute } from './store.js';

export class MemoryReleaseStore implements ReleaseStore {
  readonly #agents: MemoryRegistryWorld;
  readonly #tasks: MemoryTaskWorld;

  constructor(agents: MemoryRegistryWorld, tasks: MemoryTaskWorld) {
    this.#agents = agents;
    this.#tasks = tasks;
  }

  async all(): Promise<readonly ReleaseRecord[]> {
    return structuredClone([...this.#agents.fleet.releases.values()]).sort((a, b) => b.rank - a.rank);
  }

  async promote(name: string, percent: number, note?: string): Promise<void> {
    this.#agents.fleet.promote(name, percent, note);
    this.#agents.announce({ kind: 'promoted', release: name });
  }

  async remove(name: string): Promise<boolean> {
    return this.#pinned(name).length === 0 && this.#agents.fleet.remove(name);
  }

  #pinned(name: string): string[] {
    this.#tasks.checkAvailable();
    const records = [...this.#tasks.model.tasks.values()];
    return records
      .filter(({ task, finishedAt }) => task.release === name && finishedAt === undefined)
      .map(({ task }) => task.id);
  }

  async pinned(name: string): ReturnType<ReleaseStore['pinned']> {
    return { ids: this.#pinned(name) };
  }

  async countPinned(names: readonly string[]): Promise<readonly number[]> {
    return names.map((name) => this.#pinned(name).length);
  }

  async superseded(instance: string, capabilities: readonly string[]): Promise<readonly string[]> {
    return capabilities.filter((capability) => isSuperseded(this.#agents.fleet, instance, capability));
  }

  async waitingRoutes(): Promise<readonly WaitingRoute[]> {
    const { routes, pickLists } = this.#tasks.model;
    return [...routes.keys()].sort().flatMap((route) => {
      const list = pickLists.get(route);
      return list === undefined ? [] : [waitingRouteOf(route, list.size)];
    });
  }
}
