// Signs webhooks with the senders' own libraries or by their documentation, and posts them.
import { createHmac, randomUUID } from 'node:crypto';
import { sign } from '@octokit/webhooks-methods';
import { Webhook } from 'standardwebhooks';
import { type Answered, ask } from '../../../support/http.js';

export const SECRET = "It's a Secret to Everybody";
export const STANDARD_SECRET = `whsec_${Buffer.from('a key of twenty-four byt').toString('base64')}`;
export const GITHUB = { webhook: 'github', secret_env: 'MUSTER_SECRET_GITHUB' } as const;
export const STANDARD = { webhook: 'standard', secret_env: 'MUSTER_SECRET_SHOP' } as const;

export function useSecrets(): void {
  beforeAll(
    () => void Object.assign(process.env, { MUSTER_SECRET_GITHUB: SECRET, MUSTER_SECRET_SHOP: STANDARD_SECRET }),
  );
  afterAll(() => {
    for (const name of [GITHUB.secret_env, STANDARD.secret_env]) delete process.env[name];
  });
}

export interface Signed {
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
}

export async function fromGitHub(
  event: object | string,
  { type = 'pull_request', secret = SECRET, id = randomUUID() as string } = {},
): Promise<Signed> {
  const body = typeof event === 'string' ? event : JSON.stringify(event);
  const headers = { 'x-github-event': type, 'x-github-delivery': id, 'x-hub-signature-256': await sign(secret, body) };
  return { body, headers };
}

export function standard(
  event: object,
  { id = randomUUID() as string, at = new Date(), secret = STANDARD_SECRET } = {},
): Signed {
  const body = JSON.stringify(event);
  const signature = new Webhook(secret).sign(id, at, body);
  const timestamp = String(Math.floor(at.getTime() / 1000));
  return { body, headers: { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': signature } };
}

export function svix(event: object, secret = STANDARD_SECRET): Signed {
  const { body, headers } = standard(event, { secret });
  const renamed = Object.entries(headers).map(([name, value]) => [name.replace('webhook', 'svix'), value]);
  return { body, headers: Object.fromEntries(renamed) };
}

export const fromGitLab = (event: object, secret = SECRET): Signed => ({
  body: JSON.stringify(event),
  headers: { 'x-gitlab-token': secret, 'idempotency-key': randomUUID() },
});

const hmac = (secret: string, text: string): string => createHmac('sha256', secret).update(text).digest('hex');

export function fromStripe(event: object, secret = STANDARD_SECRET, at = Date.now()): Signed {
  const [body, t] = [JSON.stringify(event), Math.floor(at / 1000)];
  return { body, headers: { 'stripe-signature': `t=${t},v1=00,v1=${hmac(secret, `${t}.${body}`)},v0=00` } };
}

export function fromSlack(event: object, secret = SECRET, at = Date.now()): Signed {
  const [body, t] = [JSON.stringify(event), String(Math.floor(at / 1000))];
  const signature = `v0=${hmac(secret, `v0:${t}:${body}`)}`;
  return { body, headers: { 'x-slack-request-timestamp': t, 'x-slack-signature': signature } };
}

export const withHeaders = ({ body, headers }: Signed, more: Signed['headers']): Signed => ({
  body,
  headers: { ...headers, ...more },
});

export const post = (api: string, name: string, signed: Signed): Promise<Answered> =>
  ask(api, `POST /hooks/${name}`, signed);
