// The records of what the overview reports about changed code: recent mismatches, and missing versions.
import type { Mismatch } from '../histories/mismatch.js';

/** How long a workflow is reported after its latest mismatch. */
export const KEPT_MS = 86_400_000;
/** Beyond these bounds the oldest are dropped. Each type has its own, so that one type cannot hide another. */
export const MAX_TYPES = 100;
export const MAX_WORKFLOWS = 1000;
/** Missing versions are dropped after this time, unless a manager stores them again. */
export const MISSING_KEPT_MS = 120_000;

export const KINDS = ['behind', 'unreached'] as const satisfies readonly Mismatch['kind'][];

/** One step of each kind of mismatch. */
export type Steps = Partial<Record<Mismatch['kind'], string>>;

export interface MismatchedWorkflow {
  readonly id: string;
  readonly type: string;
  readonly tenant?: string | undefined;
  readonly steps: Steps;
}

export interface MismatchedType {
  readonly type: string;
  /** The number of workflows. A lower bound if it is MAX_WORKFLOWS. */
  readonly count: number;
  /** The latest workflow. `at` is in ms since 1970. */
  readonly example: string;
  readonly steps: Steps;
  readonly at: number;
}

/** Unfinished workflows of a version that no agent offered when they were counted. */
export interface MissingVersion {
  readonly type: string;
  readonly version: string;
  readonly count: number;
  readonly example: string;
}
