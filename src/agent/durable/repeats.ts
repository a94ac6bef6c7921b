// Decides which failed steps run again after the code has thrown, and how much time the timers beside them get back.
import type { StepKind } from '../../features/workflows/contract.js';
import type { Numbered, Progress, StepEntry } from '../../features/workflows/history.js';

export interface Repeats {
  readonly names: readonly string[];
  /** Timers that stop until the next attempt, and the ms that each has left then. */
  readonly stops: readonly (readonly [name: string, leftMs: number])[];
}

/** Whether the end of such a step commonly makes the code give up on other work. */
export const canOutrun = (kind: StepKind): boolean => kind === 'sleep' || kind === 'event' || kind === 'approval';

/** `causes`: the failed steps whose errors the code has thrown. */
export function repeatsOfHandler(progress: Progress, failed: readonly string[], causes: readonly string[]): Repeats {
  // A handler waits for the same task again, so a repeat has no effect of its own.
  const repeats = (name: string): boolean =>
    causes.includes(name) || (!progress.isFinal(name) && progress.steps.get(name)!.task !== undefined);
  return { names: failed.filter(repeats), stops: [] };
}

/**
 * A repeated step meets the timers as they were when it first began: neither its failed attempt nor the time until the next
 * one counts. `fixed`: sleeps until a date, and the waits after whose end the code began a step. Their ends cannot be moved.
 */
export function repeatsOfWorkflow(
  progress: Progress,
  failed: readonly string[],
  causes: readonly string[],
  fixed: ReadonlySet<string>,
): Repeats {
  const { steps } = progress;
  if (failed.length === 0) return { names: [], stops: [] };
  const timers = progress.timers.filter(({ step }) => !fixed.has(step));
  const revocable = new Set(timers.map(({ step }) => step));
  const irrevocable = [...steps.values()].filter(({ kind, name }) => canOutrun(kind) && !revocable.has(name));
  const repeated = failed
    .map((name) => steps.get(name)!)
    // A task whose result does not fit has taken effect, and compensation must find it.
    .filter(({ name, undo }) => !progress.isFinal(name) && undo !== true)
    // A step that has lost a race would lose it again, and take effect nevertheless.
    .filter((step) => causes.includes(step.name) || !irrevocable.some((other) => endedDuring(other, step)));
  if (repeated.length === 0) return { names: [], stops: [] };
  const from = repeated.reduce((earliest, step) => Math.min(earliest, beganAt(step)), Infinity);
  const stops = timers
    .filter(({ until }) => until > from)
    .map(({ step, at, until }) => [step, Math.ceil(until - Math.max(at, from))] as const);
  return { names: repeated.map(({ name }) => name), stops };
}

const beganAt = ({ at = 0, ms = 0 }: StepEntry): number => at - ms;

const endedDuring = (other: Numbered<StepEntry>, step: Numbered<StepEntry>): boolean =>
  other.number < step.number && (other.at ?? 0) > beganAt(step);
