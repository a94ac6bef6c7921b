// The signing keys of an OpenID Connect issuer: located through its discovery document, cached, and refetched when a
// token names an unknown key. Fetches are rate-limited, so that made-up key ids cannot cause a flood of requests.
import { createPublicKey, type KeyObject } from 'node:crypto';
import { z } from 'zod';
import { isLoopback } from '../../base/net/loopback.js';
import type { Clock } from '../../base/time/clock.js';
import { IssuerUnavailable } from './errors.js';

const TIMEOUT_MS = 5000;
const MAX_BYTES = 256 * 1024;
const FRESH_MS = 600_000;
const MIN_REFETCH_MS = 30_000;
const MAX_KEYS = 64;

const discovery = z.object({ issuer: z.string(), jwks_uri: z.url() });
const jwks = z.object({ keys: z.array(z.record(z.string(), z.unknown())).max(MAX_KEYS) });

export interface SigningKey {
  /** `kid`; an issuer with a single key may omit it. */
  readonly id: string | undefined;
  readonly key: KeyObject;
  /**
   * The algorithms for this key type. Never symmetric ones, or anyone could sign a token with the public key as the
   * secret.
   */
  readonly algorithms: readonly SigningAlgorithm[];
}
export type SigningAlgorithm =
  'RS256' | 'RS384' | 'RS512' | 'PS256' | 'PS384' | 'PS512' | 'ES256' | 'ES384' | 'ES512' | 'EdDSA';

const BY_CURVE: Readonly<Record<string, readonly SigningAlgorithm[]>> = {
  prime256v1: ['ES256'],
  secp384r1: ['ES384'],
  secp521r1: ['ES512'],
};
const BY_TYPE: Readonly<Record<string, readonly SigningAlgorithm[]>> = {
  rsa: ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ed25519: ['EdDSA'],
};
/** Shorter RSA keys can be factored. */
const MIN_RSA_BITS = 2048;

export interface IssuerOptions {
  /** Exactly as in tokens. */
  readonly issuer: string;
  readonly clock: Clock;
  /** Allows plain HTTP to other machines. */
  readonly insecure?: boolean;
}

export class Issuer {
  readonly #options: IssuerOptions;
  #keys: readonly SigningKey[] = [];
  /** Monotonic, ms. */
  #triedAt = Number.NEGATIVE_INFINITY;
  #fetched = Number.NEGATIVE_INFINITY;
  #fetching: Promise<void> | undefined;
  #problem = 'it has not been contacted yet';

  constructor(options: IssuerOptions) {
    this.#options = options;
  }

  /**
   * Resolves to undefined if no key satisfies `accept`. Rejects with ISSUER_UNAVAILABLE if no fetch has ever succeeded.
   */
  async key(accept: (key: SigningKey) => boolean): Promise<SigningKey | undefined> {
    const now = this.#options.clock.monotonic();
    const isFresh = now - this.#fetched < FRESH_MS;
    const known = this.#keys.find(accept);
    if (known !== undefined && isFresh) return known;
    // Cached keys stay in use during a refresh, so that an issuer outage does not lock everyone out.
    if (this.#fetching !== undefined || now - this.#triedAt >= MIN_REFETCH_MS) {
      this.#fetching ??= this.#refresh().finally(() => {
        this.#fetching = undefined;
      });
      if (known === undefined) await this.#fetching;
    }
    const found = known ?? this.#keys.find(accept);
    if (found === undefined && this.#fetched === Number.NEGATIVE_INFINITY)
      throw IssuerUnavailable(this.#options.issuer, this.#problem);
    return found;
  }

  /** Never rejects: the error is reported to callers that need a key. */
  async #refresh(): Promise<void> {
    const { issuer, clock } = this.#options;
    this.#triedAt = clock.monotonic();
    try {
      const found = discovery.parse(await this.#fetch(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`));
      // Accepting another issuer's document would let that issuer sign tokens in this one's name.
      if (found.issuer !== issuer) {
        this.#problem = `its discovery document is for the issuer '${found.issuer.slice(0, 200)}'`;
        return;
      }
      this.#keys = keysOf(jwks.parse(await this.#fetch(found.jwks_uri)).keys);
      this.#fetched = clock.monotonic();
    } catch (error) {
      this.#problem =
        error instanceof z.ZodError ? 'its response is not a valid OpenID Connect document' : reason(error);
    }
  }

  async #fetch(url: string): Promise<unknown> {
    const { protocol, hostname } = new URL(url);
    if (protocol !== 'https:' && !(protocol === 'http:' && (this.#options.insecure === true || isLoopback(hostname))))
      throw IssuerUnavailable(this.#options.issuer, `'${protocol}//${hostname}' is not https`);
    const response = await fetch(url, { redirect: 'error', signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (!response.ok) throw IssuerUnavailable(this.#options.issuer, `it responded with status ${response.status}`);
    return JSON.parse(await textOf(response, this.#options.issuer));
  }
}

/** Limits the size, because an endless body would exhaust memory. */
async function textOf(response: Response, issuer: string): Promise<string> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of response.body ?? []) {
    bytes += part.length;
    if (bytes > MAX_BYTES) throw IssuerUnavailable(issuer, `its response is larger than ${MAX_BYTES} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts).toString('utf8');
}

function keysOf(list: readonly Readonly<Record<string, unknown>>[]): readonly SigningKey[] {
  return list.flatMap((jwk) => {
    const { kid, use, alg, kty } = jwk;
    // Symmetric keys ('oct') do not belong in a public key set, and encryption keys do not sign.
    if (kty === 'oct' || (use !== undefined && use !== 'sig')) return [];
    const found = signingKey(jwk);
    if (found === undefined) return [];
    const algorithms = typeof alg === 'string' ? found.algorithms.filter((one) => one === alg) : found.algorithms;
    return algorithms.length === 0
      ? []
      : [{ id: typeof kid === 'string' ? kid : undefined, key: found.key, algorithms }];
  });
}

function signingKey(jwk: Readonly<Record<string, unknown>>): Omit<SigningKey, 'id'> | undefined {
  try {
    const key = createPublicKey({ key: jwk, format: 'jwk' });
    const { namedCurve, modulusLength = MIN_RSA_BITS } = key.asymmetricKeyDetails ?? {};
    if (modulusLength < MIN_RSA_BITS) return undefined;
    const algorithms = BY_CURVE[namedCurve ?? ''] ?? BY_TYPE[key.asymmetricKeyType ?? ''];
    return algorithms === undefined ? undefined : { key, algorithms };
  } catch {
    // This version of Node does not support the type of key: tokens signed with it are refused, as with an unknown key.
    return undefined;
  }
}

function reason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message;
}
