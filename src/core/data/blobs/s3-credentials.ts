// The credentials for a bucket: a fixed key, or those of a role, which are renewed before they expire.
import { readFile } from 'node:fs/promises';
import { z } from 'zod';
import { errorMessage } from '../../../base/errors/record.js';
import type { S3Credentials, S3Login } from '../../../base/process/s3-login.js';
import type { Clock } from '../../../base/time/clock.js';
import { elementsOf } from './s3-xml.js';

type Role = Exclude<S3Login, { kind: 'key' }>;

const TIMEOUT_MS = 5000;
const RENEW_BEFORE_MS = 300_000;
/** Between two renewals, also if the first one failed or returned the same credentials. */
const MIN_RENEWAL_MS = 10_000;

/** What all three services return, apart from the name of the token. */
const issued = z.object({
  AccessKeyId: z.string().min(1),
  SecretAccessKey: z.string().min(1),
  Token: z.string().min(1),
  Expiration: z.string().transform(Date.parse).pipe(z.number()),
});

/** The bucket reports it as the cause of STORE_UNAVAILABLE. */
class NoCredentials extends Error {}

/** Returns a function that resolves to valid credentials. Only the first call and calls after an expiry wait. */
export function credentialsOf(login: S3Login, clock: Clock): () => Promise<S3Credentials> {
  if (login.kind === 'key') return async () => login.credentials;
  let current: { readonly credentials: S3Credentials; readonly expiresAt: number } | undefined;
  let renewal: Promise<S3Credentials> | undefined;
  let askedAt = Number.NEGATIVE_INFINITY;
  const renew = async (): Promise<S3Credentials> => {
    askedAt = clock.monotonic();
    try {
      const reply = issued.safeParse(await ask(login));
      if (!reply.success) throw new NoCredentials('the response has no credentials');
      const { AccessKeyId, SecretAccessKey, Token, Expiration } = reply.data;
      const credentials = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: Token };
      current = { credentials, expiresAt: Expiration };
      return credentials;
    } catch (error) {
      throw new NoCredentials(
        `no ${login.kind} credentials from ${login.url}: ${errorMessage((error as Error).cause ?? error)}`,
      );
    } finally {
      renewal = undefined;
    }
  };
  return async () => {
    const leftMs = (current?.expiresAt ?? 0) - clock.now();
    if (current === undefined || leftMs <= 0) {
      renewal ??= renew();
      return renewal;
    }
    if (leftMs <= RENEW_BEFORE_MS && renewal === undefined && clock.monotonic() - askedAt >= MIN_RENEWAL_MS) {
      renewal = renew();
      // The credentials are still valid. If the failure lasts until they expire, callers get the error.
      renewal.catch(() => undefined);
    }
    return current.credentials;
  };
}

/** Token files are read each time, because the platform replaces them. */
async function ask(role: Role): Promise<unknown> {
  const read = async (file: string): Promise<string> => (await readFile(file, 'utf8')).trim();
  switch (role.kind) {
    case 'web identity': {
      const body = new URLSearchParams({
        Action: 'AssumeRoleWithWebIdentity',
        Version: '2011-06-15',
        RoleArn: role.arn,
        RoleSessionName: role.session,
        WebIdentityToken: await read(role.tokenFile),
      });
      const xml = await request(role.url, { method: 'POST', body });
      const [AccessKeyId, SecretAccessKey, Token, Expiration] = [
        'AccessKeyId',
        'SecretAccessKey',
        'SessionToken',
        'Expiration',
      ].map((name) => elementsOf(xml, name)[0]?.trim());
      return { AccessKeyId, SecretAccessKey, Token, Expiration };
    }
    case 'container': {
      const authorization = role.tokenFile === undefined ? role.token : await read(role.tokenFile);
      return parsed(await request(role.url, { headers: authorization === undefined ? {} : { authorization } }));
    }
    case 'instance': {
      const lifetime = { 'x-aws-ec2-metadata-token-ttl-seconds': '60' };
      const token = await request(`${role.url}/latest/api/token`, { method: 'PUT', headers: lifetime });
      const headers = { 'x-aws-ec2-metadata-token': token };
      const roles = `${role.url}/latest/meta-data/iam/security-credentials/`;
      const name = (await request(roles, { headers })).trim();
      return parsed(await request(roles + name, { headers }));
    }
  }
}

async function request(url: string, init: RequestInit): Promise<string> {
  // A redirect would send a token to a host that the operator did not configure.
  const response = await fetch(url, { ...init, redirect: 'manual', signal: AbortSignal.timeout(TIMEOUT_MS) });
  const text = await response.text();
  if (response.ok) return text;
  throw new NoCredentials([`status ${response.status}`, ...elementsOf(text, 'Code')].join(', '));
}

/** The message of a syntax error would quote the response, which may contain a secret. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new NoCredentials('the response is not JSON');
  }
}
