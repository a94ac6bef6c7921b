// The keys of an embedded server, and their expiry.
import type { Random } from '../../time/clock.js';
import { Dictionary, type Hash, type Members } from './types/dictionary.js';
import { type List, Stream } from './types/list.js';
import type { SortedSet } from './types/sorted-set.js';

export type Collection = Hash | Members | List | SortedSet | Stream;
export type Value = string | Collection;
export type CollectionType<T extends Collection> = new () => T;

const SWEEP_EVERY_MS = 100;
/** A sweep ends after this many keys in a row that have not expired. */
const SWEEP_PATIENCE = 20;

const wrongType = (): Error => new Error('WRONGTYPE Operation against a key holding the wrong kind of value');

/** What a missing key reads as. These are never changed. */
const empties = new Map<unknown, Collection>();

/** An empty map, and the object around it. */
const COLLECTION_BYTES = 250;

const collectionBytes = (value: Value | undefined): number =>
  typeof value === 'object' ? COLLECTION_BYTES + value.bytes : 0;

export class Keyspace {
  readonly random: Random;
  /** Called before a key changes. */
  onChange: ((key: string) => void) | undefined;
  readonly #values = new Dictionary<Value>();
  readonly #expiries = new Map<string, number>();
  #unswept = this.#expiries.keys();
  #sweptAt = 0;
  #now = 0;
  #collectionBytes = 0;

  constructor(random: Random) {
    this.random = random;
  }

  /** ms since 1970. It stands still during a command or script, so that no key expires halfway through. */
  get now(): number {
    return this.#now;
  }

  /** The number of keys, including expired ones that have not been deleted yet. */
  get size(): number {
    return this.#values.size;
  }

  /** The estimated size of all keys and values. */
  get bytes(): number {
    return this.#values.bytes + this.#collectionBytes;
  }

  /** Sets the time for the next command, and deletes some expired keys, so that unread keys free their memory too. */
  advanceTo(now: number): void {
    this.#now = now;
    if (Math.abs(now - this.#sweptAt) < SWEEP_EVERY_MS) return;
    this.#sweptAt = now;
    for (let alive = 0; alive < SWEEP_PATIENCE;) {
      const { done, value: key } = this.#unswept.next();
      if (done) {
        this.#unswept = this.#expiries.keys();
        return;
      }
      alive = this.has(key) ? alive + 1 : 0;
    }
  }

  get(key: string): Value | undefined {
    const value = this.#values.get(key);
    if (value === undefined) return undefined;
    const expiry = this.#expiries.get(key);
    if (expiry === undefined || expiry > this.#now) return value;
    this.delete(key);
    return undefined;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** Replaces the value and its expiry. */
  set(key: string, value: Value, expiry?: number): void {
    this.onChange?.(key);
    this.#collectionBytes += collectionBytes(value) - collectionBytes(this.#values.get(key));
    this.#values.set(key, value);
    this.setExpiry(key, expiry);
  }

  delete(key: string): void {
    this.onChange?.(key);
    this.#collectionBytes -= collectionBytes(this.#values.get(key));
    this.#expiries.delete(key);
    this.#values.delete(key);
  }

  expiry(key: string): number | undefined {
    return this.has(key) ? this.#expiries.get(key) : undefined;
  }

  /** The key must exist. */
  setExpiry(key: string, at: number | undefined): void {
    if (at === undefined) this.#expiries.delete(key);
    else this.#expiries.set(key, at);
  }

  keys(): string[] {
    return this.#values.names().filter((key) => this.has(key));
  }

  scan(cursor: number, count: number): ReturnType<Dictionary<Value>['scan']> {
    const page = this.#values.scan(cursor, count);
    return { cursor: page.cursor, names: page.names.filter((key) => this.has(key)) };
  }

  string(key: string): string | undefined {
    const value = this.get(key);
    if (typeof value === 'object') throw wrongType();
    return value;
  }

  /** An empty collection if the key does not exist. The caller must not change it. */
  read<T extends Collection>(key: string, Type: CollectionType<T>): T {
    const value = this.get(key) ?? empties.get(Type) ?? empties.set(Type, new Type()).get(Type);
    if (!(value instanceof Type)) throw wrongType();
    return value;
  }

  /** Creates the key if needed, and deletes it if it ends up empty. Only a stream can exist without entries. */
  change<T extends Collection, Result>(key: string, Type: CollectionType<T>, change: (value: T) => Result): Result {
    const stored = this.get(key);
    const value = stored ?? new Type();
    if (!(value instanceof Type)) throw wrongType();
    this.onChange?.(key);
    const before = collectionBytes(stored);
    const result = change(value);
    const exists = value.size > 0 || value instanceof Stream;
    if (exists || stored !== undefined) this.#collectionBytes += collectionBytes(value) - before;
    if (exists && stored === undefined) this.#values.set(key, value);
    if (!exists && stored !== undefined) this.delete(key);
    return result;
  }

  /** Copies all keys. The returned function replaces the keys with the copies, and may be called once. */
  save(): () => void {
    const saved = this.keys().map((key) => {
      const value = this.get(key)!;
      return { key, value: typeof value === 'string' ? value : value.copy(), expiry: this.expiry(key) };
    });
    return () => {
      for (const key of this.#values.names()) this.delete(key);
      for (const { key, value, expiry } of saved) this.set(key, value, expiry);
    };
  }
}
