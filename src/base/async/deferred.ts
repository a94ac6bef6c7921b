// Promise.withResolvers() for a promise that nobody may await.
import { markHandled } from './mark-handled.js';

/** Without a value, it can serve as a listener of any event. */
type Resolve<T> = [T] extends [undefined] ? () => void : (value: T) => void;

/** A rejection that nobody awaits is not reported as unhandled. */
export function deferred<T = undefined>() {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  return { promise: markHandled(promise), resolve: resolve as Resolve<T>, reject };
}
