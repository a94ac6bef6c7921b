// The times and the end of one step, as a history gives them.

import type { RecordedDecision, StepKind, StepRole } from '../../../core/workflows/histories/contract.js';
import type { Cause } from './causes.js';

/** A stretch in which a step ran or waited. Times are Unix ms. */
export interface StepRun {
  readonly from: number;
  readonly to: number;
  readonly attempt: number;
  readonly isFailed: boolean;
  /** When the next retry of the code is due. */
  readonly retryAt?: number | undefined;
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

export function addRun(step: StepRecord, { from, to, isFailed, retryAt }: Omit<StepRun, 'attempt'>): void {
  step.attempts = nextAttempt(step);
  if (step.runs.push({ from, to, attempt: step.attempts, isFailed, retryAt }) > MAX_RUNS) step.runs.shift();
}
