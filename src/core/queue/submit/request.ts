// A submission as the stages of pipeline.ts and the policies see it.
import type { RootTerms, SingleTaskSpec } from '../../tasks/contract.js';
import type { Origin } from '../task/origin.js';

/** What the caller has asked for. */
export interface SubmitRequest {
  readonly tasks: readonly SingleTaskSpec[];
  readonly terms: RootTerms;
  /** The unique key of a run. */
  readonly unique?: unknown;
  /** The id that the caller chose. */
  readonly id?: string | undefined;
  /** The idempotency key from which the id is derived. */
  readonly key?: string | undefined;
  /** The existing run that the tasks join. */
  readonly appendTo?: string | undefined;
  /** Set if the task comes from a message. 'restored': Muster has accepted it before, and no longer has its record. */
  readonly message?: 'published' | 'restored';
}

export interface Placed {
  /** The id of the standalone task, or of the run. */
  readonly id: string;
  readonly origin: Origin;
  /** The tasks with their defaults, as the caller's credentials allow them. */
  readonly tasks: readonly SingleTaskSpec[];
}

/** Whether a policy writes something before the tasks are stored, which a refusal would leave behind. */
export const writesFirst = ({ terms }: SubmitRequest): boolean => terms.budget !== undefined;

/** Whether the caller may send the same request again. */
export const isRepeatable = ({ id, key }: SubmitRequest): boolean => (id ?? key) !== undefined;
