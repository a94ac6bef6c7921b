// The interface of the store for chunks and log lines, with its guarantees.
import type { Cancel } from '../../../base/time/clock.js';

export type Channel = 'chunks' | 'logs';

/** The attempt that writes. */
export interface Author {
  readonly id: string;
  readonly token: number;
  readonly attempt: number;
}

/** What later attempts need to know about a segment. The store keeps it without reading it. */
export interface SegmentNote {
  /** The step that the segment is a run of. Unset for code outside steps. */
  readonly scope?: string;
  /** Its step has returned; for code outside steps, its attempt was suspended. */
  readonly done?: true;
  /** For code outside steps: whose code it is, and the number and CRC-32 of its chunks. */
  readonly capability?: string;
  readonly count?: number;
  readonly crc?: number;
  /** JSON by which the code that emitted the segment recognizes it in later attempts. */
  readonly memo?: unknown;
}

/** Items in order. Each is JSON. Without items, only the note is stored. */
export interface Items {
  readonly items: readonly string[];
  /** For chunks: unique within the task, without white space, and never used again once it is discarded. */
  readonly segment?: string | undefined;
  readonly step?: string | undefined;
  /** For log lines: how many lines before these the writer has dropped. All earlier lines are then dropped too. */
  readonly skipped?: number | undefined;
  /** For chunks: the writer has found that earlier ones were lost. */
  readonly isAfterGap?: true;
  /** Replaces the note of the segment. */
  readonly note?: SegmentNote | undefined;
}
/** An empty `discard` stores no record. */
export type Change = Items | { readonly discard: readonly string[] };

/**
 * The batch of one segment that Muster itself adds to the chunks of a task in any state. It needs no token, does not
 * count as a batch of an attempt, and is a repeat if the segment exists.
 */
export const NOTICE_BATCH = -1;

export interface Write extends Author {
  readonly channel: Channel;
  /** Increases within the attempt and channel, from 1. A batch that is not above the last one is a repeat. */
  readonly batch: number;
  /**
   * The batch of this attempt that was stored last, if the writer knows it. If the store has lost that batch of chunks,
   * the stream has a gap, and readers are refused.
   */
  readonly follows?: number | undefined;
  readonly changes: readonly Change[];
  /** For chunks: the limit for the segments that are not discarded, as sizeOf() counts. */
  readonly maxBytes?: number | undefined;
}

/** The batch that the store must have for the stream to be whole. It never has the batch that is being written. */
export const followsOf = ({ batch, follows = 0, changes }: Write): number =>
  changes.some((change) => 'isAfterGap' in change) ? batch : follows;

/** 'stored' is also the response to a repeat. After 'stale' and 'full', nothing was changed. */
export type Written = 'stored' | 'stale' | 'full';

export interface Segment {
  readonly segment: string;
  readonly bytes: number;
  readonly note?: SegmentNote;
}

export interface ReadQuery {
  readonly channel: Channel;
  readonly id: string;
  /** Set to read the descendants of `id` too: the root of its tree. */
  readonly root?: string | undefined;
  readonly partition: number;
  /** The position of the last item that was read, or 0. */
  readonly after: number;
  /** Unix ms. Older records belong to a deleted task that had the same id. */
  readonly since: number;
  /** Reads what remains of a stream with a gap. `after` must still be stored. */
  readonly ignoresGap?: boolean | undefined;
}

/** One change as stored. Its items have consecutive positions; a discard takes one position. */
export type OutputRecord = {
  readonly task: string;
  /** The position of its last item. */
  readonly last: number;
  /** When it was stored, in Unix ms. */
  readonly at: number;
} & (
  | {
      readonly items: readonly unknown[];
      readonly attempt: number;
      readonly segment?: string;
      readonly step?: string;
      /** On the oldest log line that a task still has: how many lines before it were dropped. */
      readonly dropped?: number;
      /** It replaces several records; see merged.ts. */
      readonly merged?: Merged;
    }
  | { readonly discard: readonly string[] }
);

export type ItemsRecord = Extract<OutputRecord, { readonly items: unknown }>;
export type MergedRecord = ItemsRecord & { readonly merged: Merged };

/** Where the JSON of a tool result is in the history of its task: the number of an entry, and a part of its text. */
export interface ResultRef {
  readonly entry: number;
  readonly start: number;
  readonly length: number;
  readonly crc: number;
}

export interface Merged {
  /** Three numbers for each record: by how much its position and time are below the next one's, and its items. */
  readonly parts: readonly number[];
  /** By the index of an item: the lengths of the pieces that were joined into its text. */
  readonly pieces: Readonly<Record<number, readonly number[]>>;
  /** By the index of an item: where its `output` is. */
  readonly results: Readonly<Record<number, ResultRef>>;
}

/** Chunks of a task that no merge has covered. */
export interface Unmerged {
  readonly id: string;
  /** Changes with each merge. */
  readonly version: string;
  /** The last position that was read. */
  readonly upTo: number;
  /** Each has records of one segment with no other record of the tree between them, so a merge keeps the order. */
  readonly runs: readonly (readonly ItemsRecord[])[];
}

export interface Replacement {
  /** The position of its first item. */
  readonly first: number;
  /** The number of records. */
  readonly replaces: number;
  readonly record: MergedRecord;
}

export interface OutputPage {
  /** The first may begin with items up to `after`. Records of discarded segments are left out. */
  readonly records: readonly OutputRecord[];
  /** Where the next read continues. */
  readonly next: number;
  readonly more: boolean;
}

/**
 * Only for chunks. `goneUntil`: some of the requested chunks were deleted or lost, and reading can continue after this
 * position. 'unknown': nothing is stored at `after`, so it is from another stream, or the store has lost data.
 */
export type Unreadable = { readonly goneUntil: number } | 'unknown';

/** A page ends with the record that exceeds either of these. */
export const PAGE_RECORDS = 128;
export const PAGE_BYTES = 131_072;

/**
 * Stores the output of a task in the task's partition. Positions increase across all tasks of a partition, also after a
 * loss of data. Calls made in the same tick may be batched. A call rejects with STORE_UNAVAILABLE if Redis did not
 * respond, and retrying is safe.
 */
export interface OutputStore {
  /**
   * Applies a batch atomically. Chunks need the token of the running attempt, and set `emitted` in the task's later
   * grants. Log lines need the token of the latest attempt, which may have ended; each is a record of its own, and only
   * the last MAX_LOG_LINES are kept.
   */
  write(write: Write): Promise<Written>;
  /** The segments of a task that are not discarded, in no particular order. */
  segments(id: string): Promise<readonly Segment[]>;
  read(query: ReadQuery): Promise<OutputPage | Unreadable>;
  /**
   * Takes some tasks in which a segment was done at least `ageMs` ago, with some of their records of that age. A task
   * with further records is returned again.
   */
  takeUnmerged(ageMs: number): Promise<readonly Unmerged[]>;
  /** Does nothing if the version has changed. Skips a replacement whose records are no longer all stored. */
  merge(unmerged: Unmerged, replacements: readonly Replacement[]): Promise<void>;
  /**
   * Deletes some of the output that is due, and resolves to whether more may be. Log lines go with their task. Chunks
   * go with their task, or `retentionMs` after both the task and its root have ended, unless one of them has failed and
   * may be replayed, or has a model's answer that `keepsAnswers` keeps.
   */
  sweep(retentionMs: number, keepsAnswers?: boolean): Promise<boolean>;
  /**
   * The same for all output, whether or not its check is due. Without `retentionMs`, deletes only the output of deleted
   * tasks. Yields after each step.
   */
  review(retentionMs?: number, keepsAnswers?: boolean): AsyncIterable<void>;
  /** Reports '<channel>:<id>' for each task and root with new records. Notices may be lost, so readers also poll. */
  onChange(listener: (topic: string) => void): Promise<Cancel>;
}
