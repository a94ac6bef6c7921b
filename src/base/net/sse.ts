// The body of a server-sent events response, with backpressure, keep-alives and a timeout for stalled clients.
import { Readable } from 'node:stream';
import type { Clock } from '../time/clock.js';

/** Some proxies close connections after a minute of silence. */
export const KEEPALIVE_MS = 15_000;
/** A client that has read nothing for this long is disconnected. */
const STALLED_MS = 60_000;

export const SSE_TYPE = 'text/event-stream';
/** Otherwise nginx buffers the response, and events arrive late. */
export const UNBUFFERED = { 'x-accel-buffering': 'no' } as const;

/** Yields whole events, and no empty string. Must return when `closed` aborts. */
export type SseSource = (closed: AbortSignal) => AsyncIterable<string>;

/** Pulls from `source` only as fast as the client reads. `keepAlive: false`: the source sends its own keep-alives. */
export function sseBody(clock: Clock, source: SseSource, { keepAlive = true } = {}): Readable {
  const closed = new AbortController();
  const texts = source(closed.signal)[Symbol.asyncIterator]();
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
      cancel();
      closed.abort();
      Promise.resolve(texts.return?.()).then(() => done(error), done);
    },
  });
  const check = (): void => {
    const idleMs = clock.monotonic() - pushedAt;
    if (!isPulling && idleMs > STALLED_MS) return void body.destroy();
    if (isPulling && keepAlive) {
      pushedAt = clock.monotonic();
      body.push(': keep-alive\n\n');
    }
    cancel = clock.after(KEEPALIVE_MS, check, 'poll');
  };
  cancel = clock.after(KEEPALIVE_MS, check, 'poll');
  return body;
}

/** Readable.toWeb() of Node 20 counts chunks against a limit in bytes, so it would buffer most of a stream. */
export function toWebStream(body: Readable): ReadableStream<Uint8Array> {
  const chunks = body[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void body.destroy(),
  });
}
