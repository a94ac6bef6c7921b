// What scoped credentials may submit. Submissions passes every task through confine().

import { InvalidInput } from '../../../base/errors/errors.js';
import { Forbidden } from '../../../base/errors/http-errors.js';
import { validate } from '../../../base/validation/validate.js';
import type { Scope } from '../../access/contract.js';
import { forbiddenStart, statedScope, tenantWithin } from '../../access/rules.js';
import { orderKey, type SingleTaskSpec, uniqueness } from '../../tasks/contract.js';
import type { Policies } from '../policy.js';
import type { Origin } from '../task/origin.js';
import { RUN_PATTERN } from '../task/rules/of-pattern.js';
import { undoneBy } from '../task/rules/of-workflow.js';

const WHAT = 'Submitting this task';

/** The fleet's name for a key that a tenant chose. A tenant's name has no slash, so two tenants never share one. */
export const keyOfTenant = (tenant: string, key: string): string => `${tenant}/${key}`;

type Keyed = Pick<SingleTaskSpec, 'unique' | 'order_key'>;

/** Replaces the keys of a tenant's task with those that are given. Throws INVALID_INPUT if one is too long. */
export function withKeys<Spec extends Keyed>(tenant: string, spec: Spec, unique?: string, order?: string): Spec {
  const what = `The task, with the prefix '${keyOfTenant(tenant, '')}' before its keys,`;
  return {
    ...spec,
    ...(unique && { unique: { ...spec.unique, key: validate(uniqueness.shape.key, unique, what) } }),
    ...(order && { order_key: validate(orderKey, order, what) }),
  };
}

/** The task with the tenant's own unique key and order key. Throws INVALID_INPUT if one becomes too long. */
export function withKeysOf<Spec extends Keyed>(tenant: string, spec: Spec): Spec {
  const { unique, order_key } = spec;
  return withKeys(tenant, spec, unique && keyOfTenant(tenant, unique.key), order_key && keyOfTenant(tenant, order_key));
}

/**
 * The task as it is stored for a caller with this scope: it belongs to one of the caller's tenants, and so do the keys
 * that it names. Throws FORBIDDEN or INVALID_INPUT.
 */
export function confine<Spec extends SingleTaskSpec>(spec: Spec, scope: Scope | undefined, policies: Policies): Spec {
  if (scope === undefined) return spec;
  const tenant = scope.tenants && tenantWithin(scope, spec.tenant, WHAT);
  const why = forbiddenStart(scope, [spec.capability]) ?? (tenant && sharedUse(spec, tenant, scope, policies));
  if (why !== undefined) throw Forbidden(WHAT, why);
  return tenant === undefined ? spec : withKeysOf(tenant, { ...spec, tenant });
}

/**
 * The scope that a submission must stay in. The subtasks of an agent's own task are within an implied scope, whatever
 * their capability. That is not so for the children of a payer, which the agent only names.
 */
export const scopeOfSubmission = ({ scope, parent, payer }: Origin): Scope | undefined =>
  parent === undefined || parent === payer ? scope : statedScope(scope);

/** How the task would reach something that all tenants share, or undefined if it does not. */
function sharedUse(spec: SingleTaskSpec, tenant: string, scope: Scope, policies: Policies): string | undefined {
  for (const policy of policies) {
    const shared = policy.sharedUse?.(spec, tenant);
    if (shared !== undefined) return shared;
  }
  const { capability, parameters } = spec;
  if (undoneBy(parameters) !== undefined) return "the input field '$undo' is reserved";
  if (capability === RUN_PATTERN && scope.capabilities === undefined)
    return `a pattern can name any capability, lock or vote, so a tenant's scope must list '${RUN_PATTERN}'`;
  return undefined;
}

/** Throws INVALID_INPUT if a tenant's caller has chosen an id, with which it could find or block those of others. */
export function refuseChosenId(scope: Scope | undefined, id: string | undefined): void {
  if (id !== undefined && scope?.tenants !== undefined)
    throw InvalidInput(
      'The id',
      'all tenants share ids, so a tenant cannot choose one; send an idempotency key instead',
    );
}
