// Verifies the signature, issuer, audience and validity period of OpenID Connect tokens (JWT), and extracts the
// principal.
import type { TokenError } from 'fast-jwt';
import { AGENT_PATTERN } from '../../base/names.js';
import { loadError } from '../../base/process/packages.js';
import { ANY, type Principal, ROLES, type Role } from './contract.js';
import { Unauthenticated } from './errors.js';
import type { Issuer, SigningAlgorithm, SigningKey } from './issuer.js';
import { isLabel } from './rules.js';

export interface TokenRules {
  readonly issuer: string;
  readonly audience: string;
  /** The claim with the roles, or a path into claims, such as 'realm_access.roles'. */
  readonly rolesClaim: string;
  /** The claim with the agent that the bearer may act for. */
  readonly agentClaim: string;
  /** The claim with the capabilities that this agent may offer. */
  readonly capabilitiesClaim: string;
}

/** Tolerance for clock skew. */
const TOLERANCE_MS = 30_000;
const MAX_CHARACTERS = 8192;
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
    if (token.length > MAX_CHARACTERS) throw Unauthenticated(`the token is longer than ${MAX_CHARACTERS} characters`);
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
      const { issuer, audience } = this.#rules;
      verify = this.#jwt.createVerifier({
        key: key.key.export({ type: 'spki', format: 'pem' }),
        algorithms: [...key.algorithms],
        allowedIss: issuer,
        allowedAud: audience,
        requiredClaims: ['iss', 'aud', 'exp', 'sub'],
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
    const { sub, exp } = claims;
    if (typeof sub !== 'string' || sub === '' || sub.length > MAX_SUBJECT)
      throw Unauthenticated(`the token's subject is not a string of 1 to ${MAX_SUBJECT} characters`);
    const agent = at(claims, this.#rules.agentClaim);
    const isAgent = typeof agent === 'string' && AGENT_PATTERN.test(agent);
    const label = NAME_CLAIMS.map((name) => claims[name]).find(isLabel);
    return {
      id: sub,
      kind: 'token',
      ...(label !== undefined && { label }),
      roles: rolesOf(at(claims, this.#rules.rolesClaim)),
      ...(isAgent ? { agent } : {}),
      // Always a number: tokens without it are refused.
      expiresAt: Number(exp) * 1000 + TOLERANCE_MS,
      ...allowedCapabilitiesOf(at(claims, this.#rules.capabilitiesClaim)),
    };
  }
}

/**
 * The value at a path of claim names. A name may itself contain dots, as in 'https://example.com/roles', so the longest name that leads to
 * a value is used. Reads own properties only, so that a path through '__proto__' finds nothing.
 */
function at(claims: unknown, path: string): unknown {
  if (typeof claims !== 'object' || claims === null) return undefined;
  for (let end = path.length; end > 0; end = path.lastIndexOf('.', end - 1)) {
    const name = path.slice(0, end);
    if (!Object.hasOwn(claims, name)) continue;
    const claim = (claims as Record<string, unknown>)[name];
    const value = end === path.length ? claim : at(claim, path.slice(end + 1));
    if (value !== undefined) return value;
  }
  return undefined;
}

/**
 * The claim is a list, or a space-separated string like OAuth scopes, of 'viewer' or 'muster:viewer'. Unknown roles
 * belong to other applications and are ignored.
 */
function rolesOf(claim: unknown): readonly Role[] {
  const given = listOf(claim);
  return ROLES.filter((role) => given.includes(role) || given.includes(`muster:${role}`));
}

/** Without the claim the agent may offer any capability; with an unreadable one, none. */
function allowedCapabilitiesOf(claim: unknown): { readonly capabilities?: readonly string[] } {
  const given = listOf(claim);
  if (claim === undefined || given.includes(ANY)) return {};
  return { capabilities: given.filter((one) => typeof one === 'string') };
}

const listOf = (claim: unknown): readonly unknown[] =>
  typeof claim === 'string' ? claim.split(' ') : Array.isArray(claim) ? claim : [];

function describeTokenError({ code }: TokenError): string {
  switch (code) {
    case 'FAST_JWT_EXPIRED':
      return 'the token has expired';
    case 'FAST_JWT_INACTIVE':
      return 'the token is not valid yet';
    case 'FAST_JWT_INVALID_CLAIM_VALUE':
      return 'the token is from another issuer or for another audience';
    case 'FAST_JWT_MISSING_REQUIRED_CLAIM':
      return "the token lacks one of the claims 'iss', 'aud', 'exp' and 'sub'";
    case 'FAST_JWT_INVALID_SIGNATURE':
      return "the token's signature is invalid";
    default:
      return 'the token cannot be verified';
  }
}
