// Serves an output channel of a task (chunks or logs) as server-sent events.
import { InvalidInput } from '../../base/errors/errors.js';
import { sseBody, UNBUFFERED } from '../../base/net/sse.js';
import type { Call, RouteResponse } from './route.js';

/** The cursor to start after. The Last-Event-ID header of a reconnecting client overrides the query. */
export function resumeAfter({ headers }: Pick<Call, 'headers'>, after: string | undefined): string | undefined {
  const header = headers['last-event-id'];
  if (Array.isArray(header)) throw InvalidInput('The last-event-id header', 'it was sent twice; send it once');
  return header === undefined || header === '' ? after : header;
}

/**
 * Counts the stream towards MUSTER_API_STREAMS. The signal of `events` aborts when the client disconnects, the API stops
 * or the credentials become invalid. See entryEvents() for the usual `events`.
 */
export function sseResponse(
  { services: { live }, principal, headers, address, signal }: Call,
  operation: string,
  events: (signal: AbortSignal) => AsyncIterable<string>,
): RouteResponse {
  const allowed = live.admit(operation, { principal, credentials: { headers, address } }, signal);
  const body = sseBody(live.clock, events, { signal: allowed });
  return { status: 200, headers: UNBUFFERED, body };
}
