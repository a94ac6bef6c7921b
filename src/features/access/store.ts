// The authentication interface, which identifies the sender of a request, and the store of stream tokens.
import type { Principal, StreamGrant } from './contract.js';

/** The parts of a request that identify its sender. */
export interface Credentials {
  /** As Node provides them, with lower-case names. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The sender's IP address. */
  readonly address: string;
}

/** Called for every request, possibly concurrently, so expensive results are cached for a few seconds. */
export interface Authenticator {
  /**
   * Rejects with UNAUTHENTICATED for missing, unknown, expired or revoked credentials. The message gives the cause, and
   * never contains the credentials. Fails closed with STORE_UNAVAILABLE if they cannot be verified.
   */
  authenticate(credentials: Credentials): Promise<Principal>;
}

/** The grants of stream tokens, by the token's digest. Both methods reject with STORE_UNAVAILABLE. */
export interface StreamTokenStore {
  /** The grant is deleted after `keepMs`. */
  put(digest: string, grant: StreamGrant, keepMs: number): Promise<void>;
  find(digest: string): Promise<StreamGrant | undefined>;
}
