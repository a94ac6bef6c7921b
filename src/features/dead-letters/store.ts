// The interface of the index of dead letters, which can be searched without reading a queue. The letters themselves are messages in
// RabbitMQ; the index is made from them and can be rebuilt.
import type { DeadLetter, LetterEdit } from './contract.js';

/** Identifies one letter. A task whose record was lost starts again with death 1, so the time of death is needed too. */
export interface LetterKey {
  readonly id: string;
  /** Time of death, ms. */
  readonly diedAt: number;
  readonly task?: string;
  readonly death: number;
}

/**
 * known: it is in the index. kept: this call added it. missing: it is valid but not in the index. gone: it was replayed or discarded, or
 * its task is not dead any more or has died again.
 */
export type LetterStatus = 'known' | 'kept' | 'missing' | 'gone';

/** The body that an operator wrote for a letter. The original stays in the queue. */
export interface EditedBody {
  readonly body: string;
  /** The oldest first. */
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

export interface LetterRange {
  /** Time of death in ms, both ends included. */
  readonly since?: number;
  readonly until?: number;
  /** Default: the newest death first. */
  readonly oldestFirst?: boolean;
}

/**
 * Each method is atomic per letter. The letter of a task is valid only while the task is dead of that same death and not retired, or has no record any
 * more: other letters are never returned. Methods reject with STORE_UNAVAILABLE and can safely be repeated.
 */
export interface DeadLetterStore {
  /** Adds letters to the index, if they are valid. */
  keep(letters: readonly DeadLetter[]): Promise<readonly LetterStatus[]>;
  /** Like `keep`, but adds nothing: the answer is 'missing' instead of 'kept'. */
  check(keys: readonly LetterKey[]): Promise<readonly LetterStatus[]>;
  /**
   * Removes letters and remembers for 30 days that they were replayed or discarded. Answers for each whether it was in the index: of two
   * concurrent calls, one gets true.
   */
  settle(keys: readonly LetterKey[], how: 'redriven' | 'discarded'): Promise<readonly boolean[]>;
  /** Forgets that letters were discarded, so that `keep` accepts them again. */
  restore(keys: readonly LetterKey[]): Promise<void>;
  /** All letters in pages, ordered by time of death. */
  all(range?: LetterRange): AsyncIterable<readonly DeadLetter[]>;
  find(id: string): Promise<DeadLetter | undefined>;
  count(): Promise<number>;
  /** The queues of all letters that were ever added. */
  queues(): Promise<readonly string[]>;
  /**
   * Replaces the body of a letter for its next replay. `read`: how many edits the letter had when it was read. changed: it has others by
   * now. gone: the letter is not in the index.
   */
  edit(key: LetterKey, edited: EditedBody, read: number): Promise<'edited' | 'changed' | 'gone'>;
  /** Edited bodies by letter id. */
  edited(ids: readonly string[]): Promise<ReadonlyMap<string, EditedBody>>;
  /** Records the last success of a capability, unless a later one is stored. */
  recordSuccess(success: Success): Promise<void>;
  successes(): Promise<ReadonlyMap<string, Success>>;
  /** Called when no agent offers the capability any more and it has no dead letters. */
  forgetSuccess(capability: string): Promise<void>;
}

export const keyOf = ({ id, died_at, task, death }: DeadLetter): LetterKey => ({
  id,
  diedAt: Date.parse(died_at),
  death,
  task,
});
