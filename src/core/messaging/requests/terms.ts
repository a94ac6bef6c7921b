// The headers in which a caller states how long it waits, and which attempt it makes. See docs/integrations/protocol.md.
import type { HeaderValue, IncomingMessage } from '../../../base/bus/port.js';

/** The error code of a request that arrived after its deadline. The agent has not started it. */
export const EXPIRED = 'REQUEST_EXPIRED';
/** Short, so that a waiting caller notices other free agents, and an aborted request does not start much later. */
export const MAX_HOLD_MS = 1000;

export interface Terms {
  /** When the caller stops waiting, in ms since 1970. */
  readonly deadline?: number | undefined;
  /** How long a full agent may hold the request for a free slot. */
  readonly holdMs?: number | undefined;
  /** How long the caller has waited for a slot, which keeps its position within its priority. */
  readonly waitedMs?: number | undefined;
  /** Set if the caller retries failures. */
  readonly attempt?: number | undefined;
  /** With `attempt`: an id that all attempts share. */
  readonly call?: string | undefined;
}

const HEADERS = {
  deadline: 'x-muster-deadline',
  holdMs: 'x-muster-hold-ms',
  waitedMs: 'x-muster-waited-ms',
  attempt: 'x-muster-attempt',
  call: 'x-muster-call',
} as const satisfies Record<keyof Terms, string>;

export function addTerms(headers: Record<string, HeaderValue>, terms: Terms): Record<string, HeaderValue> {
  for (const name in terms) {
    const value = terms[name as keyof Terms];
    if (value !== undefined)
      headers[HEADERS[name as keyof Terms]] = typeof value === 'number' ? Math.ceil(value) : value;
  }
  return headers;
}

/** Any program may have sent the headers. */
const countIn = (value: unknown): number | undefined =>
  Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : undefined;

export function termsIn(headers: IncomingMessage['headers']): Terms {
  const holdMs = countIn(headers[HEADERS.holdMs]);
  const call = headers[HEADERS.call];
  return {
    deadline: countIn(headers[HEADERS.deadline]),
    holdMs: holdMs && Math.min(holdMs, MAX_HOLD_MS),
    waitedMs: countIn(headers[HEADERS.waitedMs]),
    attempt: countIn(headers[HEADERS.attempt]),
    call: typeof call === 'string' ? call.slice(0, 128) : undefined,
  };
}
