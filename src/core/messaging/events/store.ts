// The store interface for the event feed: recent events, numbered consecutively so that a reader can resume.

/** A stored event. */
export interface FeedEntry {
  /** '<seq>-<ms when stored>'. Two different ids with the same seq indicate that the store was rolled back. */
  readonly id: string;
  /** Increases by one with each entry. */
  readonly seq: number;
  /** The event's name, such as 'task.completed'. */
  readonly event: string;
  /** The event as JSON, on one line. */
  readonly text: string;
}

export interface NewFeedEvent {
  readonly event: string;
  readonly text: string;
  /** The emitter (see sourceOf() in rules.ts) and its sequence number, used to detect missing events. */
  readonly source?: string;
  readonly number?: number;
  /** Identifies an event without a number. */
  readonly digest?: string;
  /** The event may already be stored, in which case it is dropped. */
  readonly redelivered: boolean;
}

/** Events that a reader may have missed, from seq `from` to seq `to`. `from` is unknown for the reason 'rewound'. */
export interface FeedGap {
  readonly reason: 'trimmed' | 'rewound';
  readonly from?: number;
  readonly to: number;
}

/** A reader's position. `after` is the id of an entry, or a bare seq if that entry does not exist. */
export interface FeedPlace {
  readonly after: string;
  readonly gap?: FeedGap;
}

/** Rejects with STORE_UNAVAILABLE. */
export interface FeedStore {
  /** Appends events in order. Inserts a 'gap' event where a source's numbers skip. */
  append(events: readonly NewFeedEvent[]): Promise<void>;
  /**
   * The entries after `after`, oldest first. Returns 'lost' if that entry does not exist; call place() then. A bare seq
   * is not checked.
   */
  read(after: string, limit: number): Promise<readonly FeedEntry[] | 'lost'>;
  /** Resolves when there may be entries after `after`, when the signal aborts, or after about two seconds. */
  wait(after: string, signal: AbortSignal): Promise<void>;
  /** Where a reader continues after an entry's id, a seq alone (0: from the beginning), or 'now' (only new events). */
  place(seen: string): Promise<FeedPlace>;
  /**
   * Deletes the events stored before a time in ms, and resolves to their number. If that includes the newest, a 'gap'
   * event takes its place. `dryRun`: only counts them.
   */
  trim(before: number, dryRun?: boolean): Promise<number>;
  close(): Promise<void>;
}
