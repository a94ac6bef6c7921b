// The GuestStore in memory.
import type { Admitted, GuestStore } from './store.js';

export class MemoryGuestStore implements GuestStore {
  readonly #callers = new Map<string, Map<string, number>>();

  async admit(caller: string, { id, at }: Admitted, max: number): Promise<boolean> {
    const tasks = this.#callers.get(caller) ?? new Map<string, number>();
    if (!tasks.has(id) && tasks.size >= max) return false;
    this.#callers.set(caller, tasks.set(id, at));
    return true;
  }

  async admitted(caller: string): Promise<readonly Admitted[]> {
    const tasks = [...(this.#callers.get(caller) ?? [])].map(([id, at]) => ({ id, at }));
    return tasks.sort((a, b) => a.at - b.at || (a.id < b.id ? -1 : 1));
  }

  async release(caller: string, ids: readonly string[]): Promise<void> {
    for (const id of ids) this.#callers.get(caller)?.delete(id);
  }
}
