// A trial runs the engine on a copy of a history, in a private world, and answers the steps itself (src/integrations/changes/).
//
// Invariant: in such a world no step starts and no wait resumes unless its trial says so.
import { NotSupported } from '../../../base/errors/errors.js';
import type { Numbered, StepEntry } from '../histories/history.js';
import type { Mismatch } from '../histories/mismatch.js';
import type { Execution } from './execution.js';
import type { Host } from './host.js';
import type { Step, StepEnd } from './step.js';

export interface Trial {
  /** See FitDeps.stallMs. */
  readonly stallMs?: number;
  /** The code of an attempt is about to run. */
  attach(execution: Execution): void;
  /** The code has begun a step, or has reached one of the history. */
  onAsked(step: Step): void;
  /**
   * Takes the place of the start of a step, or with `isResumed` of its open wait. Resolves to the end of the step, or
   * never. undefined: the step starts.
   */
  answer(step: Step, isResumed: boolean): Promise<StepEnd> | undefined;
  /** Takes the place of Step.read(). */
  watch?<T>(step: Step<T>, entry: StepEntry): T;
  /** The code has read a field that the result of this step lacks. undefined: it has copied the result. */
  onRead?(step: string, field: string | undefined): void;
  /** A conversation receives the record of this step, although its prompt differs. */
  onReused?(step: string, difference: string): void;
  /** The code may call this model. `prices`: its option of that name. */
  onModel?(
    model: { readonly provider: string; readonly modelId: string; readonly config?: object },
    prices: object | undefined,
  ): void;
  onRecorded(step: StepEntry): void;
  /** Takes the place of their report. A step that is behind then gets its answer, even in a strict workflow. */
  onMismatches(found: readonly Mismatch[], isStrict: boolean): void;
  /** The code would hand the task off, and waits permanently. */
  onHandOff(to: string): void;
  /** A turn of an HTTP agent has ended. The next one attaches another execution, and begins the open steps again. */
  detach?(execution?: Execution): void;
  /** Whether the trial has made up the end of this step. */
  isPlaceholder?(step: Numbered<StepEntry>): boolean;
  onEnded(failure?: { readonly error: unknown }): void;
}

/** undefined outside a private world. Throws for a task that the code under trial has submitted there. */
export function trialOf({ id, client }: Pick<Host, 'id' | 'client'>): Trial | undefined {
  const { trials } = client.instance.ports;
  if (trials === undefined || trials.has(id)) return trials?.get(id) as Trial | undefined;
  throw NotSupported(`Task '${id}' cannot run in a check or rehearsal`, 'Submit it in a step');
}
