// Which record a name means for a tenant. Every feature that finds a record by a name of the caller's choice asks here.
//
// Invariant: a name never finds another tenant's record. A record without a tenant is shared, and so are limits and
// locks. A caller without a tenant is an operator, and reaches every record by its stored name.
import { hash } from 'node:crypto';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { show } from '../../../base/names.js';
import { IdempotencyConflict } from '../task/errors.js';
import { keyOfTenant } from './confine.js';

export interface Owned {
  readonly tenant?: string | undefined;
}

interface Kind {
  /** The stored name of a tenant's own record. Unset if the name is the same for the whole installation. */
  readonly own?: (tenant: string, name: string) => string;
  /** Default: INVALID_INPUT. */
  readonly error?: Pick<typeof InvalidInput, 'code' | 'traits'>;
  readonly remedy?: string;
  /** A tenant does not use a record without a tenant either. */
  readonly isNeverShared?: true;
}

/** The name that scoped credentials use too. */
const prefixed = (tenant: string, name: string): string =>
  name.startsWith(keyOfTenant(tenant, '')) ? name : keyOfTenant(tenant, name);

/** For names with few allowed characters. The result has at most 40. */
const suffixed = (tenant: string, name: string): string =>
  `${name.slice(0, 23)}-${hash('sha256', keyOfTenant(tenant, name), 'hex').slice(0, 16)}`;

/** A Redis pattern that matches suffixed() for every tenant. */
export const suffixedPattern = (name: string): string => `${name.slice(0, 23)}-${'[0-9a-f]'.repeat(16)}`;

const KINDS = {
  // The start of the key selects the partition.
  'idempotency key': { own: (tenant, key) => `${key}/#${tenant}`, error: IdempotencyConflict },
  // The result of an operator's task may cover all tenants.
  'unique key': { own: prefixed, isNeverShared: true },
  'order key': { own: prefixed },
  conversation: { own: prefixed },
  session: { own: suffixed },
  schedule: { own: suffixed },
  trigger: { own: suffixed },
  'sync point': { own: suffixed },
  'graph thread': { remedy: 'give MusterSaver { perTenant: true } for separate threads, or false to share them' },
  id: { error: IdempotencyConflict },
  workflow: {},
  thread: {},
  vote: {},
} as const satisfies Record<string, Kind>;

export type NameKind = keyof typeof KINDS;
export const NAME_KINDS = Object.keys(KINDS) as NameKind[];
type Separable = { [K in NameKind]: (typeof KINDS)[K] extends { own: unknown } ? K : never }[NameKind];

/** The field to spread into a record. */
export const ownedBy = (tenant: string | undefined): { tenant?: string } => (tenant === undefined ? {} : { tenant });

export const isForeign = (record: Owned | undefined, { tenant }: Owned): boolean =>
  tenant !== undefined && (record?.tenant ?? tenant) !== tenant;

/** It does not name the other tenant, because this one may read the error. */
export function nameTaken(kind: NameKind, name: string, details?: Record<string, string>): MusterError {
  const { own, error = InvalidInput, remedy }: Kind = KINDS[kind];
  const separate = 'choose another name';
  const next = remedy ?? (own === undefined ? "use an id of this tenant's own" : separate);
  const message = `The ${kind} ${show(name)} belongs to another tenant: ${next}.`;
  return new MusterError(error.code, error.traits, message, { details });
}

/** Returns the record that the name has found, or throws if it is another tenant's. */
export function requireOwn<Found extends Owned | undefined>(
  kind: NameKind,
  name: string,
  record: Found,
  caller: Owned,
): Found {
  if (isForeign(record, caller)) throw nameTaken(kind, name);
  return record;
}

/** The name under which a new record is stored. */
export const newName = (kind: Separable, name: string, caller: Owned): string =>
  caller.tenant === undefined ? name : KINDS[kind].own(caller.tenant, name);

/**
 * The name under which the caller's record is stored, or will be. An existing record without the tenant in its name is
 * found too: an operator, or work of level 0.2, has stored it. Another tenant may take the name concurrently, so a
 * caller whose write then finds a record must pass it to requireOwn().
 */
export async function storedName(
  kind: Separable,
  name: string,
  caller: Owned,
  find: (stored: string) => Promise<Owned | undefined>,
): Promise<string> {
  if (caller.tenant === undefined) return name;
  const names = [...new Set([KINDS[kind].own(caller.tenant, name), name])];
  const records = await Promise.all(names.map(find));
  const { isNeverShared }: Kind = KINDS[kind];
  const mayUse = (record: Owned): boolean =>
    isNeverShared ? record.tenant === caller.tenant : !isForeign(record, caller);
  const usable = names.find((_, i) => records[i] !== undefined && mayUse(records[i]));
  const stored = usable ?? newName(kind, name, caller);
  requireOwn(kind, name, records[names.indexOf(stored)], caller);
  return stored;
}
