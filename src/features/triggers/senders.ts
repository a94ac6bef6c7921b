// The formats of webhooks: how each is signed, identified and encoded. Pure functions.
import { createHmac, hash, timingSafeEqual } from 'node:crypto';
import { type ReadJson, readJson } from '../../base/json/parse.js';
import { webhookSignature } from '../../base/net/webhook-signature.js';
import type { WEBHOOK_FORMATS } from './contract.js';
import type { Receipts } from './store.js';

export type Header = (name: string) => string | undefined;

interface Sender {
  readonly idHeader: string;
  /** Why the delivery is not authentic or not recent, or undefined if it is both. */
  problem(header: Header, body: Buffer, secrets: readonly string[], now: number): string | undefined;
  read(body: Buffer): ReadJson;
  typeOf(header: Header, event: unknown): string | undefined;
  receiptsOf(id: string, body: Buffer): Receipts;
}

const DAY_MS = 86_400_000;
/** The maximum difference between the timestamp of a standard webhook and this clock. */
const TOLERANCE_S = 300;
const FORM = 'payload=';
const MISMATCH = 'its signature does not match the secret';

const digest = (data: string | Buffer): string => hash('sha256', data, 'base64url');

/** Compares in constant time. */
function isAmong(given: readonly string[], expected: readonly string[]): boolean {
  const [left, right] = [given, expected].map((all) => all.map((one) => Buffer.from(one))) as [Buffer[], Buffer[]];
  return left.some((a) => right.some((b) => a.length === b.length && timingSafeEqual(a, b)));
}

function missing(header: Header, names: readonly string[]): string | undefined {
  const name = names.find((one) => header(one) === undefined);
  return name && `it has no ${name} header`;
}

/** GitHub signs only the body: neither a time nor any header. */
const github: Sender = {
  idHeader: 'x-github-delivery',
  problem(header, body, secrets) {
    const problem = missing(header, ['x-hub-signature-256', 'x-github-delivery', 'x-github-event']);
    if (problem !== undefined) return problem;
    const expected = secrets.map((secret) => `sha256=${createHmac('sha256', secret).update(body).digest('hex')}`);
    return isAmong([header('x-hub-signature-256')!], expected) ? undefined : MISMATCH;
  },
  // The content type is not signed. If it chose the encoding, a captured JSON body whose title contains `&payload=`
  // could be replayed as a form.
  read: (body) =>
    readJson(
      body.toString('latin1', 0, FORM.length) === FORM ? new URLSearchParams(body.toString()).get('payload')! : body,
    ),
  typeOf: (header) => header('x-github-event'),
  // The body identifies the delivery too, or a captured one could be replayed under a new id.
  receiptsOf: (id, body) => ({ keys: [`body-${digest(body)}`, `id-${digest(id)}`], keepMs: 30 * DAY_MS }),
};

const standard: Sender = {
  idHeader: 'webhook-id',
  problem(header, body, secrets, now) {
    const problem = missing(header, ['webhook-signature', 'webhook-id', 'webhook-timestamp']);
    if (problem !== undefined) return problem;
    const timestamp = header('webhook-timestamp')!;
    if (!/^\d{1,15}$/.test(timestamp)) return 'its webhook-timestamp is not a number of seconds';
    const age = Math.floor(now / 1000) - Number(timestamp);
    if (Math.abs(age) > TOLERANCE_S)
      return `its timestamp is ${Math.abs(age)} s in the ${age > 0 ? 'past' : 'future'}, and the limit is ${TOLERANCE_S} s`;
    const expected = secrets.flatMap((key) => webhookSignature(key, header('webhook-id')!, timestamp, body).split(' '));
    return isAmong(header('webhook-signature')!.split(' '), expected) ? undefined : MISMATCH;
  },
  read: (body) => readJson(body),
  typeOf(_, event) {
    const type = (event as { readonly type?: unknown } | null | undefined)?.type;
    return typeof type === 'string' ? type : undefined;
  },
  // Senders retry for several days.
  receiptsOf: (id) => ({ keys: [`id-${digest(id)}`], keepMs: 7 * DAY_MS }),
};

export const SENDERS: Readonly<Record<(typeof WEBHOOK_FORMATS)[number], Sender>> = { github, standard };
