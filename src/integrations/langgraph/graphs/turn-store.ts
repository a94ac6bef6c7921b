// The checkpoints of a task that is a turn of a named thread.
//
// Each checkpoint and write is stored with the task, and then in the thread. The task's record rejects the writes of an
// earlier attempt, and outlasts the retention period of the thread.
import type { CheckpointName, GraphStore, NewCheckpoint, StoredCheckpoint, Token, Write } from './store.js';

export type CheckpointStore = Pick<GraphStore, 'put' | 'write' | 'find'>;

interface TurnPlace {
  /** The id of the task, which is the name of its own thread. */
  readonly task: string;
  /** What precedes the namespaces in the task's own thread. */
  readonly prefix: string;
  /** The stored name of the thread that the task continues. */
  readonly thread: string;
  /** That of the attempt. After its end, the next turn may have begun. */
  readonly signal: AbortSignal;
}

export class TurnStore implements CheckpointStore {
  readonly #store: GraphStore;
  readonly #place: TurnPlace;
  /** By namespace: the checkpoint of an earlier turn from which the task starts, until it has stored its first one. */
  readonly #earlier = new Map<string, StoredCheckpoint>();
  /** The namespaces whose checkpoints from earlier attempts are in the thread. */
  readonly #caughtUp = new Set<string>();

  constructor(store: GraphStore, place: TurnPlace) {
    this.#store = store;
    this.#place = place;
  }

  /** Whether this checkpoint ends an earlier turn. */
  isEarlier(namespace: string, id: string): boolean {
    return this.#earlier.get(this.#place.prefix + namespace)?.id === id;
  }

  async find(thread: string, namespace: string, id?: string): Promise<StoredCheckpoint | undefined> {
    const own = await this.#store.find(thread, namespace, id);
    const shared = this.#shared({ thread, namespace });
    if (shared === undefined) return own;
    if (own !== undefined) {
      if (id === undefined && !this.#caughtUp.has(namespace)) await this.#catchUp(own, shared);
      return own;
    }
    const earlier = await this.#store.find(shared.thread, shared.namespace, id);
    if (earlier !== undefined && id === undefined) this.#earlier.set(namespace, earlier);
    return earlier && { ...earlier, thread, namespace };
  }

  async put(name: CheckpointName, given: NewCheckpoint, token?: Token): Promise<boolean> {
    const shared = this.#shared(name);
    if (shared === undefined) return this.#store.put(name, given, token);
    // The task's thread lacks the values that this turn has not changed.
    const earlier = Object.entries(this.#earlier.get(name.namespace)?.values ?? {});
    const unchanged = Object.fromEntries(earlier.filter(([value]) => given.uses.includes(value)));
    const checkpoint = { ...given, values: { ...unchanged, ...given.values } };
    if (!(await this.#store.put(name, checkpoint, token))) return false;
    if (!this.#place.signal.aborted) await this.#store.put({ ...shared, id: name.id }, checkpoint);
    this.#earlier.delete(name.namespace);
    return true;
  }

  async write(name: CheckpointName, writes: readonly Write[], token?: Token): Promise<boolean> {
    if (!(await this.#store.write(name, writes, token))) return false;
    const shared = this.#shared(name);
    // The thread must not get a write of this turn under the checkpoint of another, where a later turn would find it.
    if (shared === undefined || this.#earlier.get(name.namespace)?.id === name.id) return true;
    return this.#store.write({ ...shared, id: name.id }, writes);
  }

  /** Defined for the root graph and for subgraphs with `checkpointer: true`. Other namespaces have the id of a node. */
  #shared({ thread, namespace }: Omit<CheckpointName, 'id'>): Omit<CheckpointName, 'id'> | undefined {
    const own = namespace.slice(this.#place.prefix.length);
    if (thread !== this.#place.task || own.includes(':')) return undefined;
    return { thread: this.#place.thread, namespace: own };
  }

  /** Copies what the thread lacks, because an attempt has ended between its two calls, or the thread has expired. */
  async #catchUp(latest: StoredCheckpoint, shared: Omit<CheckpointName, 'id'>): Promise<void> {
    const { thread, namespace } = latest;
    const copies: StoredCheckpoint[] = [];
    for (let next: StoredCheckpoint | undefined = latest; next !== undefined;) {
      copies.unshift(next);
      if ((await this.#store.find(shared.thread, shared.namespace, next.id)) !== undefined) break;
      const older: readonly CheckpointName[] = await this.#store.list(thread, { namespace, before: next.id, limit: 1 });
      next = older[0] && (await this.#store.find(thread, namespace, older[0].id));
    }
    for (const { id, text, values, writes } of copies) {
      this.#place.signal.throwIfAborted();
      await this.#store.put({ ...shared, id }, { text, uses: Object.keys(values), values });
      if (writes.length > 0) await this.#store.write({ ...shared, id }, writes);
    }
    this.#caughtUp.add(namespace);
  }
}
