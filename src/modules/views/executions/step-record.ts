// The times and the end of one step, as a history gives them.

import type { RecordedDecision, StepKind, StepRole } from '../../../core/workflows/histories/contract.js';
import type { Cause } from './causes.js';

/** The position of an entry, and the time at which the store appended it. */
export interface StoredEntry {
  readonly number: number;
  readonly at: number;
}

/** An entry that is no step: the arrival of an event, or a compensation with the steps that it has undone. */
export interface Note extends StoredEntry {
  readonly kind: 'event' | 'undo';
  readonly names: readonly string[];
}

/** A stretch in which a step ran or waited. Times are Unix ms. */
export interface StepRun {
  readonly from: number;
  readonly to: number;
  readonly attempt: number;
  readonly isFailed: boolean;
  /** When the next retry of the code is due. */
  readonly retryAt?: number | undefined;
  /** Its wait entry, if it has one. */
  readonly start?: StoredEntry | undefined;
  /** The entry with which the step has ended. */
  readonly end?: StoredEntry | undefined;
  /** Set if the step has failed, and is not retried. */
  readonly error?: Cause | undefined;
  /** The wait has ended without an answer. */
  readonly isExpired?: boolean;
  /** The step was invalidated before it had ended. */
  readonly isAbandoned?: boolean;
}

export interface StepRecord {
  readonly name: string;
  /** node: of a graph. A checkpoint or restore takes no time. */
  kind: StepKind | 'node' | 'checkpoint' | 'restore';
  /** The position of its end in the history, or else of its wait. */
  number?: number | undefined;
  /** The position of the last entry that certainly preceded its start. Unset for a node. */
  began?: number | undefined;
  /** The same for each of its tasks. */
  taskBegan?: Record<string, number>;
  /** How an approval ended, or that the wait for an event expired. */
  outcome?: RecordedDecision['outcome'] | undefined;
  /** For an approval: its key, and when it expires. */
  approval?: { readonly key: string; readonly until: number | undefined } | undefined;
  /** The error of the latest run that was retried. */
  retried?: Cause | undefined;
  /** The last MAX_RUNS. */
  readonly runs: StepRun[];
  attempts: number;
  /** When the run in progress began, or will begin. */
  since?: number | undefined;
  /** The wait entry of that run. */
  start?: StoredEntry | undefined;
  /** For a node: when it was interrupted, or else when its task last began a wait. */
  pause?: { readonly at: number; readonly isInterrupted: boolean } | undefined;
  /** The tasks that it has started or awaited, with the position of the last entry about each. */
  readonly tasks: Map<string, number>;
  role?: StepRole | undefined;
  label?: string | undefined;
  within?: string | undefined;
  error?: Cause | undefined;
  isUndone: boolean;
}

const MAX_RUNS = 20;

export const newStep = (name: string, kind: StepRecord['kind']): StepRecord => ({
  name,
  kind,
  runs: [],
  attempts: 0,
  tasks: new Map(),
  isUndone: false,
});

/** The attempt to which the next run belongs. A node that runs again in a loop has not failed. */
export const nextAttempt = ({ kind, runs, attempts }: StepRecord): number =>
  kind === 'node' && runs.at(-1)?.isFailed === false ? attempts : attempts + 1;

export function addRun(step: StepRecord, run: Omit<StepRun, 'attempt' | 'start'>): void {
  step.attempts = nextAttempt(step);
  if (step.runs.push({ ...run, attempt: step.attempts, start: step.start }) > MAX_RUNS) step.runs.shift();
  step.start = undefined;
}
