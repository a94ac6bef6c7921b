// Finds the operations whose `await` the code has forgotten. `if (flow.approval(…))` is always true, and the failure of
// a step that nothing awaits is lost.
//
// Invariant: an operation is reported only if the handler has returned, and nothing has subscribed to its promise. Until
// then, the code may still await it. clients/python/src/muster/_unawaited.py has the same rule.
import { WatchedPromise } from '../../../../base/async/watched-promise.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { withoutReassurance } from '../../../queue/tasks/attempts/begun-work.js';
import { MAX_TOOL_ERRORS } from '../../../queue/tasks/rules/tool-errors.js';

interface Operation {
  /** Such as 'flow.step'. */
  readonly method: string;
  /** Its first argument. */
  readonly name: unknown;
  failure?: { readonly error: unknown };
}

export class Operations {
  readonly #unawaited = new Set<Operation>();

  /** Returns the promise to give to the code. */
  watch<T>(method: string, name: unknown, promise: Promise<T>): Promise<T> {
    const watched: WatchedPromise<T> = promise instanceof WatchedPromise ? promise : WatchedPromise.of(promise);
    const operation: Operation = { method, name };
    this.#unawaited.add(operation);
    watched.onAwaited(() => this.#unawaited.delete(operation));
    // Not its own `then`, which would count as awaiting it.
    Promise.prototype.then.call(watched, undefined, (error) => {
      operation.failure = { error };
    });
    return watched;
  }

  /** Call when the handler has returned. A task keeps no more warnings than these. */
  warnings(): string[] {
    return [...this.#unawaited].slice(0, MAX_TOOL_ERRORS).map(({ method, name, failure }) => {
      const call = `${method}(${typeof name === 'string' ? `'${name}'` : ''})`;
      return failure === undefined
        ? `${call} was never awaited, so the code continued without its outcome. Add 'await', or '.catch()' to ignore the outcome`
        : `${call} was never awaited, and has failed: ${withoutReassurance(errorRecord(failure.error)).message}`;
    });
  }
}
