// The body of a server-sent events response, with backpressure, keep-alives and a timeout for stalled clients.
import { Readable } from 'node:stream';
import { onAbort } from '../async/on-abort.js';
import type { Clock } from '../time/clock.js';

/** Some proxies close connections after a minute of silence. */
export const KEEPALIVE_MS = 15_000;
/** A client that has read nothing for this long is disconnected. */
const STALLED_MS = 60_000;
/** The same once the stream must end, so that such a client does not delay a shutdown. */
const ENDING_MS = 2000;

export const SSE_TYPE = 'text/event-stream';
/** Otherwise nginx buffers the response, and events arrive late. */
export const UNBUFFERED = { 'x-accel-buffering': 'no' } as const;

/** Yields whole events, and no empty string. Must return when `ended` aborts. */
export type SseSource = (ended: AbortSignal) => AsyncIterable<string>;

export interface SseOptions {
  /** Ends the stream. The source may still send its last events. */
  readonly signal?: AbortSignal | undefined;
  /** false: the source sends its own keep-alives. */
  readonly keepAlive?: boolean;
}

/** Pulls from `source` only as fast as the client reads. */
export function sseBody(clock: Clock, source: SseSource, { signal, keepAlive = true }: SseOptions = {}): Readable {
  const closed = new AbortController();
  const texts = source(signal ? AbortSignal.any([signal, closed.signal]) : closed.signal)[Symbol.asyncIterator]();
  let isPulling = false;
  let pushedAt = clock.monotonic();
  let cancel = (): void => undefined;
  const body = new Readable({
    highWaterMark: 65_536,
    read() {
      // A keep-alive makes the stream call read() again before the source has responded.
      if (isPulling) return;
      isPulling = true;
      texts.next().then(
        ({ done, value }) => {
          isPulling = false;
          pushedAt = clock.monotonic();
          body.push(done === true ? null : value);
        },
        (error) => body.destroy(error),
      );
    },
    destroy(error, done) {
      offAbort();
      cancel();
      closed.abort();
      Promise.resolve(texts.return?.()).then(() => done(error), done);
    },
  });
  const check = (): void => {
    const idleMs = clock.monotonic() - pushedAt;
    if (!isPulling && idleMs > (signal?.aborted ? ENDING_MS : STALLED_MS)) return void body.destroy();
    if (isPulling && keepAlive) {
      pushedAt = clock.monotonic();
      body.push(': keep-alive\n\n');
    }
    schedule();
  };
  const schedule = (): void => {
    cancel();
    cancel = clock.after(signal?.aborted ? ENDING_MS : KEEPALIVE_MS, check, 'poll');
  };
  const offAbort = onAbort(signal, schedule);
  schedule();
  return body;
}
