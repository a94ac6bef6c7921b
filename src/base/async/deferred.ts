// A promise with the functions that settle it, like Promise.withResolvers(), which Node 20 lacks.
import { markHandled } from './mark-handled.js';

/** Without a value, it can serve as a listener of any event. */
type Resolve<T> = [T] extends [undefined] ? () => void : (value: T) => void;

/** A rejection that nobody awaits is not reported as unhandled. */
export function deferred<T = undefined>() {
  let resolve!: Resolve<T>;
  let reject!: (error: unknown) => void;
  const promise = new Promise<T>((...settle) => {
    [resolve, reject] = settle as [Resolve<T>, typeof reject];
  });
  return { promise: markHandled(promise), resolve, reject };
}
