// What is found of a tenant's data, and the operations that every partition has.

/** Some records of one kind. */
export interface Found {
  readonly count: number;
  /** Their lines in an export. */
  readonly lines?: () => Iterable<object> | AsyncIterable<object>;
  readonly erase?: () => Promise<unknown>;
}

/** A dimension of costs, which is `tenant` or `label:NAME`, and its value. */
export type Owner = readonly [dimension: string, value: string];
export type Conversation = 'thread' | 'vote' | 'session';
export type Fields = Readonly<Record<string, unknown>>;

/**
 * The data in one partition. Every call does a bounded amount of work in Redis at a time, is safe to repeat, and rejects
 * with STORE_UNAVAILABLE.
 */
export interface PartitionData {
  /** The sums of the charges of a tenant or a label, by day and by task. */
  costs(owner: Owner): AsyncIterable<Found>;
  /** The unique keys, merged submissions, unsent replies and unannounced run endings of the tasks and runs that `owns` accepts. */
  references(owns: (id: string) => Promise<boolean>): AsyncIterable<Found>;
  /** The recorded effects of a task in Redis, by key. */
  effects(id: string): Promise<Readonly<Record<string, string>>>;
  /** The tasks whose handlers read the results of these runs on every attempt. */
  readers(runs: readonly string[]): Promise<readonly string[]>;
  /** The tasks that refer to the artifacts of a tree. */
  referrers(root: string): Promise<readonly string[]>;
  /** Bars these runs and standalone tasks from being stored or reopened, or lifts that. */
  markErased(ids: readonly string[], isErased: boolean): Promise<void>;
  /** Deletes the runs of these finished tasks, and everything that is stored under the root. */
  deleteTree(root: string, tasks: readonly string[]): Promise<void>;
  /**
   * Reduces finished tasks to their ids, states and times, and leaves the rest of their tree as it is. `runs` lose their
   * labels. Skips tasks that are not in Redis.
   */
  blank(root: string, tasks: readonly string[], runs: readonly string[]): Promise<void>;
}
