// The interface of the store of checkpoints: states of graphs, as LangGraph.js saves them. The texts are written and read by src/langgraph/.

/**
 * The attempt that writes. A newer attempt at the same task has a greater token, and from then on writes of older ones are refused.
 * undefined: the thread belongs to no task.
 */
export type Token = number | undefined;

export interface CheckpointName {
  /** The thread: the id of a task, or a name that the user chose. */
  readonly thread: string;
  /** '' for the graph itself; graphs within it have their own. */
  readonly namespace: string;
  /** Grows with time, as text. */
  readonly id: string;
}

export interface NewCheckpoint {
  readonly text: string;
  /** Names of all values that belong to it. Most were stored with earlier checkpoints. */
  readonly uses: readonly string[];
  /** The values that are new, by name. A name stands for one value for ever. */
  readonly values: Readonly<Record<string, string>>;
}

/** What a node wrote, stored before the checkpoint that follows it: a node that has finished does not run again. */
export interface Write {
  /** The id of the node's run. */
  readonly task: string;
  /** Of 0 and above the first write with a number stays; a later one below 0 replaces it. */
  readonly number: number;
  readonly text: string;
}

export interface StoredCheckpoint extends CheckpointName {
  readonly text: string;
  /** By name. A name in `uses` that was never stored is missing. */
  readonly values: Readonly<Record<string, string>>;
  /** In no order. */
  readonly writes: readonly Write[];
}

export interface CheckpointQuery {
  readonly namespace?: string | undefined;
  /** Only checkpoints with a lower id. */
  readonly before?: string | undefined;
  /** The last one of the page before. */
  readonly after?: CheckpointName | undefined;
  readonly limit: number;
}

/**
 * Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown; repeating a call is safe.
 * A thread is deleted after the retention time without a write; that of a task as soon as the task is deleted.
 */
export interface GraphStore {
  /**
   * Begins an attempt at a task, whose id is the name of the thread. `graph`: its name and version. If the thread was begun by another one,
   * the answer is that one, and nothing changes. 'stale': a newer attempt has the thread.
   */
  open(thread: string, graph: string, token: number): Promise<'open' | 'stale' | { readonly graph: string }>;
  /** false: refused, since a newer attempt has the thread. */
  put(name: CheckpointName, checkpoint: NewCheckpoint, token?: Token): Promise<boolean>;
  /** Adds to what was written after a checkpoint. false: refused, since a newer attempt has the thread. */
  write(name: CheckpointName, writes: readonly Write[], token?: Token): Promise<boolean>;
  /** Without an id, the newest one of the namespace. */
  find(thread: string, namespace: string, id?: string): Promise<StoredCheckpoint | undefined>;
  /** By namespace, and the newest first. */
  list(thread: string, query: CheckpointQuery): Promise<readonly CheckpointName[]>;
  /** Threads, the last written first. `offset`: how many to leave out. */
  threads(offset: number, limit: number): Promise<readonly string[]>;
  delete(thread: string): Promise<void>;
  /** Deletes threads that belong to no task and whose time is over. Returns threads of tasks that may be over: the caller looks. */
  sweep(limit: number): Promise<{ readonly looked: number; readonly ofTasks: readonly string[] }>;
  /** Keeps a thread for so long from now on. */
  keep(thread: string, ms: number): Promise<void>;
}
