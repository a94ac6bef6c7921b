// Shares one listener among all waits on a long-lived AbortSignal, such as a handler's. Node takes linear time to
// add or remove a listener.
import type { Cancel } from '../time/clock.js';

type Listener = (reason: unknown) => void;

const listeners = new WeakMap<AbortSignal, Set<Listener>>();

/** Calls `listener` when the signal aborts, or immediately if it has aborted. The returned function stops listening. */
export function onAbort(signal: AbortSignal | undefined, listener: Listener): Cancel {
  if (signal === undefined) return () => undefined;
  if (signal.aborted) {
    listener(signal.reason);
    return () => undefined;
  }
  const all = listeners.get(signal) ?? listenTo(signal);
  // Wrapped, so that the same listener can be registered twice.
  const mine: Listener = (reason) => listener(reason);
  all.add(mine);
  return () => void all.delete(mine);
}

function listenTo(signal: AbortSignal): Set<Listener> {
  const all = new Set<Listener>();
  listeners.set(signal, all);
  signal.addEventListener('abort', () => {
    for (const listener of all) listener(signal.reason);
    all.clear();
  });
  return all;
}

/** Settles like `promise`, or rejects with the signal's reason if that aborts first. */
export function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const off = onAbort(signal, reject);
    void promise.then(resolve, reject).finally(off);
  });
}
