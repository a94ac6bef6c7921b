// Signs webhooks with the senders' own libraries, and posts them.
import { randomUUID } from 'node:crypto';
import { sign } from '@octokit/webhooks-methods';
import { Webhook } from 'standardwebhooks';
import { type Answered, ask } from '../../support/http.js';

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

export const withHeaders = ({ body, headers }: Signed, more: Signed['headers']): Signed => ({
  body,
  headers: { ...headers, ...more },
});

export const post = (api: string, name: string, signed: Signed): Promise<Answered> =>
  ask(api, `POST /hooks/${name}`, signed);
