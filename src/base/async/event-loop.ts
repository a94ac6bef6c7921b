// Defers work to a later phase of the event loop, also while a test has replaced the global functions with fake timers.
// Code that runs in a ManualWorld must use these functions: nothing would advance the fakes.
import { scheduler } from 'node:timers/promises';

/** Node offers no second way to reach this function, so it is kept from before a test replaces it. */
const { nextTick: realNextTick } = process;
const resolved = Promise.resolve();

/** Like process.nextTick(). */
export const nextTick = (next: () => void): void => realNextTick(next);

/** Like queueMicrotask(). */
export const nextMicrotask = (next: () => void): void => void resolved.then(next);

/** Resolves when setImmediate() would call back. */
export const nextTurn = (): Promise<void> => scheduler.yield();

/** How long responses may follow each other before timers, signals and I/O get their turn. */
const MAX_BUSY_MS = 20;
let busy: { readonly since: number; readonly turn: Promise<void> } | undefined;

/**
 * For a server in this process, on real time. Its responses arrive as microtasks, so a loop over it would otherwise never
 * return to the event loop. Returns the promise that a response must wait for, if any.
 */
export function turnIfBusy(): Promise<void> | undefined {
  if (busy !== undefined) return performance.now() - busy.since > MAX_BUSY_MS ? busy.turn : undefined;
  busy = { since: performance.now(), turn: nextTurn() };
  void busy.turn.then(() => {
    busy = undefined;
  });
  return undefined;
}

/** Calls `next` once the microtask queue is empty, that is, when all code that could continue is waiting again. */
export const afterMicrotasks = (next: () => void): void => nextMicrotask(() => nextTick(next));

/** True if fake timers were installed before Muster was loaded. Those of Jest and Vitest have a `clock`. */
export const isNextTickFake = 'clock' in realNextTick;
