// Stream tokens: short-lived credentials that let a browser read the output of one task or tree. A token is random, and
// the store keeps its grant under the token's digest, so that every API process accepts it without a shared secret.
import { hash, randomBytes } from 'node:crypto';
import type { Clock } from '../../base/time/clock.js';
import type { Principal, StreamGrant } from './contract.js';
import { Unauthenticated } from './errors.js';
import type { StreamTokenStore } from './store.js';

const PREFIX = 'mss_';
const FORM = /^mss_[\w-]{43,44}$/;

interface Deps {
  readonly streamTokens: StreamTokenStore;
  readonly clock: Clock;
}

export const isStreamToken = (credential: string): boolean => credential.startsWith(PREFIX);

const digestOf = (token: string): string => hash('sha256', token);

export async function issueStreamToken(
  { streamTokens, clock }: Deps,
  scope: Omit<StreamGrant, 'expiresAt'>,
  ms: number,
) {
  // A version that would ignore `hide` rejects the longer form.
  const token = `${PREFIX}${randomBytes(scope.hide === undefined ? 32 : 33).toString('base64url')}`;
  const expiresAt = clock.now() + ms;
  await streamTokens.put(digestOf(token), { ...scope, expiresAt }, ms);
  return { token, expires_at: new Date(expiresAt).toISOString() };
}

/** The holder has no role, so that every check for a role fails. Rejects with UNAUTHENTICATED or STORE_UNAVAILABLE. */
export async function holderOf({ streamTokens, clock }: Deps, token: string): Promise<Principal> {
  const digest = digestOf(token);
  const stream = FORM.test(token) ? await streamTokens.find(digest) : undefined;
  if (stream === undefined || stream.expiresAt <= clock.now())
    throw Unauthenticated('the stream token is unknown or has expired');
  const { expiresAt, scope } = stream;
  return { id: `stream:${digest.slice(0, 16)}`, kind: 'token', roles: [], expiresAt, stream, ...(scope && { scope }) };
}
