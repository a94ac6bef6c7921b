// Sends a route's response, or an error as application/problem+json.

import { STATUS_CODES } from 'node:http';
import type { Duplex } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Ports } from '../../app/instance.js';
import { UnsupportedMediaType } from '../../base/errors/http-errors.js';
import type { MusterError } from '../../base/errors/muster-error.js';
import { mediaTypeOf } from '../../base/net/media-type.js';
import { newTraceparent, traceIdOf } from '../../base/telemetry/tracing.js';
import { ANY_TYPE, JSON_TYPE } from './body-parsers.js';
import { PROBLEM_TYPE, type Problem, problemOf } from './problem.js';
import type { Route, RouteResponse } from './route.js';

const LINGER_MS = 1000;
/** JSON-RPC's parse error and invalid request. */
const RPC_CODES: Readonly<Record<string, number>> = { UNREADABLE_REQUEST: -32700, INVALID_INPUT: -32600 };

/** Throws UNSUPPORTED_MEDIA_TYPE if the body has a type that only other routes read. */
export function checkBodyType({ body, bodyType }: Route, request: FastifyRequest): void {
  if (request.body === undefined || (body === undefined && bodyType === undefined)) return;
  const given = mediaTypeOf(request.headers['content-type'])?.essence;
  const wanted = bodyType ?? JSON_TYPE;
  if (given !== wanted && wanted !== ANY_TYPE) throw UnsupportedMediaType(`of the type '${given}'`, wanted);
}

export function sendResponse(
  reply: FastifyReply,
  route: Route,
  { status, body, headers = {} }: RouteResponse,
): FastifyReply {
  const content = route.responses[status]?.content;
  reply.code(status).headers(headers);
  if (body === undefined) return reply.send();
  if (content !== undefined) return reply.type(headers['content-type'] ?? content).send(body);
  // Bytes are JSON that is already serialized.
  return reply.type(JSON_TYPE).send(ArrayBuffer.isView(body) ? body : JSON.stringify(body));
}

export function sendProblem(
  reply: FastifyReply,
  error: MusterError,
  request: { readonly id: string; readonly traceparent: string; readonly route?: Route },
  challenge: () => string,
): FastifyReply {
  const problem = problemOf(error, request.id, traceIdOf(request.traceparent) ?? '');
  const { allowed, retry_after_seconds } = error.details as {
    allowed?: readonly string[];
    retry_after_seconds?: number;
  };
  const retryAfter = retry_after_seconds ?? (problem.status === 503 && error.retryable ? 1 : undefined);
  if (retryAfter !== undefined) reply.header('retry-after', retryAfter);
  if (problem.status === 401) reply.header('www-authenticate', challenge());
  if (allowed !== undefined) reply.header('allow', allowed.join(', '));
  const rpcCode = request.route?.isJsonRpc ? RPC_CODES[problem.code] : undefined;
  const rpc = rpcCode !== undefined && { jsonrpc: '2.0', id: null, error: { code: rpcCode, message: problem.detail } };
  return reply
    .code(problem.status)
    .type(PROBLEM_TYPE)
    .send(JSON.stringify({ ...problem, ...rpc }));
}

/** The whole HTTP response as text, for a socket without a Fastify reply. */
function rawResponse(problem: Problem): string {
  const body = JSON.stringify(problem);
  const status = `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status] ?? 'Refused'}`;
  const head = [status, `content-type: ${PROBLEM_TYPE}`, `content-length: ${Buffer.byteLength(body)}`];
  return [...head, 'connection: close', '', body].join('\r\n');
}

/**
 * Sends an error on a socket that has no Fastify reply, and closes it after a second, so that a client that keeps its
 * side open cannot block shutdown.
 */
export function refuseSocket(
  socket: Duplex,
  error: MusterError,
  ports: Pick<Ports, 'names' | 'random' | 'clock'>,
): void {
  const { names, random, clock } = ports;
  socket.end(rawResponse(problemOf(error, names.name(20), traceIdOf(newTraceparent(random, false)) ?? '')));
  // Linger: closing while the client is still sending causes a reset, which discards the response.
  socket.once(
    'close',
    clock.after(LINGER_MS, () => socket.destroy()),
  );
}
