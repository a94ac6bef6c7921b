// Delivers notifications from in-memory stores asynchronously, as a Redis connection does.

import { AsyncLocalStorage } from 'node:async_hooks';
import { nextMicrotask } from './event-loop.js';

/**
 * The returned function calls a listener after the current call has returned, in the asynchronous context in which the
 * store was created. A listener must not inherit the context of the sender, such as the locks that it holds.
 */
export function notifyLater(): (listener: () => void) => void {
  const inOwnContext = AsyncLocalStorage.snapshot();
  return (listener) => inOwnContext(nextMicrotask, listener);
}
