// The in-memory dead-letter index. It reads the in-memory tasks to determine which dead letters are still valid.

import type { Clock } from '../../../base/time/clock.js';
import { watchLetters } from '../tasks/memory/retained.js';
import type { MemoryTaskWorld } from '../tasks/memory/store.js';
import type { DeadLetter } from './contract.js';
import {
  type DeadLetterStore,
  type EditedBody,
  keyOf,
  type LetterKey,
  type LetterRange,
  type LetterStatus,
  newestOf,
  type Refusal,
  refusalOf,
  type Success,
} from './store.js';

const PAGE = 250;
const REMEMBER_MS = 30 * 86_400_000;

/** The state that Redis would hold. Stores that share a world see the same dead letters. */
export class MemoryLetterWorld {
  readonly tasks: MemoryTaskWorld;
  readonly clock: Clock;
  readonly letters = new Map<string, DeadLetter>();
  readonly queues = new Set<string>();
  readonly edited = new Map<string, EditedBody>();
  readonly settled = { redriven: new Map<string, number>(), discarded: new Map<string, number>() };
  readonly successes = new Map<string, Success>();

  constructor(tasks: MemoryTaskWorld, clock: Clock) {
    this.tasks = tasks;
    this.clock = clock;
    watchLetters(tasks.model, this.letters);
    tasks.onRedriven((letter, diedAt) => this.settled.redriven.set(`${letter}@${diedAt}`, clock.now()));
  }

  isValid({ id, diedAt, task, death }: LetterKey): boolean {
    const name = `${id}@${diedAt}`;
    if (this.settled.redriven.has(name) || this.settled.discarded.has(name)) return false;
    const record = task === undefined ? undefined : this.tasks.model.tasks.get(task);
    // The message of a task that was merged into another is a duplicate.
    if (record === undefined) return death > 0 || !this.tasks.model.merges.has(task ?? '');
    if (record.retiredBy !== undefined) return false;
    return record.state === 'dead' && record.deaths === death && record.finishedAt === diedAt;
  }

  has({ id, diedAt }: LetterKey): boolean {
    const letter = this.letters.get(id);
    return letter !== undefined && Date.parse(letter.died_at) === diedAt;
  }

  remove(key: LetterKey): boolean {
    if (!this.has(key)) return false;
    this.edited.delete(key.id);
    return this.letters.delete(key.id);
  }

  /** Returns the dead letter with this id if it is still valid, and otherwise removes it. */
  find(id: string): DeadLetter | undefined {
    const letter = this.letters.get(id);
    if (letter === undefined) return undefined;
    if (this.isValid(keyOf(letter))) return structuredClone(letter);
    this.remove(keyOf(letter));
    return undefined;
  }
}

export class MemoryDeadLetterStore implements DeadLetterStore {
  readonly #world: MemoryLetterWorld;

  constructor(world: MemoryLetterWorld) {
    this.#world = world;
  }

  async keep(letters: readonly DeadLetter[]): Promise<readonly LetterStatus[]> {
    this.#world.tasks.checkAvailable();
    return letters.map((letter) => {
      const answer = this.#check(keyOf(letter));
      if (answer !== 'missing') return answer;
      this.#world.letters.set(letter.id, structuredClone(letter));
      this.#world.edited.delete(letter.id);
      this.#world.queues.add(letter.queue);
      return 'kept';
    });
  }

  async check(keys: readonly LetterKey[]): Promise<readonly LetterStatus[]> {
    this.#world.tasks.checkAvailable();
    return keys.map((key) => this.#check(key));
  }

  #check(key: LetterKey): LetterStatus {
    if (!this.#world.isValid(key)) {
      this.#world.remove(key);
      return 'gone';
    }
    return this.#world.has(key) ? 'known' : 'missing';
  }

  async settle(keys: readonly LetterKey[], how: 'redriven' | 'discarded'): Promise<readonly boolean[]> {
    this.#world.tasks.checkAvailable();
    const memory = this.#world.settled[how];
    const now = this.#world.clock.now();
    const answers = keys.map((key) => {
      const name = `${key.id}@${key.diedAt}`;
      if (!memory.has(name)) memory.set(name, now);
      return this.#world.remove(key);
    });
    for (const [name, at] of memory) if (at <= now - REMEMBER_MS) memory.delete(name);
    return answers;
  }

  async restore(keys: readonly LetterKey[]): Promise<void> {
    this.#world.tasks.checkAvailable();
    for (const { id, diedAt } of keys) this.#world.settled.discarded.delete(`${id}@${diedAt}`);
  }

  async *all({ since, until, tenant, oldestFirst }: LetterRange = {}): AsyncIterable<readonly DeadLetter[]> {
    this.#world.tasks.checkAvailable();
    const died = ({ died_at }: DeadLetter): number => Date.parse(died_at);
    const ids = [...this.#world.letters.values()]
      .filter((letter) => died(letter) >= (since ?? -Infinity) && died(letter) <= (until ?? Infinity))
      .filter((letter) => tenant === undefined || letter.tenant === tenant)
      .sort((a, b) => died(b) - died(a) || (a.id < b.id ? 1 : -1))
      .map(({ id }) => id);
    if (oldestFirst === true) ids.reverse();
    for (let from = 0; from < ids.length; from += PAGE) {
      const page = ids.slice(from, from + PAGE).map((id) => this.#world.find(id));
      yield page.filter((letter) => letter !== undefined);
    }
  }

  /** No earlier version shares this memory. */
  async *unattributed(): AsyncIterable<readonly DeadLetter[]> {}

  async find(id: string): Promise<DeadLetter | undefined> {
    this.#world.tasks.checkAvailable();
    return this.#world.find(id);
  }

  async refusal(id: string): Promise<Refusal | undefined> {
    this.#world.tasks.checkAvailable();
    return newestOf(
      [...this.#world.letters.values()].filter((letter) => letter.published_as?.id === id).map(refusalOf),
    );
  }

  async queues(): Promise<readonly string[]> {
    this.#world.tasks.checkAvailable();
    return [...this.#world.queues];
  }

  async count(): Promise<number> {
    this.#world.tasks.checkAvailable();
    return this.#world.letters.size;
  }

  async replace(letter: DeadLetter): Promise<void> {
    this.#world.tasks.checkAvailable();
    if (this.#world.has(keyOf(letter))) this.#world.letters.set(letter.id, structuredClone(letter));
  }

  async edit(key: LetterKey, edited: EditedBody, read: number): ReturnType<DeadLetterStore['edit']> {
    this.#world.tasks.checkAvailable();
    if (!this.#world.has(key) || !this.#world.isValid(key)) return 'gone';
    const kept = this.#world.edited.get(key.id);
    if (JSON.stringify(kept) !== JSON.stringify(edited) && (kept?.edits.length ?? 0) !== read) return 'changed';
    this.#world.edited.set(key.id, structuredClone(edited));
    return 'edited';
  }

  async edited(ids: readonly string[]): Promise<ReadonlyMap<string, EditedBody>> {
    this.#world.tasks.checkAvailable();
    const found = ids.flatMap((id) => {
      const edited = this.#world.edited.get(id);
      return edited === undefined ? [] : [[id, structuredClone(edited)] as const];
    });
    return new Map(found);
  }

  async recordSuccess(success: Success): Promise<void> {
    this.#world.tasks.checkAvailable();
    const { successes } = this.#world;
    if ((successes.get(success.capability)?.at ?? '') <= success.at) successes.set(success.capability, success);
  }

  async successes(): Promise<ReadonlyMap<string, Success>> {
    this.#world.tasks.checkAvailable();
    return new Map(this.#world.successes);
  }

  async forgetSuccess(capability: string): Promise<void> {
    this.#world.tasks.checkAvailable();
    this.#world.successes.delete(capability);
  }
}
