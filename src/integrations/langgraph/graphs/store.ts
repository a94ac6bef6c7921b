// The interface of the store for LangGraph checkpoints. The savers serialize and parse their contents.

/**
 * The fencing token of the writing attempt. Once a newer attempt has opened the thread, writes with older tokens are
 * rejected. undefined: the thread belongs to no task.
 */
export type Token = number | undefined;

export interface CheckpointName {
  /** The thread: the id of a task, or a name that the user chose. */
  readonly thread: string;
  /** '' for the root graph. Each subgraph has its own namespace. */
  readonly namespace: string;
  /** Increases over time, in string order. */
  readonly id: string;
}

export interface NewCheckpoint {
  readonly text: string;
  /** The names of all values of the checkpoint. Most were stored with earlier checkpoints. */
  readonly uses: readonly string[];
  /** The new values, by name. The value of a name never changes. */
  readonly values: Readonly<Record<string, string>>;
  /** The checkpoint is stored only if its namespace is empty, or if this one is the newest there. '': none. */
  readonly follows?: string | undefined;
}

/**
 * A pending write: the output of a node, stored before the next checkpoint so that a finished node does not run again.
 */
export interface Write {
  /** The id of the node's run. */
  readonly task: string;
  /** For numbers of 0 and above, the first write wins. For negative numbers, the last write wins. */
  readonly number: number;
  readonly text: string;
}

export interface StoredCheckpoint extends CheckpointName {
  readonly text: string;
  /** By name. A name in `uses` that was never stored is missing. */
  readonly values: Readonly<Record<string, string>>;
  /** In no particular order. */
  readonly writes: readonly Write[];
}

export interface CheckpointQuery {
  readonly namespace?: string | undefined;
  /** Only checkpoints with a lower id. */
  readonly before?: string | undefined;
  /** The last checkpoint of the previous page. */
  readonly after?: CheckpointName | undefined;
  readonly limit: number;
}

/**
 * Each method is atomic and safe to retry, and rejects with STORE_UNAVAILABLE if the outcome is unknown. A thread is
 * deleted after the retention period without a write. The thread of a task is deleted with the task.
 */
export interface GraphStore {
  /**
   * Takes over a thread for a new attempt of the task with that id. `graph`: the name and version of the graph. If a
   * different graph started the thread, returns that graph and changes nothing. 'stale': a newer attempt owns the
   * thread.
   */
  open(thread: string, graph: string, token: number): Promise<'open' | 'stale' | { readonly graph: string }>;
  /** With an empty id, it stores only the values. Returns false if a newer attempt owns the thread, or `follows` fails. */
  put(name: CheckpointName, checkpoint: NewCheckpoint, token?: Token): Promise<boolean>;
  /** Adds pending writes to a checkpoint. Returns false if a newer attempt owns the thread. */
  write(name: CheckpointName, writes: readonly Write[], token?: Token): Promise<boolean>;
  /** Without an id, returns the newest checkpoint of the namespace. */
  find(thread: string, namespace: string, id?: string): Promise<StoredCheckpoint | undefined>;
  /** Ordered by namespace, then newest first. */
  list(thread: string, query: CheckpointQuery): Promise<readonly CheckpointName[]>;
  /** Lists threads, most recently written first. `offset`: how many to skip. */
  threads(offset: number, limit: number): Promise<readonly string[]>;
  /** Yields the threads whose names begin with `prefix`, in pages. A thread may occur twice. */
  startingWith(prefix: string): AsyncIterable<readonly string[]>;
  delete(thread: string): Promise<void>;
  /**
   * Deletes expired threads that belong to no task. Returns the expired threads of tasks, which the caller must check.
   */
  sweep(limit: number): Promise<{ readonly examined: number; readonly ofTasks: readonly string[] }>;
  /** Yields all threads of tasks, in pages. Unless `onlyLists`, applies the retention policy to all others. */
  review(onlyLists: boolean): AsyncIterable<readonly string[]>;
  /** Keeps a thread for `ms` from now. */
  keep(thread: string, ms: number): Promise<void>;
}
