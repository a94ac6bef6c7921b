// Tracks which failures of steps the code has acted on. A failure is acted on once the code has awaited it and a step
// has begun afterwards. It is final then: if the step ran again and succeeded, both branches of the code would take
// effect.

import { WatchedPromise } from '../../../base/async/watched-promise.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { errorRecord } from '../../../base/errors/record.js';
import { withoutReassurance } from '../../queue/attempt/begun-work.js';
import { errorsIn } from '../../tasks/replay/blame.js';
import { StepFailed } from '../histories/errors.js';
import type { StepEntry } from '../histories/history.js';
import type { StepEnd } from './step.js';
import { decodeValue, ErrorClasses, encodeError } from './values.js';

export class Failures {
  /** By failed step: the error that the code received. */
  readonly #errors = new Map<string, unknown>();
  /** Failures that the code has awaited since the last step began. */
  #seen: string[] = [];
  /** By step that passes an error on: that error. */
  readonly #passed = new Map<string, unknown>();
  /** Those of them that have not ended: the error with its causes, and the completion after which it was thrown. */
  readonly #passing = new Map<string, { readonly errors: ReadonlySet<unknown>; readonly after: object | undefined }>();

  add(step: string, error: unknown): void {
    this.#errors.set(step, error);
    this.#passing.delete(step);
  }

  /** See CodeStep.passesOn. `last`: the completion that the code has received last. */
  onPassing(step: string, error: unknown, last: object | undefined): void {
    this.#passed.set(step, error);
    this.#passing.set(step, { errors: errorsIn(error), after: last });
  }

  delete(step: string): void {
    this.#errors.delete(step);
  }

  errorOf(step: string): unknown {
    return this.#errors.get(step);
  }

  /** See Engine.expose. The code may await the promise much later, so its rejection is never reported as unhandled. */
  expose<T>(promise: Promise<T>, steps: readonly string[]): Promise<T> {
    let missing = 2;
    const whenSettledAndAwaited = (): void => {
      missing -= 1;
      if (missing === 0) for (const step of steps) if (this.#errors.has(step)) this.#seen.push(step);
    };
    const exposed = WatchedPromise.of(promise);
    exposed.then(whenSettledAndAwaited, whenSettledAndAwaited);
    exposed.onAwaited(whenSettledAndAwaited);
    return exposed;
  }

  /** Call when a step begins. Returns the failures that the step may be a reaction to, which are final from now on. */
  takeSeen(mayReactTo: (step: string) => boolean, last: object | undefined): readonly string[] {
    const seen = this.#seen;
    if (seen.length === 0) return seen;
    // The code that such an error will reach has not run yet, so the step belongs to another branch.
    const underway = new Set(
      [...this.#passing.values()].flatMap(({ errors, after }) => (after === last ? [] : [...errors])),
    );
    const isTaken = (step: string): boolean =>
      mayReactTo(step) && !underway.has(this.#passed.has(step) ? this.#passed.get(step) : this.#errors.get(step));
    this.#seen = seen.filter((step) => !isTaken(step));
    return seen.filter(isTaken);
  }

  /** The steps whose errors are the thrown value or among its causes. */
  stepsIn(thrown: unknown): string[] {
    const found = errorsIn(thrown);
    return [...this.#errors].flatMap(([step, error]) => (found.has(error) ? [step] : []));
  }
}

/** The end of a step that failed with this error. */
export const failedWith = (error: unknown, classes = new ErrorClasses()): StepEnd => ({
  error: withoutReassurance(errorRecord(error)),
  thrown: encodeError(error, classes),
});

/** The error that the code gets for a step that failed. */
export function errorOf({ kind, name, task, error, thrown }: StepEntry, classes: ErrorClasses): unknown {
  if (thrown !== undefined) return decodeValue(thrown, classes);
  const { code, message, cause } = structuredClone(error!);
  if (kind === 'task' && code === 'STEP_FAILED')
    return StepFailed(name, message, { cause, details: { step: name, task } });
  // Format 1 stores only the record.
  return new MusterError(code, { status: 500, retryable: true }, message, { cause });
}
