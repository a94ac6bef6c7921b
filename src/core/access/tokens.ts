// Verifies the signature, issuer, audience and validity period of OpenID Connect tokens (JWT), and extracts the
// principal.

import type { TokenError } from 'fast-jwt';
import { loadError } from '../../base/process/packages.js';
import { at, type ClaimRules, rightsOf } from './claims.js';
import type { Principal } from './contract.js';
import { Unauthenticated } from './errors.js';
import { MAX_TOKEN_CHARACTERS } from './header-size.js';
import type { Issuer, SigningAlgorithm, SigningKey } from './issuer.js';
import { isLabel } from './rules.js';

export interface TokenRules extends ClaimRules {
  readonly issuer: string;
  readonly audience: string;
  /** The claim that must have the audience. Default: 'aud'. */
  readonly audienceClaim?: string | undefined;
}

/** Tolerance for clock skew. */
const TOLERANCE_MS = 30_000;
/** A subject is often an opaque id, so the first of these claims names the user. */
const NAME_CLAIMS = ['preferred_username', 'email', 'name'];
const MAX_SUBJECT = 128;

type Verify = (token: string) => Readonly<Record<string, unknown>>;
type Header = { readonly alg?: unknown; readonly kid?: unknown };

function load(): typeof import('fast-jwt') {
  try {
    return require('fast-jwt') as typeof import('fast-jwt');
  } catch (error) {
    throw loadError(error);
  }
}

export class Tokens {
  readonly #rules: TokenRules;
  readonly #issuer: Issuer;
  readonly #jwt = load();
  readonly #decode = this.#jwt.createDecoder({ complete: true }) as (token: string) => { readonly header: Header };
  readonly #verifiers = new WeakMap<SigningKey, Verify>();

  constructor(rules: TokenRules, issuer: Issuer) {
    this.#rules = rules;
    this.#issuer = issuer;
  }

  /** Rejects with UNAUTHENTICATED, or ISSUER_UNAVAILABLE. */
  async principal(token: string): Promise<Principal> {
    if (token.length > MAX_TOKEN_CHARACTERS)
      throw Unauthenticated(`the token is longer than ${MAX_TOKEN_CHARACTERS} characters`);
    const { alg, kid } = this.#headerOf(token);
    const key = await this.#keyOf(token, alg, kid);
    return this.#principalOf(this.#verified(token, key));
  }

  /** Keys come only from the issuer's list, never from the token: 'jku', 'x5u' and 'jwk' in its header are ignored. */
  async #keyOf(token: string, alg: unknown, kid: unknown): Promise<SigningKey> {
    // The type of the key decides which algorithms are allowed, not the token: otherwise a public key could be used as a secret for HS256,
    // or 'none' accepted.
    const isFor = ({ algorithms }: SigningKey): boolean => algorithms.includes(alg as SigningAlgorithm);
    if (kid === undefined) {
      // A token may omit `kid` if the issuer has a single key. If it has several, as during a rotation, the signature
      // decides.
      const key = await this.#issuer.key((one) => isFor(one) && this.#isSignedWith(token, one));
      if (key === undefined)
        throw Unauthenticated('the token has no key id (kid), and no key of its issuer matches its signature');
      return key;
    }
    if (typeof kid !== 'string' || kid.length > 256)
      throw Unauthenticated('the key id (kid) of the token is not valid');
    const key = await this.#issuer.key(({ id }) => id === kid);
    if (key === undefined) throw Unauthenticated('the token is signed with a key that its issuer does not have');
    if (!isFor(key)) throw Unauthenticated('the algorithm of the token does not match its key');
    return key;
  }

  #headerOf(token: string): Header {
    try {
      return this.#decode(token).header;
    } catch {
      throw Unauthenticated('the credentials are neither an API key nor a well-formed token');
    }
  }

  #verified(token: string, key: SigningKey): Readonly<Record<string, unknown>> {
    try {
      return this.#verifierOf(key)(token);
    } catch (error) {
      throw Unauthenticated(describeTokenError(error as TokenError), { cause: error });
    }
  }

  /** Checks the signature only; the claims are verified later. */
  #isSignedWith(token: string, key: SigningKey): boolean {
    try {
      this.#verifierOf(key)(token);
      return true;
    } catch (error) {
      return (error as TokenError).code !== 'FAST_JWT_INVALID_SIGNATURE';
    }
  }

  #verifierOf(key: SigningKey): Verify {
    let verify = this.#verifiers.get(key);
    if (verify === undefined) {
      const { issuer } = this.#rules;
      verify = this.#jwt.createVerifier({
        key: key.key.export({ type: 'spki', format: 'pem' }),
        algorithms: [...key.algorithms],
        allowedIss: issuer,
        requiredClaims: ['iss', 'exp', 'sub'],
        clockTolerance: TOLERANCE_MS,
        // Verifying signatures is expensive, so results are cached. The expiry is checked each time.
        cache: 1000,
        cacheTTL: 10_000,
      }) as Verify;
      this.#verifiers.set(key, verify);
    }
    return verify;
  }

  #principalOf(claims: Readonly<Record<string, unknown>>): Principal {
    this.#checkAudience(claims);
    const { sub, exp } = claims;
    if (typeof sub !== 'string' || sub === '' || sub.length > MAX_SUBJECT)
      throw Unauthenticated(`the token's subject is not a string of 1 to ${MAX_SUBJECT} characters`);
    const label = NAME_CLAIMS.map((name) => claims[name]).find(isLabel);
    return {
      id: sub,
      kind: 'token',
      ...(label !== undefined && { label }),
      ...rightsOf(claims, this.#rules),
      // Always a number: tokens without it are refused.
      expiresAt: Number(exp) * 1000 + TOLERANCE_MS,
    };
  }

  #checkAudience(claims: Readonly<Record<string, unknown>>): void {
    const { audience, audienceClaim = 'aud' } = this.#rules;
    const given = at(claims, audienceClaim);
    if (given === undefined)
      throw Unauthenticated(`the token lacks the claim '${audienceClaim}' (see MUSTER_OIDC_AUDIENCE_CLAIM)`);
    if (![given].flat().includes(audience)) throw Unauthenticated('the token is for another audience');
  }
}

function describeTokenError({ code }: TokenError): string {
  switch (code) {
    case 'FAST_JWT_EXPIRED':
      return 'the token has expired';
    case 'FAST_JWT_INACTIVE':
      return 'the token is not valid yet';
    case 'FAST_JWT_INVALID_CLAIM_VALUE':
      return 'the token is from another issuer';
    case 'FAST_JWT_MISSING_REQUIRED_CLAIM':
      return "the token lacks one of the claims 'iss', 'exp' and 'sub'";
    case 'FAST_JWT_INVALID_SIGNATURE':
      return "the token's signature is invalid";
    default:
      return 'the token cannot be verified';
  }
}
