// Timeouts for receiving a request, so that a slow client cannot hold a socket, and errors for malformed HTTP.

import type { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { unlessLate } from '../../base/async/within.js';
import { HeadersTooLarge, RequestTooSlow, UnreadableRequest } from '../../base/errors/http-errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import type { Clock } from '../../base/time/clock.js';

/** Applies to the headers, and again to the whole body. For a streamed upload it applies between chunks. */
export const RECEIVE_TIMEOUT_MS = 30_000;

/** Translates an error of Node's HTTP parser, or its header timeout. */
export function parserError(maxHeaderBytes: number, code = 'unknown'): MusterError {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return RequestTooSlow('The request', RECEIVE_TIMEOUT_MS);
  if (code === 'HPE_HEADER_OVERFLOW') return HeadersTooLarge(maxHeaderBytes);
  return UnreadableRequest('The request', `it is not valid HTTP (${code})`);
}

/**
 * Calls `onTimeout` if the body does not arrive in time. If a response has already started, closes the socket instead,
 * because the client would read the error as part of that response.
 */
export function onBodyTimeout({ raw }: FastifyRequest, reply: FastifyReply, clock: Clock, onTimeout: () => void): void {
  const { socket } = raw;
  // The client may have disconnected while its credentials were checked.
  if (raw.complete || raw.destroyed || socket.destroyed) return;
  const cancel = clock.after(RECEIVE_TIMEOUT_MS, () => {
    if (raw.complete || raw.destroyed) return;
    if (reply.raw.headersSent) socket.destroy();
    else onTimeout();
  });
  const end = (): void => {
    raw.off('close', end);
    socket.off('close', end);
    cancel();
  };
  raw.once('close', end);
  // A request whose response was sent before its body arrived gets no 'close' event.
  socket.once('close', end);
}

/** Yields the chunks of an upload. Throws REQUEST_TOO_SLOW if a chunk is late. There is no overall timeout. */
export async function* withIdleTimeout(stream: Readable, clock: Clock): AsyncGenerator<Buffer> {
  const chunks = stream[Symbol.asyncIterator]();
  for (;;) {
    const next = await unlessLate(clock, RECEIVE_TIMEOUT_MS, chunks.next(), () =>
      Promise.reject<never>(RequestTooSlow('The rest of the upload', RECEIVE_TIMEOUT_MS)),
    );
    if (next.done === true) return;
    yield next.value as Buffer;
  }
}
