// The store of the installation's retention policy.

/** How long things are kept after they end, in ms. */
export interface RetentionPolicy {
  /** Finished work, and every copy of it. */
  readonly tasksMs: number;
  /** The chunks of streams. */
  readonly streamsMs: number;
  /** `streamsMs` does not apply if the stream of a task or of its root has a model's answer. */
  readonly keepsAnswers?: boolean | undefined;
  /** Dead letters. 0: until they are replayed or discarded. */
  readonly lettersMs: number;
  /** Decisions and other journal entries. */
  readonly journalMs: number;
}

/** The settings of one manager. */
export interface Proposal extends RetentionPolicy {
  /** Increases whenever the manager renews its proposal. */
  readonly renewals: number;
}

/** By manager. */
export type Proposals = Readonly<Record<string, Proposal>>;

/** Methods reject with STORE_UNAVAILABLE. */
export interface RetentionStore {
  /**
   * The policy in force: the longest periods that managers propose. While none is stored, the last one that this
   * process read, or else its own settings.
   */
  policy(): Promise<RetentionPolicy>;
  /**
   * The policy as this process last read it, which may be outdated. Stores schedule their checks with it, so
   * that the end of a task costs no read. Call policy() before a sweep.
   */
  readonly known: RetentionPolicy;
  proposals(): Promise<Proposals>;
  /** Replaces the proposals. false: they are no longer those that the caller `read`. */
  swap(read: Proposals, proposals: Proposals): Promise<boolean>;
}
