// The recovery of Redis from PostgreSQL, as other features see it. See docs/internals/adr/0025-one-recovery.md.
//
// Invariant: once Redis may have lost data, no task starts, ends, expires or is submitted under an earlier id until a
// pass has made Redis agree with PostgreSQL. barrier.ts enforces it.

/** Work is paused during these stages. Their duration depends on unfinished work, and not on the size of the archive. */
const PAUSING_STAGES = ['configuration', 'tasks', 'workflows'] as const;
/** Work continues during the others, and looks up in PostgreSQL what Redis lacks.  */
export const STAGES = [...PAUSING_STAGES, 'compensations', 'archive', 'results', 'dead letters'] as const;
export type Stage = (typeof STAGES)[number];

export const pausesWork = (stage: Stage | 'done'): boolean => PAUSING_STAGES.some((each) => each === stage);

/** The state of one partition. Times are Unix ms on the Redis clock. */
export interface RecoveryState {
  readonly now: number;
  /** Redis rejects writes, so no pass can proceed. */
  readonly isReadOnly: boolean;
  /** The run_id of the Redis process. */
  readonly runId: string;
  /** Identifies the pass. Each loss begins another. */
  readonly pass: string;
  readonly stage: Stage | 'done';
  /** Where the stage continues. */
  readonly cursor: string;
  /** The number of items that the stage has checked. */
  readonly checked: number;
  /** Redis has everything from before this time. */
  readonly intactUntil: number;
  /** Redis reflects the entries of the journal from before this time. 0: it was empty. */
  readonly reconciledUntil: number;
  /** When the latest erasure of a tenant that Redis reflects had completed. 0: none. */
  readonly erasedUntil: number;
  /** The erased tenants whose data has returned with an earlier state of Redis. */
  readonly unerased: readonly string[];
  /** The latest loss that was more than a restart. 0: none. */
  readonly surelyLostAt: number;
  /** When a manager last found that PostgreSQL has lost commits. 0: never. */
  readonly databaseLostAt: number;
  /** The latest loss. Unset while nothing shows one, as in a new installation. A restart may have lost nothing. */
  readonly loss: { readonly at: number; readonly cause: 'emptied' | 'rewound' | 'restarted' } | undefined;
}
