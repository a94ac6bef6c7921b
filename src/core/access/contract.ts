// The roles and identity of HTTP callers. Used by authentication, by routes to declare the role they need, and by the
// journal.
import { z } from 'zod';
import { agentName, limitKey, name } from '../../base/names.js';
import { MAX_CAPABILITIES } from '../registry/contract.js';

/**
 * guest: only calls exposed capabilities, which a viewer may not. viewer: reads. agent: does both, acts as an agent
 * under its own id, submits tasks and sends requests. operator: also operates the fleet. admin: also performs
 * irreversible actions and manages access.
 */
export const ROLES = ['guest', 'viewer', 'agent', 'operator', 'admin'] as const;
export type Role = (typeof ROLES)[number];
export const role = z.enum(ROLES);

/** Stands for any capability. */
export const ANY = '*';
/** The capabilities that an agent may offer: a list of names, or only ANY. */
export const bound = z.union([z.tuple([z.literal(ANY)]), z.array(name).min(1).max(MAX_CAPABILITIES)]);

const MAX_TENANTS = 100;

/** Restricts credentials to the work of some tenants, of some capabilities, or both. An empty list allows nothing. */
export const scope = z.strictObject({
  tenants: z.array(limitKey).max(MAX_TENANTS).readonly().optional(),
  capabilities: z.array(name).max(MAX_CAPABILITIES).readonly().optional(),
  any_capability: z.literal(true).optional().meta({
    description:
      "Without this or `capabilities`, a tenant's credentials start only exposed capabilities, and an agent's reach only those that it may offer.",
  }),
  may_leave: z
    .literal(true)
    .optional()
    .meta({ description: 'The caller may export and erase its tenants, whatever its role.' }),
});
export type Scope = z.infer<typeof scope> & {
  /** Nobody has stated this scope: it consists of the capabilities that an agent may offer. See scopeOfCaller(). */
  readonly isImplied?: true;
  /** For a tenant's request: the capabilities that are exposed at the moment. */
  readonly exposed?: readonly string[];
};

/** An authenticated caller. */
export interface Principal {
  /**
   * A key's id or a token's subject: stable, and unique within its kind. Never the credential itself, because it is
   * written to the journal and logs.
   */
  readonly id: string;
  /** key: an API key. token: a signed token. local: no credentials, since only this machine can reach the port. */
  readonly kind: 'key' | 'token' | 'local';
  /** The label of an API key, or the user name in a token. It is for display, and need not be unique. */
  readonly label?: string;
  readonly roles: readonly Role[];
  /** For the role 'agent': the one agent that the caller may act for. */
  readonly agent?: string;
  /** When the credentials expire, in ms since 1970. Undefined: unknown or never. */
  readonly expiresAt?: number;
  /** The capabilities that the agent may offer. undefined: any. */
  readonly capabilities?: readonly string[];
  /** undefined: the role applies to all work, and to the fleet itself. */
  readonly scope?: Scope;
  /** Set for the holder of a stream token, who has no role. */
  readonly stream?: StreamGrant;
}

/** What a stream token opens. */
export interface StreamGrant {
  readonly task: string;
  /** When the task was submitted, in ms since 1970. Its id may be used again after the task has been deleted. */
  readonly submittedAt: number;
  readonly tree: boolean;
  /** What the holder is not shown. Never empty. */
  readonly hide?: readonly ('reasoning' | 'tool-results' | 'sub-agents')[];
  /** The scope of the credentials that created it. */
  readonly scope?: Scope | undefined;
  /** In ms since 1970. */
  readonly expiresAt: number;
}

/** The agents that may change an object. Operators may change every object. */
export interface Owners {
  readonly agents: readonly string[];
  /** Also any agent whose credentials list this capability by name. */
  readonly capability?: string;
  /** A description of the owners for the error message. */
  readonly are: string;
}

/** For display. Callers without a role are refused before it is shown. */
export const highestRole = (roles: readonly Role[]): Role => ROLES.findLast((one) => roles.includes(one)) ?? ROLES[0];

/** The response of `GET /api/v1/me`. */
export const caller = z.strictObject({
  name: z.string().meta({ description: 'The name of the caller in the journal.' }),
  label: z.string().optional().meta({ description: 'The label of the API key, or the user name in the token.' }),
  kind: z.enum(['key', 'token', 'local']).meta({
    description: 'key: with an API key. token: with a token. local: without credentials, from the same machine.',
  }),
  role,
  agent: agentName.optional().meta({ description: 'The one agent that the caller may act for.' }),
  capabilities: z.array(name).readonly().optional().meta({
    description: 'The capabilities that this agent may offer. Absent if it may offer any.',
  }),
  scope: scope.optional().meta({
    description: 'The tenants and capabilities whose work the caller may see and change. Absent if there is no limit.',
  }),
  expires_at: z
    .string()
    .optional()
    .meta({ description: 'When the credentials expire. Absent if they do not expire or the time is unknown.' }),
  open: z.boolean().meta({ description: 'Whether the caller would also be accepted without credentials.' }),
});
export type CallerInfo = z.infer<typeof caller>;
