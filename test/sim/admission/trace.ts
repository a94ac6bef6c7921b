// What the admission property observes: when handlers ran, and the conditions that the scenario had set at the time.
import type { Job, Terms, Worker } from './scenario.js';

/** `to` is infinite while the period lasts. */
export interface Period {
  from: number;
  to: number;
}

/** A handler works, or waits for its child. */
export interface Run extends Period {
  readonly job: Job;
  readonly agent: string;
  /** 'sleeps': it holds only its lock. 'resumes': after that, which costs no tokens. 'continues': its child has ended. */
  readonly phase: 'starts' | 'sleeps' | 'resumes' | 'lends' | 'continues';
  hasCrashed?: boolean;
}

/** A task is due to start. */
export interface Wait extends Period {
  readonly job: Job;
}

/** Nothing may start that the target covers: 'limit:model', 'queue:read', 'task:a1', or the name of a breaker. */
export interface Stop extends Period {
  readonly target: string;
  /** Tasks may start or wait, as while a breaker is probed. */
  readonly isOptional?: boolean;
}

export class Trace {
  readonly runs: Run[] = [];
  readonly waits: Wait[] = [];
  readonly stops: Stop[] = [];
  /** From submission or replay until the task completes, dies or is cancelled. In the order of submission. */
  readonly lives: Wait[] = [];
  /** When agents accepted tasks. */
  readonly shifts: (Period & { readonly worker: Worker })[] = [];
  readonly definitions: { readonly at: number; readonly key: string; readonly terms: Terms | undefined }[] = [];
  endedAt = 0;
}

export const from = (at: number): Period => ({ from: at, to: Number.POSITIVE_INFINITY });

export const covers = (period: Period, at: number): boolean => period.from <= at && at < period.to;

export function endAll(periods: readonly Period[], at: number): void {
  for (const period of periods) period.to = Math.min(period.to, at);
}
