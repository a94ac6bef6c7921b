// Creates, rotates and revokes API keys. Each action is written to the journal first, and does not happen if that write
// fails.

import { InvalidInput } from '../../base/errors/errors.js';
import { agentName } from '../../base/names.js';
import { type Clock, isoTime, type Names } from '../../base/time/clock.js';
import { validate } from '../../base/validation/validate.js';
import type { Journal } from '../journal/store.js';
import { MAX_CAPABILITIES } from '../registry/contract.js';
import { ANY, bound, type Role, type Scope, scope as scopeSchema } from './contract.js';
import { KeyNotFound } from './errors.js';
import { isLabel } from './rules.js';
import { KEY_ID, newSecret } from './secret.js';
import type { KeyRecord, KeyStore } from './store.js';

export interface KeyRequest {
  readonly role: Role;
  readonly label: string;
  /** Required for the role 'agent', and only allowed there. */
  readonly agent?: string | undefined;
  /**
   * The capabilities that the agent may offer, or ['*'] for any. Required for the role 'agent', so that an omission
   * cannot grant all of them, and not allowed for other roles.
   */
  readonly capabilities?: readonly string[] | undefined;
  /** Restricts the key to the work of some tenants or capabilities. The capabilities may be ['*'] for any. */
  readonly scope?: Pick<Scope, 'tenants' | 'capabilities' | 'may_leave'> | undefined;
  /** undefined: the key does not expire. */
  readonly expiresInMs?: number | undefined;
}

/** The parts of a key's record that may be shown. */
export type KeyView = Omit<KeyRecord, 'digest' | 'previous'> & {
  readonly state: 'valid' | 'expired' | 'revoked';
  readonly previous_until?: string;
};

export interface ApiKeysDeps {
  readonly store: KeyStore;
  readonly journal: Journal;
  readonly clock: Clock;
  readonly names: Names;
  /** The actor for the journal and the key's record. */
  readonly actor: string;
}

const ID_LENGTH = 10;
/** An attempt fails if another process changes the key concurrently. */
const REVOKE_TRIES = 20;
const BOUND = `1 to ${MAX_CAPABILITIES} capabilities by name, or '${ANY}' alone for any`;

export class ApiKeys {
  readonly #deps: ApiKeysDeps;

  constructor(deps: ApiKeysDeps) {
    this.#deps = deps;
  }

  /**
   * Resolves to the record and the key itself, which is never shown again. Rejects with INVALID_INPUT or
   * STORE_UNAVAILABLE.
   */
  async create(request: KeyRequest): Promise<{ readonly record: KeyView; readonly key: string }> {
    const { store, clock, names, actor } = this.#deps;
    if (!isLabel(request.label)) throw InvalidInput('The label', 'use 1 to 80 printable characters');
    // A tenant's key cannot act as an agent, so it needs neither an agent nor capabilities.
    const isOfAgent =
      request.role === 'agent' &&
      (request.scope?.tenants === undefined || (request.agent ?? request.capabilities) !== undefined);
    if (isOfAgent && !agentName.safeParse(request.agent).success)
      throw InvalidInput('The key', "a key with the role 'agent' is bound to one agent; specify its id");
    const capabilities = bound.safeParse(request.capabilities).data;
    if (isOfAgent && capabilities === undefined)
      throw InvalidInput('The key', `a key with the role 'agent' needs the capabilities of its agent: ${BOUND}`);
    if (request.role !== 'agent' && (request.agent !== undefined || request.capabilities !== undefined))
      throw InvalidInput(
        'The key',
        `role '${request.role}' is not bound to an agent; use role 'agent', or --only to restrict the key to capabilities`,
      );
    const scope = scopeOf(request);
    const id = names.name(ID_LENGTH);
    const secret = newSecret(id);
    const now = clock.now();
    const record: KeyRecord = {
      id,
      label: request.label,
      role: request.role,
      agent: request.agent,
      capabilities,
      scope,
      digest: secret.digest,
      created_at: isoTime(now),
      created_by: actor,
      ...(request.expiresInMs === undefined ? {} : { expires_at: isoTime(now + request.expiresInMs) }),
    };
    const { label, role, agent, expires_at } = record;
    await this.#record('key.create', id, 'done', { label, role, agent, capabilities, scope, expires_at });
    if (!(await store.replace(undefined, record))) throw InvalidInput('The key', 'its id is already in use; try again');
    return { record: viewOf(record, now), key: secret.key };
  }

  async list(): Promise<readonly KeyView[]> {
    const now = this.#deps.clock.now();
    return (await this.#deps.store.list()).map((record) => viewOf(record, now));
  }

  /** Creates a new secret for the same id; the old one stays valid for `graceMs`. Rejects with KEY_NOT_FOUND, INVALID_INPUT. */
  async rotate(id: string, graceMs: number): Promise<{ readonly record: KeyView; readonly key: string }> {
    const { clock, store } = this.#deps;
    const before = await this.#find(id);
    const now = clock.now();
    const { state } = viewOf(before, now);
    if (state !== 'valid') throw InvalidInput('The key', `'${id}' is ${state}; create a new one`);
    const secret = newSecret(id);
    const until = isoTime(now + graceMs);
    const after: KeyRecord = {
      ...before,
      digest: secret.digest,
      previous: { digest: before.digest, until },
      rotated_at: isoTime(now),
    };
    await this.#record('key.rotate', id, 'done', { previous_until: until });
    if (!(await store.replace(before, after))) return this.#lost('key.rotate', id);
    return { record: viewOf(after, now), key: secret.key };
  }

  /** All processes reject the key within a few seconds. Idempotent. */
  async revoke(id: string, reason: string): Promise<KeyView> {
    const { clock, store } = this.#deps;
    for (let tries = 0; tries < REVOKE_TRIES; tries++) {
      const before = await this.#find(id);
      const now = clock.now();
      if (before.revoked_at !== undefined) return viewOf(before, now);
      const { previous: _, ...rest } = before;
      const after: KeyRecord = { ...rest, revoked_at: isoTime(now) };
      if (tries === 0) await this.#record('key.revoke', id, 'done', {}, reason);
      // A concurrent rotation must not prevent the revocation.
      if (await store.replace(before, after)) return viewOf(after, now);
    }
    return this.#lost('key.revoke', id);
  }

  async #find(id: string): Promise<KeyRecord> {
    const record = KEY_ID.test(id) ? await this.#deps.store.find(id) : undefined;
    if (record === undefined) throw KeyNotFound(id);
    return record;
  }

  /** Records in the journal that the action just recorded did not happen. */
  async #lost(action: string, id: string): Promise<never> {
    const why = 'was changed by another process at the same time';
    await this.#record(action, id, `not done: it ${why}`, {});
    throw InvalidInput('The key', `'${id}' ${why}; check it and try again`);
  }

  async #record(
    action: string,
    object: string,
    outcome: string,
    details: Record<string, unknown>,
    reason?: string,
  ): Promise<void> {
    const { journal, actor } = this.#deps;
    const why = reason === undefined ? {} : { reason };
    await journal.append({ actor, action, object, outcome, details, ...why });
  }
}

/** Throws INVALID_INPUT for a scope with which the key could do nothing, or not what its role is for. */
function scopeOf({ scope: given, capabilities: offered = [] }: KeyRequest): Scope | undefined {
  const isAny = given?.capabilities?.length === 1 && given.capabilities[0] === ANY;
  const stated = isAny ? { ...given, capabilities: undefined, any_capability: true } : given;
  const scope = validate(scopeSchema, stated ?? {}, 'The scope');
  const { tenants, capabilities } = scope;
  if (tenants?.length === 0 || capabilities?.length === 0)
    throw InvalidInput('The scope', 'an empty list allows nothing; omit it');
  if (scope.may_leave && tenants === undefined)
    throw InvalidInput('The scope', '--may-leave applies only to the key of a tenant; add --tenant');
  const beyond = offered.find((name) => capabilities?.includes(name) === false);
  if (beyond !== undefined)
    throw InvalidInput('The scope', `it must include every capability that the agent may offer, but lacks '${beyond}'`);
  return tenants === undefined && capabilities === undefined && !isAny ? undefined : scope;
}

export function viewOf({ digest: _, previous, ...record }: KeyRecord, now: number): KeyView {
  const isExpired = record.expires_at !== undefined && Date.parse(record.expires_at) <= now;
  const state = record.revoked_at !== undefined ? 'revoked' : isExpired ? 'expired' : 'valid';
  const isTaken = previous !== undefined && Date.parse(previous.until) > now;
  return { ...record, state, ...(isTaken ? { previous_until: previous.until } : {}) };
}
