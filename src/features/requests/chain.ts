// The position of a request in a chain of tasks and requests, by which MUSTER_MAX_HOPS ends cycles. An HTTP agent
// receives it as a string, and sends it back with the calls that it makes for the request.
import type { IncomingMessage } from '../../base/bus/port.js';
import { InvalidInput } from '../../base/errors/errors.js';

export interface Chain {
  readonly hops: number;
  readonly asked: number;
}

/** Sanitizes a counter header, which any program may have sent. */
const countOf = (header: unknown): number => (Number.isSafeInteger(header) ? Math.max(0, header as number) : 0);

export function chainIn({ 'x-muster-hops': hops, 'x-muster-asked': asked = 1 }: IncomingMessage['headers']): Chain {
  return { hops: countOf(hops), asked: countOf(asked) };
}

export function chainOf(headers: IncomingMessage['headers']): string {
  const { hops, asked } = chainIn(headers);
  return `${hops}.${asked}`;
}

/** Throws INVALID_INPUT. */
export function readChain(text: string): Chain {
  const [, hops, asked] = /^(\d{1,15})\.(\d{1,15})$/.exec(text) ?? [];
  if (hops === undefined) throw InvalidInput('The muster-chain header', "send the request's `chain` unchanged");
  return { hops: Number(hops), asked: Number(asked) };
}
