// The interface through which a tenant's data is found and deleted where the other stores offer no way to.
import type { JournalEntry } from '../../../../core/journal/store.js';
import type { Erasure } from './contract.js';

/** Some records of one kind. */
export interface Found {
  readonly count: number;
  /** Their lines in an export. */
  readonly lines?: () => Iterable<object> | AsyncIterable<object>;
  readonly erase?: () => Promise<unknown>;
}

export type Conversation = 'thread' | 'vote' | 'session';
export type Fields = Readonly<Record<string, unknown>>;

/**
 * The data in one partition. Every call does a bounded amount of work in Redis at a time, is safe to repeat, and rejects
 * with STORE_UNAVAILABLE.
 */
export interface PartitionData {
  /** The sums of a tenant's charges, by day and by task. */
  costs(tenant: string): AsyncIterable<Found>;
  /** The unique keys, merged submissions and unannounced run endings of the tasks and runs that `owns` accepts. */
  references(owns: (id: string) => Promise<boolean>): AsyncIterable<Found>;
  /** The recorded effects of a task in Redis, by key. */
  effects(id: string): Promise<Readonly<Record<string, string>>>;
  /** The tasks whose handlers read the results of these runs on every attempt. */
  readers(runs: readonly string[]): Promise<readonly string[]>;
  /** Deletes the runs of these finished tasks, and everything that is stored under the root. */
  deleteTree(root: string, tasks: readonly string[]): Promise<void>;
  /**
   * Reduces finished tasks to their ids, states and times, and leaves the rest of their tree as it is. `runs` lose their
   * labels. Skips tasks that are not in Redis.
   */
  blank(root: string, tasks: readonly string[], runs: readonly string[]): Promise<void>;
}

/** The first partition also has everything that belongs to no task. */
export interface TenantData extends PartitionData {
  /** Whether a process with PostgreSQL has stored something there. */
  hasUsedPostgres(): Promise<boolean>;
  /** The capabilities that have queues. */
  capabilities(): Promise<readonly string[]>;
  /** The keys of the blobs of a tree or a workflow history. */
  blobs(root: string): Promise<readonly string[]>;
  conversations(kind: Conversation): AsyncIterable<readonly string[]>;
  /** The tenant that opened it, and the task that it is about. */
  originOf(kind: Conversation, id: string): Promise<{ readonly tenant?: string; readonly task?: string }>;
  deleteConversation(kind: Conversation, id: string): Promise<void>;
  /** Also the answers that version 0.1 cached without naming their tenant; these have no lines. */
  answers(tenant: string): AsyncIterable<Found>;
  /** The entries of a trigger's log that `owns` accepts. */
  deliveries(trigger: string, owns: (entry: Fields) => Promise<boolean>): Promise<Found>;
  /** The series of charts that are about a label, each with whether it has counted only this tenant's work. */
  labelSeries(tenant: string): Promise<Map<string, boolean>>;
  deleteSeries(names: ReadonlySet<string>): Promise<void>;
  deleteBreaker(name: string): Promise<void>;
  /** Removes the data of the events that `owns` accepts. Their names, times and positions in the feed remain. */
  eraseEvents(owns: (event: Fields) => Promise<boolean>): Promise<void>;
  /** Removes the reasons and details of the decisions that `owns` accepts, from every copy of the journal. */
  eraseDecisions(tenant: string, owns: (entry: JournalEntry) => Promise<boolean>): Promise<void>;
  findErasure(tenant: string, dryRun: boolean): Promise<Erasure | undefined>;
  saveErasure(erasure: Erasure): Promise<void>;
}
