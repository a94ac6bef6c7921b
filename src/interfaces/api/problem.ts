// Converts errors to HTTP responses of type application/problem+json (RFC 9457).

import type { FastifyError } from 'fastify';
import { z } from 'zod';
import { errorTable } from '../../app/catalog.js';
import { Internal, UnreadableRequest, UnsupportedMediaType } from '../../base/errors/http-errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { gives } from '../../base/validation/named-schemas.js';
import type { Route } from './route.js';

export const PROBLEM_TYPE = 'application/problem+json';
/** Stands for docs/errors.md, which has an anchor per code. RFC 9457 requires a URI, but it need not resolve. */
const ERRORS_PAGE = 'https://muster.example/docs/errors#';

export type Problem = z.output<typeof problem>;

export function problemOf(error: MusterError, request: string, traceId: string): Problem {
  const { code, message, retryable, details } = error;
  return {
    type: `${ERRORS_PAGE}${code.toLowerCase()}`,
    title: titleOf(code),
    status: statusOf(code, error.status),
    detail: message,
    instance: `urn:muster:request:${request}`,
    code,
    // The login is the server's, so an agent must wait for it instead of failing its task.
    retryable: retryable || code === 'STORE_REFUSED',
    trace_id: traceId,
    ...(Object.keys(details).length === 0 ? {} : { details }),
  };
}

/** An error as a caller outside the fleet sees it. The message of an outage may name the fleet's servers. */
export function withoutInternals(error: MusterError): MusterError {
  const { code, status, retryable } = error;
  if (code === 'OVERLOADED' || code === 'INTERNAL' || statusOf(code, status) < 500) return error;
  return new MusterError(code, { status, retryable }, 'The agent is unavailable. Send the same request again later.');
}

/** 'TASK_NOT_FOUND' -> 'Task not found' */
function titleOf(code: string): string {
  const words = code.replaceAll('_', ' ').toLowerCase();
  return words.charAt(0).toUpperCase() + words.slice(1);
}

/**
 * The HTTP status of an error. A login that RabbitMQ or Redis rejects is a 503, because a 401 would blame the caller's
 * credentials.
 */
export function statusOf(code: string, status = errorTable.get(code)?.status ?? 500): number {
  return code === 'BROKER_REFUSED' || code === 'STORE_REFUSED' ? 503 : status;
}

/** The error codes implied by the route's definition: its authentication, parameters and body. */
export function commonErrors({ role, params, query, body, bodyType }: Route): string[] {
  return [
    ...(role === 'anyone'
      ? []
      : ['UNAUTHENTICATED', 'TOO_MANY_FAILURES', 'FORBIDDEN', 'STORE_UNAVAILABLE', 'ISSUER_UNAVAILABLE']),
    ...(params === undefined && query === undefined && body === undefined ? [] : ['INVALID_INPUT']),
    ...(body === undefined && bodyType === undefined
      ? []
      : ['UNSUPPORTED_MEDIA_TYPE', 'PAYLOAD_TOO_LARGE', 'OVERLOADED']),
    // The URL counts towards the size of the headers.
    ...(query === undefined ? [] : ['HEADERS_TOO_LARGE']),
    ...(body === undefined ? [] : ['UNREADABLE_REQUEST']),
    ...(bodyType === undefined ? [] : ['REQUEST_TOO_SLOW']),
    ...(role === 'anyone' ? [] : ['RATE_LIMITED']),
  ];
}

/** Converts anything thrown while serving a request. `what` names the operation in an INTERNAL error. */
export function toMusterError(
  error: unknown,
  what: string,
  body: { readonly type: string; readonly wanted: string },
): MusterError {
  if (error instanceof MusterError) return error;
  const { code, statusCode, message } = error as Partial<FastifyError>;
  if (code === 'FST_ERR_CTP_INVALID_MEDIA_TYPE' || code === 'FST_ERR_CTP_INVALID_TYPE')
    return UnsupportedMediaType(
      body.type === '' ? 'without a content type' : `of the type ${JSON.stringify(body.type.slice(0, 80))}`,
      body.wanted,
    );
  if (typeof code === 'string' && code.startsWith('FST_ERR_') && statusCode !== undefined && statusCode < 500)
    return UnreadableRequest('The request', message ?? code);
  // Node's error for a client that disconnects while it sends the body.
  if (code === 'ECONNRESET' && message === 'aborted') return UnreadableRequest('The request', 'its body is incomplete');
  return Internal(what, { cause: error });
}

/** The schema of an error response. */
export const problem = gives(
  'Problem',
  z.looseObject({
    type: z.url().meta({ description: 'Identifies the kind of error. Each code has one `type`.' }),
    title: z.string(),
    status: z.int(),
    detail: z.string().meta({ description: 'A human-readable cause, effect and next step.' }),
    instance: z.string().meta({ description: 'Identifies this request. The x-request-id header has the same id.' }),
    code: z.string().meta({ description: 'The machine-readable error code.' }),
    retryable: z.boolean().meta({ description: 'Whether the same request may succeed later.' }),
    trace_id: z.string(),
    details: z.record(z.string(), z.unknown()).optional(),
  }),
);
