// Batches calls made while earlier ones are in flight, like a database's group commit. One script call for many items
// reduces a store operation from 13 us to 3, and a socket write costs as much as the rest of a task.
import { nextMicrotask } from './event-loop.js';

interface PendingCall<I, O> {
  readonly item: I;
  readonly resolve: (result: O) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Maximum batches in flight. The first is sent immediately, so an idle process does not wait. Later calls accumulate
 * until a batch completes.
 */
const MAX_CONCURRENT_BATCHES = 4;

/** A batch is sent as soon as it has `eager` calls. It grows to `max` only while no further batch may be in flight. */
export type BatchSize = number | { readonly eager: number; readonly max: number };

/** setImmediate runs after the poll phase, so everything that arrived in one socket read shares a batch. */
const afterSocketReads = (flush: () => void): void => void setImmediate(flush);

/**
 * Sends calls in order, in batches of up to `size`. If a batch fails, each of its calls rejects with the same error.
 * The default of `defer` also works on a virtual clock and under fake timers. For a socket, see batchedOverSocket().
 */
export function batched<I, O>(
  size: BatchSize,
  send: (items: readonly I[]) => Promise<readonly O[]>,
  concurrency = MAX_CONCURRENT_BATCHES,
  defer = nextMicrotask,
): (item: I) => Promise<O> {
  const { eager, max } = typeof size === 'number' ? { eager: size, max: size } : size;
  const waiting: PendingCall<I, O>[] = [];
  let scheduled = false;
  let inFlight = 0;

  const schedule = (): void => {
    if (scheduled || waiting.length === 0 || inFlight >= concurrency) return;
    scheduled = true;
    defer(flush);
  };
  const flush = (): void => {
    scheduled = false;
    sendBatches(1);
  };
  /** Sends batches while at least `minSize` calls are waiting. */
  const sendBatches = (minSize: number): void => {
    while (waiting.length >= minSize && inFlight < concurrency) void sendSlice(waiting.splice(0, max));
  };
  const sendSlice = async (slice: readonly PendingCall<I, O>[]): Promise<void> => {
    inFlight += 1;
    try {
      const results = await send(slice.map((entry) => entry.item));
      for (let i = 0; i < slice.length; i++) slice[i]!.resolve(results[i] as O);
    } catch (error) {
      for (const entry of slice) entry.reject(error);
    } finally {
      inFlight -= 1;
      schedule();
    }
  };
  return (item) =>
    new Promise<O>((resolve, reject) => {
      waiting.push({ item, resolve, reject });
      // Send a full batch now, so that the store works on it while this process prepares the next.
      sendBatches(eager);
      schedule();
    });
}

/** Like batched(), for calls that always go to another process. */
export const batchedOverSocket: typeof batched = (size, send, concurrency) =>
  batched(size, send, concurrency, afterSocketReads);
