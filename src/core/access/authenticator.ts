// Authenticates HTTP requests by an API key or token in 'Authorization: Bearer ...'. Requests without credentials are
// accepted only on a development machine, and only until the installation has a key.

import { isLoopback } from '../../base/net/loopback.js';
import type { Clock } from '../../base/time/clock.js';
import { viewOf } from './api-keys.js';
import { ANY, type Principal } from './contract.js';
import { TooManyFailures, Unauthenticated } from './errors.js';
import { scopeOfCaller } from './rules.js';
import { isSecretOf, parseKey } from './secret.js';
import type { Authenticator, Credentials, KeyRecord, KeyStore } from './store.js';
import { isStreamToken } from './stream-tokens.js';
import { Throttle } from './throttle.js';
import type { Tokens } from './tokens.js';

export interface AuthenticatorDeps {
  readonly keys: KeyStore;
  /** undefined: no issuer is configured, and tokens are refused. */
  readonly tokens?: Tokens | undefined;
  readonly clock: Clock;
  /** Whether requests without credentials count as the local operator's. Unless 'always', that ends with the first key. */
  readonly open: boolean | 'always';
}

/** How long a key's record is cached: a revoked key is refused everywhere after this time. */
const CACHE_MS = 5000;
/** Minimum interval between rereads of a record after a wrong secret, so that guesses do not each cost a read. */
const REREAD_MS = 1000;
const MAX_CACHED = 1000;
/** Headers that proxies add. */
const PROXIED = /^(forwarded|via|x-real-ip|x-forwarded-.*)$/;
export const LOCAL: Principal = Object.freeze({ id: 'local', kind: 'local', roles: Object.freeze(['admin'] as const) });

interface CachedKey {
  readonly found: Promise<KeyRecord | undefined>;
  readonly at: number;
  /** Whether this record was read again after a wrong secret. */
  readonly isReread: boolean;
}

export class Access implements Authenticator {
  readonly #deps: AuthenticatorDeps;
  readonly #throttle: Throttle;
  /** Keys are never deleted, only revoked. */
  #hasKeys = false;
  readonly #cache = new Map<string, CachedKey>();

  constructor(deps: AuthenticatorDeps) {
    this.#deps = deps;
    this.#throttle = new Throttle(deps.clock);
  }

  /** Rejects with UNAUTHENTICATED, TOO_MANY_FAILURES, STORE_UNAVAILABLE or ISSUER_UNAVAILABLE. */
  async authenticate(credentials: Credentials): Promise<Principal> {
    const bearer = bearerOf(credentials);
    if (bearer === undefined) return this.#local(credentials);
    const { address } = credentials;
    try {
      const key = parseKey(bearer);
      const principal = key === undefined ? await this.#byToken(bearer) : await this.#byKey(key);
      this.#throttle.succeeded(address);
      return principal;
    } catch (error) {
      // If Redis is unavailable, that is not a failed login.
      if ((error as { code?: unknown }).code !== 'UNAUTHENTICATED') throw error;
      // Throttle only after verification: callers may share an address, and one bad key must not lock out the others.
      const waitMs = this.#throttle.waitOf(address);
      if (waitMs > 0) throw TooManyFailures(Math.ceil(waitMs / 1000));
      this.#throttle.failed(address);
      throw error;
    }
  }

  async #byKey({ id, secret }: { id: string; secret: string }): Promise<Principal> {
    const known = await this.#record(id);
    // The key may have been rotated since: a caller with the new secret must not be refused.
    const isStale = known !== undefined && !isValidSecret(known, secret, this.#deps.clock.now());
    const record = isStale ? await this.#record(id, true) : known;
    const now = this.#deps.clock.now();
    // The same error for an unknown id and a wrong secret, so that ids cannot be enumerated.
    if (record === undefined || !isValidSecret(record, secret, now)) throw Unauthenticated('the API key is unknown');
    const { state } = viewOf(record, now);
    if (state !== 'valid') throw Unauthenticated(`the API key is ${state}`);
    const expiresAt = endOf(record, secret);
    const { role, agent, capabilities = [ANY], scope } = record;
    const rights = { roles: [role], ...(capabilities.includes(ANY) ? {} : { capabilities }) };
    return { id, kind: 'key', label: record.label, agent, expiresAt, ...rights, ...scopeOfCaller(rights, scope) };
  }

  #record(id: string, isReread = false): Promise<KeyRecord | undefined> {
    const { clock, keys } = this.#deps;
    const known = this.#cache.get(id);
    const maxAgeMs = !isReread ? CACHE_MS : known?.isReread === true ? REREAD_MS : 0;
    if (known !== undefined && clock.monotonic() - known.at < maxAgeMs) return known.found;
    const found = keys.find(id);
    const reading: CachedKey = { found, at: clock.monotonic(), isReread };
    const forget = (): void => {
      if (this.#cache.get(id) === reading) this.#cache.delete(id);
    };
    found.then((record) => record ?? forget(), forget);
    this.#cache.delete(id);
    this.#cache.set(id, reading);
    if (this.#cache.size > MAX_CACHED) this.#cache.delete(this.#cache.keys().next().value!);
    return found;
  }

  async #byToken(bearer: string): Promise<Principal> {
    const { tokens } = this.#deps;
    if (isStreamToken(bearer)) throw Unauthenticated('a stream token opens only the output stream of its task');
    if (tokens === undefined)
      throw Unauthenticated('the credentials are not an API key, and no token issuer is set (MUSTER_OIDC_ISSUER)');
    return tokens.principal(bearer);
  }

  /**
   * Web pages in a local browser can also reach the port, and so can a proxy. A request is therefore not local if it is
   * for another host, from another origin, or forwarded.
   */
  async #local({ headers }: Credentials): Promise<Principal> {
    if (!this.#deps.open) throw Unauthenticated('the request carries no credentials');
    const proxyHeader = Object.keys(headers).find((name) => PROXIED.test(name));
    if (proxyHeader !== undefined)
      throw Unauthenticated(
        `the request carries no credentials, and came through a proxy (it has the header '${proxyHeader}')`,
      );
    const origin = one(headers.origin);
    if (!isLocalHost(`http://${one(headers.host) ?? 'localhost'}`) || (origin !== undefined && !isLocalHost(origin)))
      throw Unauthenticated('without credentials, only requests from this machine are accepted');
    if (this.#deps.open === 'always') return LOCAL;
    // A proxy need not add a header. Nothing is cached, so that the first key closes the API immediately.
    this.#hasKeys ||= (await this.#deps.keys.list()).length > 0;
    if (this.#hasKeys)
      throw Unauthenticated(
        "the request carries no credentials, and this installation has API keys. To create one, run 'muster access keys create --role admin --label me'",
      );
    return LOCAL;
  }
}

function isLocalHost(url: string): boolean {
  return URL.canParse(url) && isLoopback(new URL(url).hostname);
}

function isValidSecret(record: KeyRecord, secret: string, now: number): boolean {
  // Always compares both, so that the time taken reveals nothing.
  const isNow = isSecretOf(record.digest, secret);
  const { previous } = record;
  const isBefore = previous !== undefined && isSecretOf(previous.digest, secret);
  return isNow || (isBefore && Date.parse(previous.until) > now);
}

/** When this secret expires: with the key, or at the end of the grace period if it was rotated out. */
function endOf({ digest, previous, expires_at }: KeyRecord, secret: string): number | undefined {
  const ends = [expires_at, isSecretOf(digest, secret) ? undefined : previous?.until];
  const known = ends.filter((end) => end !== undefined).map((end) => Date.parse(end));
  return known.length === 0 ? undefined : Math.min(...known);
}

/** Throws UNAUTHENTICATED if the header is malformed. */
export function bearerOf({ headers }: Credentials): string | undefined {
  const given = headers.authorization;
  if (given === undefined) return undefined;
  const bearer = typeof given === 'string' ? /^bearer +([^\s]+)$/i.exec(given)?.[1] : undefined;
  if (bearer === undefined)
    throw Unauthenticated("the header 'Authorization' is not of the form 'Bearer <credentials>'");
  return bearer;
}

const one = (value: string | readonly string[] | undefined): string | undefined =>
  typeof value === 'string' ? value : value?.[0];
