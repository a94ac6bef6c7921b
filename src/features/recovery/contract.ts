// The recovery of Redis from PostgreSQL, as other features see it. See docs/internals/adr/0025-one-recovery.md.
//
// Invariant: once Redis may have lost data, no task starts, ends, expires or is submitted under an earlier id until a
// pass has made Redis agree with PostgreSQL. barrier.ts enforces it.
import type { Postgres } from '../../base/postgres/client.js';
import type { Cancel } from '../../base/time/clock.js';
import type { Instance } from '../instance.js';

/** Work is paused during these stages. Their duration depends on unfinished work, and not on the size of the archive. */
const PAUSING_STAGES = ['configuration', 'tasks', 'workflows'] as const;
/** Work continues during the others, and looks up in PostgreSQL what Redis lacks.  */
export const STAGES = [...PAUSING_STAGES, 'compensations', 'archive', 'results', 'dead letters'] as const;
export type Stage = (typeof STAGES)[number];

export const pausesWork = (stage: Stage | 'done'): boolean => PAUSING_STAGES.some((each) => each === stage);

/** The state of one partition. Times are Unix ms on the Redis clock. */
export interface RecoveryState {
  readonly now: number;
  /** Identifies the pass. Each loss begins another. */
  readonly pass: string;
  readonly stage: Stage | 'done';
  /** Where the stage continues. */
  readonly cursor: string;
  /** The number of items that the stage has checked. */
  readonly checked: number;
  /** Redis has everything from before this time. */
  readonly intactUntil: number;
  /** The latest loss. Unset while nothing shows one, as in a new installation. A restart may have lost nothing. */
  readonly loss: { readonly at: number; readonly cause: 'emptied' | 'rewound' | 'restarted' } | undefined;
}

/** Relates one partition of Redis to the installation's database. It exists in processes without PostgreSQL too. */
export interface Database {
  readonly postgres: Postgres | undefined;
  /** The error of this process's latest use of PostgreSQL, if that failed. */
  readonly failure: Error | undefined;
  /** Why this process cannot use the installation's database. Connects only if that is in doubt. */
  problem(): Promise<Error | undefined>;
  /** The same, from a new query. */
  probe(): Promise<Error | undefined>;
}

export interface Recovery {
  /** Lets passes use the services of an instance. */
  attach(instance: Instance): Cancel;
  /** For managers: checks for a loss, and continues its recovery in the background until `signal` aborts. */
  lead(manager: Instance, signal: AbortSignal): Promise<void>;
  /** Resolves once Redis has what PostgreSQL knows about these ids. Rejects with STORE_UNAVAILABLE. */
  recall(ids: readonly string[]): Promise<void>;
  /** Whether all stages have ended, so that what Redis lacks does not exist. Ask after reading Redis. */
  isComplete(): Promise<boolean>;
  /** Waits for all stages after a loss. Rejects with STORE_UNAVAILABLE if they take long. */
  completed(): Promise<void>;
}
