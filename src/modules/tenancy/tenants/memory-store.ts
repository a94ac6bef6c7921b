// The TenantStore in memory.

import type { TenantRecord } from '../../../core/ports/tenants/contract.js';
import { byName, type TenantStore } from '../../../core/ports/tenants/store.js';
import type { MemoryTaskWorld } from '../../../core/queue/tasks/memory/store.js';

export class MemoryTenantStore implements TenantStore {
  readonly #tasks: MemoryTaskWorld;

  /** The records are in the model of the tasks, whose admission reads them. */
  constructor(tasks: MemoryTaskWorld) {
    this.#tasks = tasks;
  }

  get #records(): Map<string, TenantRecord> {
    return this.#tasks.model.tenants;
  }

  /** For the other memory stores, whose commands are synchronous. */
  read(name: string): TenantRecord | undefined {
    return this.#records.get(name);
  }

  async find(name: string): Promise<TenantRecord | undefined> {
    return structuredClone(this.read(name));
  }

  async list(): Promise<readonly TenantRecord[]> {
    return structuredClone([...this.#records.values()]).sort(byName);
  }

  async swap(name: string, before: TenantRecord | undefined, after: TenantRecord | undefined): Promise<boolean> {
    if (JSON.stringify(this.read(name)) !== JSON.stringify(before)) return false;
    if (after === undefined) this.#records.delete(name);
    else this.#records.set(name, structuredClone(after));
    return true;
  }
}
