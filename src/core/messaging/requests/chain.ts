// The position of a request in a chain of tasks and requests, by which MUSTER_MAX_HOPS ends cycles, and the mark of an
// untrusted chain. An HTTP agent receives it as a string, and sends it back with the calls that it makes for the request.
import type { IncomingMessage } from '../../../base/bus/port.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { readJson } from '../../../base/json/parse.js';
import { LIMIT_PATTERN, TASK_ID_PATTERN } from '../../../base/names.js';
import { type Untrusted, untrusted } from '../../queue/task/untrusted/contract.js';

export interface Chain {
  readonly hops: number;
  readonly asked: number;
  readonly untrusted?: Untrusted | undefined;
}

/** For whom a request is served. */
export interface Sponsor {
  readonly tenant?: string | undefined;
  /** The task for which it was sent. */
  readonly payer?: string | undefined;
}

const matching = (pattern: RegExp, header: unknown): string | undefined =>
  typeof header === 'string' && pattern.test(header) ? header : undefined;

export const sponsorIn = (headers: IncomingMessage['headers']): Sponsor => ({
  tenant: matching(LIMIT_PATTERN, headers['x-muster-tenant']),
  payer: matching(TASK_ID_PATTERN, headers['x-muster-payer']),
});

/** Sanitizes a counter header, which any program may have sent. */
const countOf = (header: unknown): number => (Number.isSafeInteger(header) ? Math.max(0, header as number) : 0);

export function chainIn({ 'x-muster-hops': hops, 'x-muster-asked': asked = 1 }: IncomingMessage['headers']): Chain {
  return { hops: countOf(hops), asked: countOf(asked) };
}

export function chainOf(headers: IncomingMessage['headers'], mark?: Untrusted): string {
  const { hops, asked } = chainIn(headers);
  return `${hops}.${asked}${mark === undefined ? '' : `.${Buffer.from(JSON.stringify(mark)).toString('base64url')}`}`;
}

/** Throws INVALID_INPUT. */
export function readChain(text: string): Chain {
  const [, hops, asked, encoded] = /^(\d{1,15})\.(\d{1,15})(?:\.([\w-]+)=*)?$/.exec(text) ?? [];
  const read = encoded === undefined ? undefined : readJson(Buffer.from(encoded, 'base64url'));
  const mark = read && untrusted.safeParse('value' in read ? read.value : undefined);
  if (hops === undefined || mark?.success === false)
    throw InvalidInput('The muster-chain header', "send the request's `chain` unchanged");
  return { hops: Number(hops), asked: Number(asked), ...(mark && { untrusted: mark.data }) };
}
