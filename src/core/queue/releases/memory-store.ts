// The ReleaseStore in memory. The registry's world has the records, and the tasks' world the pins.
import type { MemoryRegistryWorld } from '../registry/memory-world.js';
import { isSuperseded } from '../routes/rules.js';
import type { MemoryTaskWorld } from '../tasks/memory/store.js';
import type { OpenRun, PromotionScope, ReleaseRecord, ReleaseStore } from './store.js';

export class MemoryReleaseStore implements ReleaseStore {
  readonly #agents: MemoryRegistryWorld;
  readonly #tasks: MemoryTaskWorld;

  constructor(agents: MemoryRegistryWorld, tasks: MemoryTaskWorld) {
    this.#agents = agents;
    this.#tasks = tasks;
  }

  async all(): Promise<readonly ReleaseRecord[]> {
    return this.#agents.fleet.releases;
  }

  async promote(name: string, percent: number, note?: string, scope?: PromotionScope): Promise<void> {
    this.#agents.fleet.promote(name, percent, note, scope);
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
    const ids = this.#pinned(name);
    return { ids, capabilities: ids.map((id) => this.#tasks.model.tasks.get(id)!.task.capability) };
  }

  async runs(name: string): Promise<readonly OpenRun[]> {
    return [...this.#tasks.model.runs].flatMap(([id, { state, choices = [] }]) =>
      choices
        .filter(({ release }) => state === 'running' && release === name)
        .map(({ capability }) => ({ id, capability })),
    );
  }

  async moveRun({ id, capability }: OpenRun, from: string, to: string | undefined): Promise<void> {
    const run = this.#tasks.model.runs.get(id);
    if (run?.choices === undefined) return;
    run.choices = run.choices.flatMap((choice) => {
      if (choice.capability !== capability || choice.release !== from) return choice;
      return to === undefined ? [] : { capability, release: to };
    });
  }

  async countPinned(names: readonly string[]): Promise<readonly number[]> {
    return names.map((name) => this.#pinned(name).length);
  }

  async superseded(instance: string, capabilities: readonly string[]): Promise<readonly string[]> {
    return capabilities.filter((capability) => isSuperseded(this.#agents.fleet, instance, capability));
  }
}
