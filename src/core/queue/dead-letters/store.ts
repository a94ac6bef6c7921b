// The interface of the dead-letter index, which can be searched without reading a queue. The dead letters themselves
// are RabbitMQ messages, from which the index can be rebuilt.
import type { DeadLetter, LetterEdit } from './contract.js';

/**
 * Identifies a dead letter. A task whose record was lost restarts at death 1, so the key includes the time of death.
 */
export interface LetterKey {
  readonly id: string;
  /** Time of death, ms. */
  readonly diedAt: number;
  readonly task?: string;
  readonly death: number;
}

/**
 * known: already indexed. kept: added by this call. missing: valid but not indexed. gone: replayed, discarded or erased, or
 * the task is no longer dead or has died again.
 */
export type LetterStatus = 'known' | 'kept' | 'missing' | 'gone';

/** A body edited by an operator. The original stays in the queue. */
export interface EditedBody {
  readonly body: string;
  /** Oldest first. */
  readonly edits: readonly LetterEdit[];
}

/** The agent, version and schema with which a task of a capability last completed. */
export interface Success {
  readonly capability: string;
  readonly at: string;
  readonly agent: string;
  readonly version?: string;
  /** Digest of the input schema that the agent registered. */
  readonly schema: string;
}

/** What any client may read about the dead letter of a published message that was not stored. */
export interface Refusal {
  readonly letter: string;
  /** Time of death, ms. */
  readonly diedAt: number;
  readonly reason: string;
  readonly error: { readonly code: string; readonly message: string };
  readonly capability: string;
  readonly tenant?: string | undefined;
}

/** Narrows a search to an index. The result may also have dead letters that fail the last three conditions. */
export interface LetterRange {
  /** Time of death in ms, inclusive. */
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** Exclusive: the last dead letter of the previous page. */
  readonly before?: readonly [diedAt: number, id: string] | undefined;
  readonly tenant?: string | undefined;
  /** Default: newest first. */
  readonly oldestFirst?: boolean;
  /** How many dead letters the caller expects to need. */
  readonly pageSize?: number | undefined;
  /** Ids of dead letters, tasks, runs or messages, or results of below(). */
  readonly names?: readonly string[] | undefined;
  /** A fingerprint, or a prefix of one. */
  readonly fingerprint?: string | undefined;
  readonly capability?: string | undefined;
}

export interface TallyQuery extends Pick<LetterRange, 'fingerprint' | 'capability'> {
  /** Only the first `limit` fingerprints after this one. */
  readonly after?: string | undefined;
  readonly limit?: number | undefined;
  /** Times in ms, for `Tally.recent`. */
  readonly times?: readonly number[];
}

/** The dead letters of one fingerprint and capability. */
export interface Tally {
  count: number;
  /** Time of death of the oldest, ms. */
  firstAt: number;
  newest: Pick<DeadLetter, 'id' | 'fingerprint' | 'capability' | 'reason' | 'error' | 'died_at' | 'tenant'>;
  /** The sums of countersOf(). */
  readonly counters: Map<string, number>;
  /** At least the most frequent messages, each with its count. */
  readonly messages: Map<string, number>;
  /** For each of the query's `times`: how many have died since. */
  readonly recent: number[];
}

/**
 * Each method is atomic per dead letter. A task's dead letter is valid only while the task is dead from the same death
 * and not retired, or has no record. Invalid dead letters are never returned. Methods reject with STORE_UNAVAILABLE and
 * are safe to retry.
 */
export interface DeadLetterStore {
  /** Records that the replay of a selection begins. If an earlier one has not finished, resolves to when that began. */
  beginReplay(selection: string, now: number): Promise<number | undefined>;
  finishReplay(selection: string): Promise<void>;
  /** Adds the valid dead letters to the index. */
  keep(letters: readonly DeadLetter[]): Promise<readonly LetterStatus[]>;
  /** Replaces the details of a dead letter, if it is indexed. */
  replace(letter: DeadLetter): Promise<void>;
  /** Like `keep`, but adds nothing, and returns 'missing' instead of 'kept'. */
  check(keys: readonly LetterKey[]): Promise<readonly LetterStatus[]>;
  /**
   * Removes dead letters and keeps a tombstone for 30 days. Returns whether each was indexed: of two concurrent calls,
   * one gets true.
   */
  settle(keys: readonly LetterKey[], how: 'redriven' | 'discarded'): Promise<readonly boolean[]>;
  /** Deletes the tombstones of discarded dead letters, so that `keep` accepts them again. */
  restore(keys: readonly LetterKey[]): Promise<void>;
  /** All dead letters in pages, ordered by time of death and then by id. */
  all(range?: LetterRange): AsyncIterable<readonly DeadLetter[]>;
  find(id: string): Promise<DeadLetter | undefined>;
  /** The newest dead letter that was published under this id. It needs no permission to read dead letters. */
  refusal(id: string): Promise<Refusal | undefined>;
  /** The dead letters that version 0.1 indexed without their tenants, in pages. `keep` records those. */
  unattributed(): AsyncIterable<readonly DeadLetter[]>;
  /** Of all queues, or of one. */
  count(queue?: string): Promise<number>;
  /** Reads the stored counts, and one dead letter of each tally. */
  tallies(query: TallyQuery): Promise<readonly Tally[]>;
  /** The runs whose dead letters other tasks may await or supersede. A standalone task is a run of its own. */
  linkedRuns(): Promise<readonly string[]>;
  /** Reads all dead letters, which corrects the counts for those that are invalid, or that 0.6.0 changed. */
  recount(): Promise<void>;
  /** The queues of all dead letters ever indexed. */
  queues(): Promise<readonly string[]>;
  /**
   * Replaces a dead letter's body for its next replay. `read`: the number of edits when it was read. changed: it has
   * been edited since. gone: it is not in the index.
   */
  edit(key: LetterKey, edited: EditedBody, read: number): Promise<'edited' | 'changed' | 'gone'>;
  /** Edited bodies by dead letter id. */
  edited(ids: readonly string[]): Promise<ReadonlyMap<string, EditedBody>>;
  /** Records the last success of a capability, unless a later one is stored. */
  recordSuccess(success: Success): Promise<void>;
  successes(): Promise<ReadonlyMap<string, Success>>;
  /** Called when no agent offers the capability and it has no dead letters. */
  forgetSuccess(capability: string): Promise<void>;
}

export const keyOf = ({ id, died_at, task, death }: DeadLetter): LetterKey => ({
  id,
  diedAt: Date.parse(died_at),
  death,
  task,
});

export const refusalOf = ({ id, died_at, reason, error, capability, published_as }: DeadLetter): Refusal => ({
  letter: id,
  diedAt: Date.parse(died_at),
  reason,
  error: { code: error.code, message: error.message },
  capability,
  tenant: published_as?.tenant,
});

export const newestOf = (refusals: readonly Refusal[]): Refusal | undefined =>
  refusals.toSorted((a, b) => a.diedAt - b.diedAt || a.letter.localeCompare(b.letter)).at(-1);

export async function tasksWithLetters(letters: Pick<DeadLetterStore, 'all'>): Promise<ReadonlySet<string>> {
  const tasks = new Set<string>();
  for await (const page of letters.all()) for (const { task } of page) if (task !== undefined) tasks.add(task);
  return tasks;
}
