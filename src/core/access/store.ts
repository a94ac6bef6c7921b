// The authentication interface, which identifies the sender of a request, and the stores of credentials.
import { z } from 'zod';
import type { ExpiringStore } from '../../base/expiring.js';
import { agentName } from '../../base/names.js';
import { bound, type Principal, role, type StreamGrant, scope } from './contract.js';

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

/** The grants of stream tokens, by the token's digest. */
export type StreamTokenStore = ExpiringStore<StreamGrant>;

/** The stored record of a key. Times are ISO 8601. */
export const keyRecord = z.strictObject({
  id: z.string(),
  /** A description of the key's purpose. */
  label: z.string(),
  role,
  /** The one agent that its holder may act for. */
  agent: agentName.optional(),
  /** The capabilities that this agent may offer. */
  capabilities: bound.optional(),
  /** Versions without scopes reject a key that has one. */
  scope: scope.optional(),
  digest: z.string(),
  /** The secret before the last rotation, and until when it is still valid. */
  previous: z.strictObject({ digest: z.string(), until: z.string() }).optional(),
  created_at: z.string(),
  created_by: z.string(),
  rotated_at: z.string().optional(),
  expires_at: z.string().optional(),
  revoked_at: z.string().optional(),
});
export type KeyRecord = z.infer<typeof keyRecord>;

export const isKeyOf = ({ scope }: KeyRecord, tenant: string | undefined): boolean =>
  tenant === undefined || (scope?.tenants?.length === 1 && scope.tenants[0] === tenant);

export interface KeyStore {
  /** undefined: there is no such key, or its record has fields that this version does not know. Rejects with STORE_UNAVAILABLE. */
  find(id: string): Promise<KeyRecord | undefined>;
  /** With `tenant`: only the keys that are for that tenant alone. */
  list(tenant?: string): Promise<readonly KeyRecord[]>;
  /** Resolves to false unless the stored record equals `before` (undefined: no record). */
  replace(before: KeyRecord | undefined, after: KeyRecord): Promise<boolean>;
}
