// Signs webhooks per the Standard Webhooks specification: `v1,` followed by the base64 HMAC-SHA256 of
// `<webhook-id>.<webhook-timestamp>.<body>`. Multiple signatures are separated by spaces.
import { createHmac } from 'node:crypto';
import type { Clock } from '../time/clock.js';

const PREFIX = 'whsec_';
/** Padded base64, which the Standard Webhooks libraries accept as a secret. */
const BASE64 = /^(?:[A-Za-z0-9+/]{4})+(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;

/** The headers of a JSON body that Muster posts. It is signed if there is a secret. */
export function webhookHeaders(secret: string | undefined, clock: Clock, id: string, body: Buffer) {
  const timestamp = String(Math.floor(clock.now() / 1000));
  return {
    'content-type': 'application/json',
    'content-length': body.length,
    'user-agent': 'muster',
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    ...(secret !== undefined && { 'webhook-signature': webhookSignature(secret, id, timestamp, body) }),
  };
}

/** The value of the header `webhook-signature`. */
export function webhookSignature(secret: string, id: string, timestamp: string, body: Buffer): string {
  return keysOf(secret)
    .map((key) => `v1,${createHmac('sha256', key).update(`${id}.${timestamp}.`).update(body).digest('base64')}`)
    .join(' ');
}

/** Whether anyone could sign with this secret, as with a prefix that lacks its key. */
export const isEmptySecret = (secret: string): boolean => keysOf(secret).some((key) => key.length === 0);

/**
 * A prefixed secret is base64. An unprefixed one is ambiguous: the libraries decode it as base64, while other receivers
 * use the string itself as the key. Signing with both keys satisfies either kind of receiver.
 */
function keysOf(secret: string): readonly Buffer[] {
  if (secret.startsWith(PREFIX)) return [Buffer.from(secret.slice(PREFIX.length), 'base64')];
  const text = Buffer.from(secret);
  return BASE64.test(secret) ? [text, Buffer.from(secret, 'base64')] : [text];
}
