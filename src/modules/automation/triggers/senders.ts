// The formats of webhooks: how each is signed, identified and encoded. Pure functions.
import { createHmac, hash, timingSafeEqual } from 'node:crypto';
import { type ReadText, readText } from '../../../base/files/read-text.js';
import { digestOf } from '../../../base/json/digest.js';
import { webhookSignature } from '../../../base/net/webhook-signature.js';
import { valueAt } from '../patterns/template.js';
import type { WEBHOOK_FORMATS, WebhookCondition } from './contract.js';
import type { Arrival } from './plan.js';
import type { Receipts } from './store.js';

export type Header = (name: string) => string | undefined;

interface Sender {
  /** Why the delivery is not authentic or not recent, or undefined if it is both. */
  problem(header: Header, body: Buffer, secrets: readonly string[], now: number): string | undefined;
  idOf(header: Header, event: unknown): string | undefined;
  typeOf(header: Header, event: unknown): string | undefined;
  /** The signed time of a delivery. With the body, it identifies a replay of one that has no id. */
  signedAt?(header: Header): string | undefined;
}

const DAY_MS = 86_400_000;
/** The maximum difference between a signed timestamp and this clock. */
const TOLERANCE_S = 300;
const FORM = 'payload=';

export const digest = (data: string | Buffer): string => hash('sha256', data, 'base64url');

const hmac = (secret: string, head: string, body: Buffer): string =>
  createHmac('sha256', secret).update(head).update(body).digest('hex');

/** Compares in constant time. */
function mismatch(given: readonly string[], expected: readonly string[], what = 'signature'): string | undefined {
  const [left, right] = [given, expected].map((all) => all.map((one) => hash('sha256', one, 'buffer')));
  return left!.some((a) => right!.some((b) => timingSafeEqual(a, b)))
    ? undefined
    : `its ${what} does not match the secret`;
}

function missing(header: Header, names: readonly string[]): string | undefined {
  const name = names.find((one) => header(one) === undefined);
  return name && `it has no ${name} header`;
}

function stale(timestamp: string, now: number): string | undefined {
  if (!/^\d{1,15}$/.test(timestamp)) return 'its timestamp is not a number of seconds';
  const age = Math.floor(now / 1000) - Number(timestamp);
  if (Math.abs(age) <= TOLERANCE_S) return undefined;
  return `its timestamp is ${Math.abs(age)} s in the ${age > 0 ? 'past' : 'future'}, and the limit is ${TOLERANCE_S} s`;
}

function stringAt(event: unknown, ...path: string[]): string | undefined {
  const value = valueAt(event, path);
  return typeof value === 'string' ? value : undefined;
}

/** GitHub signs only the body: neither a time nor any header. */
const github: Sender = {
  problem: (header, body, secrets) =>
    missing(header, ['x-hub-signature-256', 'x-github-delivery', 'x-github-event']) ??
    mismatch(
      [header('x-hub-signature-256')!],
      secrets.map((secret) => `sha256=${hmac(secret, '', body)}`),
    ),
  idOf: (header) => header('x-github-delivery'),
  typeOf: (header) => header('x-github-event'),
};

/** Svix sends the headers of Standard Webhooks under its own prefix. */
const withSvix =
  (header: Header): Header =>
  (name) =>
    header(name) ?? header(name.replace('webhook-', 'svix-'));

const standard: Sender = {
  problem(given, body, secrets, now) {
    const header = withSvix(given);
    const signed = (key: string) => webhookSignature(key, header('webhook-id')!, header('webhook-timestamp')!, body);
    return (
      missing(header, ['webhook-signature', 'webhook-id', 'webhook-timestamp']) ??
      stale(header('webhook-timestamp')!, now) ??
      mismatch(
        header('webhook-signature')!.split(' '),
        secrets.flatMap((key) => signed(key).split(' ')),
      )
    );
  },
  idOf: (header) => withSvix(header)('webhook-id'),
  typeOf: (_, event) => stringAt(event, 'type'),
};

/** With a signing token, GitLab sends a standard webhook. It sends a secret token as it is. */
const gitlab: Sender = {
  problem(header, body, secrets, now) {
    const ofToken = missing(header, ['x-gitlab-token']) ?? mismatch([header('x-gitlab-token')!], secrets, 'token');
    if (ofToken === undefined || header('webhook-signature') === undefined) return ofToken;
    return standard.problem(header, body, secrets, now);
  },
  // X-Gitlab-Event-UUID is no id: an event shares it with the events that it causes.
  idOf: (header) => header('webhook-id') ?? header('idempotency-key') ?? header('x-gitlab-webhook-uuid'),
  typeOf: (_, event) => stringAt(event, 'object_kind') ?? stringAt(event, 'event_name'),
};

function stripeFields(header: Header, name: string): string[] {
  const fields = (header('stripe-signature') ?? '').split(',').map((field) => field.trim().split('='));
  return fields.flatMap(([key, value = '']) => (key === name ? [value] : []));
}

const stripe: Sender = {
  problem(header, body, secrets, now) {
    const [timestamp = ''] = stripeFields(header, 't');
    return (
      missing(header, ['stripe-signature']) ??
      stale(timestamp, now) ??
      mismatch(
        stripeFields(header, 'v1'),
        secrets.map((secret) => hmac(secret, `${timestamp}.`, body)),
      )
    );
  },
  signedAt: (header) => stripeFields(header, 't')[0],
  idOf: (_, event) => stringAt(event, 'id'),
  typeOf: (_, event) => stringAt(event, 'type'),
};

const slack: Sender = {
  problem: (header, body, secrets, now) =>
    missing(header, ['x-slack-signature', 'x-slack-request-timestamp']) ??
    stale(header('x-slack-request-timestamp')!, now) ??
    mismatch(
      [header('x-slack-signature')!],
      secrets.map((secret) => `v0=${hmac(secret, `v0:${header('x-slack-request-timestamp')}:`, body)}`),
    ),
  signedAt: (header) => header('x-slack-request-timestamp'),
  idOf: (_, event) => stringAt(event, 'event_id') ?? stringAt(event, 'trigger_id'),
  typeOf: (_, event) => stringAt(event, 'event', 'type') ?? stringAt(event, 'type'),
};

export const SENDERS: Readonly<Record<(typeof WEBHOOK_FORMATS)[number], Sender>> = {
  github,
  standard,
  gitlab,
  stripe,
  slack,
};

/**
 * The JSON in a body, which GitHub and Slack may wrap in a form. The content type is not signed. If it chose the
 * encoding, a captured JSON body whose title contains `&payload=` could be replayed as a form.
 */
export function jsonIn(body: Buffer): ReadText {
  if (body.toString('latin1', 0, FORM.length) !== FORM) return readText(body);
  const end = body.indexOf('&');
  const field = Buffer.from(body.subarray(FORM.length, end < 0 ? undefined : end));
  for (let at = field.indexOf(0x2b); at >= 0; at = field.indexOf(0x2b, at)) field[at] = 0x20;
  try {
    return { text: decodeURIComponent(field.toString()) };
  } catch {
    return { problem: 'its form field is not percent-encoded UTF-8' };
  }
}

/** What Slack expects in the response when it checks the URL. */
export const challengeOf = (when: WebhookCondition, { type, event }: Arrival): string | undefined =>
  when.webhook === 'slack' && type === 'url_verification' ? stringAt(event, 'challenge') : undefined;

/**
 * A delivery is identified by its id. GitHub does not sign the id, so there the body protects against replays. `nonce`
 * stands for a missing id.
 */
export function receiptsOf(when: WebhookCondition, arrival: Arrival, bodyDigest: string, nonce: string): Receipts {
  const ofBody = `body-${bodyDigest}`;
  const ofId = `id-${digest(arrival.id ?? nonce)}`;
  // The envelope of a Stripe event counts its pending webhooks, so it changes between deliveries.
  const content = when.webhook === 'stripe' ? digestOf([arrival.type, valueAt(arrival.event, ['data'])]) : bodyDigest;
  // Senders retry for several days.
  if (when.webhook !== 'github') return { keys: [ofId], keepMs: 7 * DAY_MS, content };
  const keepMs = 30 * DAY_MS;
  if (when.same_body === 'start') return { keys: [ofId], keepMs, content };
  return { keys: [ofBody, ofId], keepMs, content };
}
