// The GuestStore in memory.
import { type Admission, type Admitted, dayOf, type GuestLimits, type GuestStore } from './store.js';

export class MemoryGuestStore implements GuestStore {
  readonly #callers = new Map<string, Map<string, number>>();
  readonly #days = new Map<string, { readonly day: number; readonly started: number }>();

  async admit(caller: string, { id, at }: Admitted, limits: GuestLimits): Promise<Admission> {
    const tasks = this.#callers.get(caller) ?? new Map<string, number>();
    if (!tasks.has(id)) {
      const [day, last] = [dayOf(at), this.#days.get(caller)];
      const started = last?.day === day ? last.started : 0;
      if (started >= limits.perDay) return 'spent';
      if (tasks.size >= limits.tasks) return 'full';
      this.#days.set(caller, { day, started: started + 1 });
    }
    this.#callers.set(caller, tasks.set(id, at));
    return 'admitted';
  }

  async admitted(caller: string): Promise<readonly Admitted[]> {
    const tasks = [...(this.#callers.get(caller) ?? [])].map(([id, at]) => ({ id, at }));
    return tasks.sort((a, b) => a.at - b.at || (a.id < b.id ? -1 : 1));
  }

  async release(caller: string, ids: readonly string[]): Promise<void> {
    for (const id of ids) this.#callers.get(caller)?.delete(id);
  }
}
