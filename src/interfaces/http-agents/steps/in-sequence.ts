// Serves the turns of an attempt one after the other. An agent abandons a waiting turn when one of its steps ends, and
// sends the next immediately. Turns that overlap are correct, but the later one would find none of the caches of the
// earlier one, and read the whole history.

import type { Instance } from '../../../app/instance.js';
import { onAbort } from '../../../base/async/on-abort.js';
import { within } from '../../../base/async/within.js';
import type { AttemptRef } from '../agents.js';

/** After this time, a turn no longer waits for the previous one. */
const MAX_WAIT_MS = 1000;

interface Serving {
  readonly turn: number;
  readonly abandoned: AbortController;
  /** Releases the next turn. */
  readonly ended: PromiseWithResolvers<void>;
}

const serving = new WeakMap<Instance, Map<string, Serving>>();

/** The signal of `serve` aborts when the agent has disconnected, or has sent a later turn. */
export async function inSequence<T>(
  instance: Instance,
  { attempt, turn, signal }: { attempt: AttemptRef; turn: number; signal: AbortSignal | undefined },
  serve: (abandoned: AbortSignal) => Promise<T>,
): Promise<T> {
  const byAttempt = serving.getOrInsert(instance, new Map());
  const key = `${attempt.token} ${attempt.task}`;
  const previous = byAttempt.get(key);
  const own: Serving = { turn, abandoned: new AbortController(), ended: Promise.withResolvers() };
  const isLatest = previous === undefined || previous.turn < turn;
  if (isLatest) byAttempt.set(key, own);
  const unsubscribe = onAbort(signal, () => own.abandoned.abort());
  try {
    if (previous !== undefined && isLatest) {
      previous.abandoned.abort();
      await within(instance.ports.clock, MAX_WAIT_MS, previous.ended.promise);
    }
    return await serve(own.abandoned.signal);
  } finally {
    unsubscribe();
    if (byAttempt.get(key) === own) byAttempt.delete(key);
    own.ended.resolve();
  }
}
