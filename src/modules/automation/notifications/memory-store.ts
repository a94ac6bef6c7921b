// The NotificationStore in memory.
import type { StoredRule } from './contract.js';
import { ANNOUNCED, type MarkChanges, NO_MARKS, type NotificationStore } from './store.js';

export class MemoryNotificationStore implements NotificationStore {
  /** As JSON, like on Redis. */
  readonly #rules = new Map<string, string>();
  readonly #marks = new Map<string, Set<string>>();

  async list(): Promise<readonly StoredRule[]> {
    const names = [...this.#rules.keys()].sort();
    return names.map((name) => JSON.parse(this.#rules.get(name)!) as StoredRule);
  }

  async find(name: string): Promise<StoredRule | undefined> {
    const text = this.#rules.get(name);
    return text === undefined ? undefined : (JSON.parse(text) as StoredRule);
  }

  async swap(...[name, from, to, marks = NO_MARKS]: Parameters<NotificationStore['swap']>): Promise<boolean> {
    if (this.#rules.get(name) !== (from && JSON.stringify(from))) return false;
    if (to === undefined) {
      this.#rules.delete(name);
      this.#marks.delete(name);
    } else {
      this.#rules.set(name, JSON.stringify(to));
      this.#change(name, marks);
    }
    return true;
  }

  async marks(name: string): Promise<readonly string[]> {
    return [...(this.#marks.get(name) ?? [])];
  }

  async announce(marks: MarkChanges): Promise<readonly string[]> {
    return this.#change(ANNOUNCED, marks);
  }

  #change(name: string, { add, remove }: MarkChanges): string[] {
    const marks = this.#marks.get(name) ?? new Set();
    this.#marks.set(name, marks);
    const added = [...new Set(add)].filter((mark) => !marks.has(mark));
    for (const mark of added) marks.add(mark);
    for (const mark of remove) marks.delete(mark);
    return added;
  }
}
