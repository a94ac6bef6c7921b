// The W3C headers that accompany a traceparent: `tracestate` and `baggage`. They travel together as one value, which
// is undefined for work that has neither. Any program can send them, so every entrance reads them with extrasIn().

import { unescape as unescaped } from 'node:querystring';
import { redactText } from './redact.js';

export interface TraceExtras {
  readonly tracestate?: string | undefined;
  readonly baggage?: string | undefined;
}

/** The size that W3C Trace Context asks every system to pass on. */
export const MAX_TRACESTATE_BYTES = 512;
/** Leaves room for the error of a dead letter within the 8 KiB of an AMQP message's headers. */
export const MAX_BAGGAGE_BYTES = 2048;

const STATE_MEMBER = /^[a-z0-9][a-z0-9_*/@-]*=[\x20-\x3c\x3e-\x7e]+$/;
const BAGGAGE_MEMBER = /^[\w!#$%&'*+.^`|~-]+ *=[\x20-\x7e]*$/;

/** The valid members of both headers that hold no secret, within their limits. undefined: there are none. */
export function extrasIn(
  headers: TraceExtras | Readonly<Record<string, unknown>> | undefined,
): TraceExtras | undefined {
  const tracestate = membersOf(headers?.tracestate, STATE_MEMBER, MAX_TRACESTATE_BYTES);
  const baggage = membersOf(headers?.baggage, BAGGAGE_MEMBER, MAX_BAGGAGE_BYTES);
  if (tracestate === undefined && baggage === undefined) return undefined;
  return { ...(tracestate && { tracestate }), ...(baggage && { baggage }) };
}

/** These headers reach every service that the work calls. */
const hasSecret = (member: string): boolean => [member, unescaped(member)].some((text) => redactText(text) !== text);

/** A member that does not fit is dropped whole, because a truncated value would be a wrong one. */
function membersOf(header: unknown, valid: RegExp, maxBytes: number): string | undefined {
  if (typeof header !== 'string') return undefined;
  let kept: string | undefined;
  for (const part of header.split(',')) {
    const member = part.trim();
    const longer = kept === undefined ? member : `${kept},${member}`;
    if (longer.length <= maxBytes && valid.test(member) && !hasSecret(member)) kept = longer;
  }
  return kept;
}
