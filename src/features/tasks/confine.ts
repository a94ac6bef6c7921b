// What scoped credentials may submit. TaskCommands passes every task through confine().
import { InvalidInput } from '../../base/errors/errors.js';
import { Forbidden } from '../../base/errors/http-errors.js';
import { validate } from '../../base/validation/validate.js';
import type { Scope } from '../access/contract.js';
import { forbiddenCapability, tenantWithin } from '../access/rules.js';
import { lockNames, orderKey, type SingleTaskSpec, uniqueness } from './contract.js';
import { RUN_PATTERN } from './rules/of-pattern.js';
import { undoneBy } from './rules/of-workflow.js';

const WHAT = 'Submitting this task';

/** The fleet's name for a key that a tenant chose. A tenant's name has no slash, so two tenants never share one. */
export const keyOfTenant = (tenant: string, key: string): string => `${tenant}/${key}`;

/**
 * The task as it is stored for a caller with this scope: it belongs to one of the caller's tenants, and so do the keys
 * that it names. Throws FORBIDDEN or INVALID_INPUT.
 */
export function confine<Spec extends SingleTaskSpec>(spec: Spec, scope: Scope | undefined): Spec {
  if (scope === undefined) return spec;
  const { capability, unique, order_key, locks } = spec;
  const why = forbiddenCapability(scope.capabilities, [capability]) ?? (scope.tenants && sharedUse(spec, scope));
  if (why !== undefined) throw Forbidden(WHAT, why);
  const tenant = tenantWithin(scope, spec.tenant, WHAT);
  if (tenant === undefined || scope.tenants === undefined) return spec;
  const own = (key: string): string => keyOfTenant(tenant, key);
  const withPrefix = `The task, with the prefix '${own('')}' before its keys,`;
  return {
    ...spec,
    tenant,
    unique: unique && { ...unique, key: validate(uniqueness.shape.key, own(unique.key), withPrefix) },
    order_key: order_key && validate(orderKey, own(order_key), withPrefix),
    locks:
      locks &&
      validate(
        lockNames,
        locks.map((lock) => lock.replace(':', `:${own('')}`)),
        withPrefix,
      ),
  };
}

/** How the task would reach something that all tenants share, or undefined if it does not. */
function sharedUse({ capability, limits = [], parameters }: SingleTaskSpec, scope: Scope): string | undefined {
  if (limits.length > 0)
    return "all tenants share the keys of limits; omit 'limits', as those of the tenant apply anyway";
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
