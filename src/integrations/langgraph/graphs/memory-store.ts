// The GraphStore in memory.
import type { Clock } from '../../../base/time/clock.js';
import type {
  CheckpointName,
  CheckpointQuery,
  GraphStore,
  NewCheckpoint,
  StoredCheckpoint,
  Token,
  Write,
} from './store.js';

interface Checkpoint {
  readonly text: string;
  readonly uses: readonly string[];
}

class Namespace {
  /** The greatest id. */
  newest = '';
  readonly byId = new Map<string, Checkpoint>();
}

class Thread {
  graph: string | undefined;
  token = 0;
  /** When the thread is deleted or its task is checked, as Unix time in ms. */
  until = 0;
  writtenAt = 0;
  readonly checkpoints = new Map<string, Namespace>();
  readonly values = new Map<string, string>();
  readonly writes = new Map<string, Map<string, Write>>();
}

const joined = (...parts: readonly (string | number)[]): string => parts.join('\0');
const descending = (a: string, b: string): number => (a < b ? 1 : -1);

export class MemoryGraphStore implements GraphStore {
  readonly #clock: Clock;
  readonly #options: { readonly retentionMs?: number | undefined };
  readonly #threads = new Map<string, Thread>();

  constructor(clock: Clock, options: { readonly retentionMs?: number } = {}) {
    this.#clock = clock;
    this.#options = options;
  }

  get #retentionMs(): number {
    return this.#options.retentionMs ?? 86_400_000;
  }

  /** Returns the thread and renews its retention. undefined: a newer attempt owns it. */
  #writable(name: string, token: Token): Thread | undefined {
    const thread = this.#threads.get(name) ?? new Thread();
    if (token !== undefined && thread.token > token) return undefined;
    this.#threads.set(name, thread);
    thread.writtenAt = this.#clock.now();
    thread.until = thread.writtenAt + this.#retentionMs;
    return thread;
  }

  async open(name: string, graph: string, token: number) {
    const known = this.#threads.get(name);
    if ((known?.token ?? 0) > token) return 'stale' as const;
    if (known?.graph !== undefined && known.graph !== graph) return { graph: known.graph };
    Object.assign(this.#writable(name, token)!, { graph, token });
    return 'open' as const;
  }

  async put({ thread: name, namespace, id }: CheckpointName, { text, uses, values }: NewCheckpoint, token?: Token) {
    const thread = this.#writable(name, token);
    if (thread === undefined) return false;
    const checkpoints = thread.checkpoints.get(namespace) ?? new Namespace();
    thread.checkpoints.set(namespace, checkpoints);
    if (id !== '') checkpoints.byId.set(id, { text, uses: [...uses] });
    if (id > checkpoints.newest) checkpoints.newest = id;
    for (const [value, stored] of Object.entries(values)) {
      const key = joined(namespace, value);
      if (!thread.values.has(key)) thread.values.set(key, stored);
    }
    return true;
  }

  async write({ thread: name, namespace, id }: CheckpointName, writes: readonly Write[], token?: Token) {
    const thread = this.#writable(name, token);
    if (thread === undefined) return false;
    const at = joined(namespace, id);
    const known = thread.writes.get(at) ?? new Map<string, Write>();
    thread.writes.set(at, known);
    for (const write of writes) {
      const key = joined(write.task, write.number);
      if (write.number < 0 || !known.has(key)) known.set(key, { ...write });
    }
    return true;
  }

  async find(name: string, namespace: string, id?: string): Promise<StoredCheckpoint | undefined> {
    const thread = this.#threads.get(name);
    const checkpoints = thread?.checkpoints.get(namespace);
    const found = id ?? checkpoints?.newest;
    const checkpoint = found === undefined ? undefined : checkpoints?.byId.get(found);
    if (thread === undefined || found === undefined || checkpoint === undefined) return undefined;
    const values = checkpoint.uses.flatMap((value) => {
      const stored = thread.values.get(joined(namespace, value));
      return stored === undefined ? [] : [[value, stored]];
    });
    return {
      thread: name,
      namespace,
      id: found,
      text: checkpoint.text,
      values: Object.fromEntries(values),
      writes: [...(thread.writes.get(joined(namespace, found))?.values() ?? [])],
    };
  }

  async list(name: string, { namespace, before, after, limit }: CheckpointQuery): Promise<CheckpointName[]> {
    const all = [...(this.#threads.get(name)?.checkpoints ?? [])]
      .filter(([one]) => namespace === undefined || one === namespace)
      .sort(([a], [b]) => descending(a, b))
      .flatMap(([one, { byId }]) =>
        [...byId.keys()].sort(descending).map((id) => ({ thread: name, namespace: one, id })),
      )
      .filter(({ id }) => before === undefined || id < before);
    const isAfter = (one: CheckpointName): boolean =>
      after === undefined || joined(one.namespace, one.id) < joined(after.namespace, after.id);
    return all.filter(isAfter).slice(0, limit);
  }

  async threads(offset: number, limit: number): Promise<string[]> {
    const all = [...this.#threads].sort(([, a], [, b]) => b.until - a.until);
    return all.slice(offset, offset + limit).map(([name]) => name);
  }

  async *startingWith(prefix: string): AsyncGenerator<readonly string[]> {
    yield [...this.#threads.keys()].filter((name) => name.startsWith(prefix));
  }

  async delete(name: string): Promise<void> {
    this.#threads.delete(name);
  }

  async sweep(limit: number) {
    const now = this.#clock.now();
    const due = [...this.#threads].filter(([, { until }]) => until <= now).slice(0, limit);
    return { examined: due.length, ofTasks: this.#ofTasks(due, false) };
  }

  async *review(onlyLists: boolean): AsyncGenerator<readonly string[]> {
    yield this.#ofTasks([...this.#threads], onlyLists);
  }

  /** Returns the threads of tasks. Unless `onlyLists`, applies the policy to the others. */
  #ofTasks(threads: readonly [string, Thread][], onlyLists: boolean): string[] {
    for (const [name, thread] of threads) {
      if (onlyLists || thread.graph !== undefined) continue;
      thread.until = thread.writtenAt + this.#retentionMs;
      if (thread.until <= this.#clock.now()) this.#threads.delete(name);
    }
    return threads.flatMap(([name, { graph }]) => (graph === undefined ? [] : [name]));
  }

  async keep(name: string, ms: number): Promise<void> {
    const thread = this.#threads.get(name);
    if (thread !== undefined) thread.until = this.#clock.now() + ms;
  }
}
