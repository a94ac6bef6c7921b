// Detects the end of a request: the response was sent, or the client disconnected.
import type { FastifyReply, FastifyRequest } from 'fastify';

/** Like the default reason of abort(), but shared, because each new one captures a stack trace. */
export const REQUEST_ENDED = new DOMException('The request has ended', 'AbortError');

/**
 * Calls `onEnd` once, even if the request has already ended: a client may disconnect during authentication. Also
 * listens on the socket, because a pipelined response that is queued behind another gets no 'close' event.
 */
export function onRequestEnd({ raw: { socket } }: FastifyRequest, { raw }: FastifyReply, onEnd: () => void): void {
  if (raw.closed || raw.destroyed || socket.destroyed) return void onEnd();
  const end = (): void => {
    raw.off('close', end);
    socket.off('close', end);
    onEnd();
  };
  raw.once('close', end);
  socket.once('close', end);
}
