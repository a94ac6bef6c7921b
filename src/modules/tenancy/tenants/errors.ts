// Errors of tenants.
import { defineError } from '../../../base/errors/muster-error.js';

export const TenantNotFound = defineError(
  'TENANT_NOT_FOUND',
  { status: 404, retryable: false },
  (tenant: string) =>
    `The tenant '${tenant}' has not been created. 'muster tenant list' shows the tenants; 'muster tenant create' creates one.`,
);
export const TenantExists = defineError(
  'TENANT_EXISTS',
  { status: 409, retryable: false },
  (tenant: string) =>
    `The tenant '${tenant}' exists with another budget or other limits, so nothing was changed. To change them, run 'muster tenant set ${tenant}'.`,
);
export const ErasureNotFound = defineError(
  'ERASURE_NOT_FOUND',
  { status: 404, retryable: false },
  (tenant: string) =>
    `No erasure of the tenant '${tenant}' has run in the last 7 days. 'muster journal --action tenant.erase' lists earlier ones.`,
);
