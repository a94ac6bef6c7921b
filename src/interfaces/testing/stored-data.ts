// Reads the data of a world in memory synchronously, without the stores. The clocks of tests and the simulator need
// that: they look at the data between two steps, and their looking must not be a step.

import type { Keys } from '../../app/catalog.js';
import type { Keyspace } from '../../base/redis/embedded/keyspace.js';
import { toBytes, toText } from '../../base/redis/embedded/replies.js';
import type { EmbeddedServer } from '../../base/redis/embedded/server.js';
import { Hash, Members } from '../../base/redis/embedded/types/dictionary.js';
import { List } from '../../base/redis/embedded/types/list.js';
import { type Entry, SortedSet } from '../../base/redis/embedded/types/sorted-set.js';
import { type Field, readHash, type Values } from '../../base/redis/fields.js';
import { TASK } from '../../core/policies/keys.js';

export type StoredTask = Values<typeof TASK>;

const TASK_KEY = /^[^:]+:task:\{(.+?)\}(?::(.+))?$/;

/** The id of the task whose hash has this key, if any. */
export function taskIdOf(key: string): string | undefined {
  const [, run, name] = TASK_KEY.exec(key) ?? [];
  return name === undefined ? run : `${run}.${name}`;
}

export class StoredData {
  readonly server: EmbeddedServer;
  readonly keys: Keys;

  constructor({ server, keys }: { readonly server: EmbeddedServer; readonly keys: Keys }) {
    this.server = server;
    this.keys = keys;
  }

  get #keyspace(): Keyspace {
    return this.server.keyspace;
  }

  hash(key: string): Record<string, string> {
    const hash: Record<string, string> = {};
    for (const [field, value] of this.#keyspace.read(toBytes(key), Hash).entries()) hash[toText(field)] = toText(value);
    return hash;
  }

  fields<F extends Record<string, Field<unknown>>>(declared: F, key: string): Values<F> {
    return readHash(declared, this.hash(key));
  }

  members(key: string): string[] {
    return this.#keyspace.read(toBytes(key), Members).names().map(toText);
  }

  items(key: string): string[] {
    return this.#keyspace.read(toBytes(key), List).slice().map(toText);
  }

  entries(key: string): Entry[] {
    const entries = this.#keyspace.read(toBytes(key), SortedSet).slice();
    return entries.map(({ member, score }) => ({ member: toText(member), score }));
  }

  /** The lowest score above `bound`, or Infinity. */
  scoreAfter(key: string, bound: number): number {
    const set = this.#keyspace.read(key, SortedSet);
    const rank = set.countWhile(({ score }) => score <= bound);
    return set.slice(rank, rank + 1)[0]?.score ?? Number.POSITIVE_INFINITY;
  }

  /** Has no fields if the task is not stored. */
  task(id: string): StoredTask {
    return this.fields(TASK, this.keys.task(id));
  }

  /** All tasks, by id, in the order in which they were stored. */
  tasks(): Map<string, StoredTask> {
    const ids = this.#keyspace.keys().flatMap((key) => taskIdOf(key) ?? []);
    return new Map(ids.map((id) => [id, this.task(id)]));
  }

  isAnyTaskRunning(): boolean {
    return this.entries(this.keys.instances).some(({ member }) => this.#keyspace.has(this.keys.held(member)));
  }

  isOffered(capability: string): boolean {
    return this.#keyspace.has(this.keys.offers(capability));
  }

  /** The ids in an index of votes. */
  votesIn(key: string): string[] {
    return this.entries(key).map(({ member }) => member.slice(member.indexOf(' ') + 1));
  }
}
