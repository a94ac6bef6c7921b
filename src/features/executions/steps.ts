// Reduces a history to the times and ends of its steps. It keeps no results, so it is small enough to cache.
import type { StepKind } from '../workflows/contract.js';
import type { Entry, RetryEntry, StepEntry, WaitEntry } from '../workflows/history.js';
import { type Cause, causeOf } from './causes.js';

/** A stretch in which a step ran or waited. Times are Unix ms. */
export interface StepRun {
  readonly from: number;
  readonly to: number;
  readonly isFailed: boolean;
  /** When the next retry of the code is due. */
  readonly retryAt?: number;
}

export interface StepRecord {
  readonly name: string;
  kind: StepKind;
  /** The position of its end in the history, or else of its wait. */
  number?: number | undefined;
  /** The last MAX_RUNS. */
  readonly runs: StepRun[];
  attempts: number;
  /** When the run in progress began, or will begin. */
  since?: number | undefined;
  /** The tasks that it has started or awaited, with the position of the last entry about each. */
  readonly tasks: Map<string, number>;
  within?: string | undefined;
  error?: Cause | undefined;
  isUndone: boolean;
}

const MAX_RUNS = 20;

export class StepLog {
  /** By name, in the order of their first entries. */
  readonly steps = new Map<string, StepRecord>();
  /** How many entries were read. */
  length = 0;

  /** Reads the next entry. `storedAt`: when the store appended it. */
  add(entry: Entry, storedAt: number): void {
    this.length += 1;
    switch (entry.kind) {
      case 'wait':
        this.#wait(entry);
        return;
      case 'retry':
        this.#retry(entry, storedAt);
        return;
      case 'repeat':
      case 'undo':
        for (const name of entry.names) invalidate(this.steps.get(name), storedAt);
        return;
      case 'restore':
        for (const step of this.steps.values()) {
          const isAfter = (step.number ?? Number.POSITIVE_INFINITY) > entry.to;
          // A timer that began before the point of the restore continues.
          if (isAfter || (step.since !== undefined && step.kind !== 'sleep')) invalidate(step, storedAt);
        }
        return;
      case 'message':
      case 'answer':
      case 'final':
      case 'resume':
      case 'begun':
      case 'overtake':
      case 'reinstate':
      case 'checkpoint':
      case 'change':
        return;
      default:
        this.#end(entry, storedAt);
    }
  }

  #wait({ step: name, for: kind, at, target }: WaitEntry): void {
    const step = this.#named(name, kind);
    step.since ??= at;
    step.number = this.length;
    step.error = undefined;
    if (kind === 'task' && target !== undefined) step.tasks.set(target, this.length);
  }

  #retry({ step: name, at, until }: RetryEntry, storedAt: number): void {
    const step = this.#named(name, 'step');
    addRun(step, { from: step.since ?? at, to: storedAt, isFailed: true, retryAt: until });
    step.since = until;
    step.number = undefined;
  }

  #end({ name, kind, at, ms = 0, task, within, error }: StepEntry, storedAt: number): void {
    const step = this.#named(name, kind);
    const to = at ?? storedAt;
    addRun(step, { from: step.since ?? to - ms, to, isFailed: error !== undefined });
    step.since = undefined;
    step.number = this.length;
    step.within = within;
    step.error = error && causeOf(error);
    if (task !== undefined) step.tasks.set(task, this.length);
  }

  #named(name: string, kind: StepKind): StepRecord {
    const step = this.steps.get(name) ?? { name, kind, runs: [], attempts: 0, tasks: new Map(), isUndone: false };
    step.kind = kind;
    step.isUndone = false;
    this.steps.set(name, step);
    return step;
  }
}

function addRun(step: StepRecord, run: StepRun): void {
  step.attempts += 1;
  if (step.runs.push(run) > MAX_RUNS) step.runs.shift();
}

/** A step that has failed keeps its error until it runs again. */
function invalidate(step: StepRecord | undefined, at: number): void {
  if (step === undefined || step.error !== undefined) return;
  if (step.since !== undefined) addRun(step, { from: Math.min(step.since, at), to: at, isFailed: false });
  step.since = undefined;
  step.isUndone = true;
}
