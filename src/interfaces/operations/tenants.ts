// Operations on tenants.
import { z } from 'zod';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { createdTenant, newTenant, tenant, tenantChanges, tenantName } from '../../core/ports/tenants/contract.js';
import { Tenants } from '../../modules/tenancy/tenants/client.js';
import { describeTenants, readTenant, settingsOfTenant } from '../../modules/tenancy/tenants/read.js';
import { type BaseCaller, sdkOperation, storeQuery } from './definition.js';
import type { Change } from './journaled.js';
import { OF_TENANT } from './scoping.js';

const stored = gives('Tenant', tenant);
const params = z.strictObject({ tenant: tenantName });

const tenantsFor = ({ instance, identity }: BaseCaller['client']) => new Tenants(instance, identity);

export const tenantChange = (action: string, name: string): Change => ({
  action,
  object: name,
  state: (ports) => settingsOfTenant(ports, name),
});

export const createTenant = sdkOperation({
  id: 'createTenant',
  path: 'POST /api/v1/tenants',
  command: 'tenant create',
  role: 'admin',
  summary: 'Create a tenant with a budget, limits and a key that is restricted to it',
  description: 'A repeated call with the same settings changes nothing, and its response has no `key`.',
  input: takes('NewTenant', newTenant),
  output: gives('CreatedTenant', createdTenant),
  answer: 'The tenant and its key.',
  creates: { location: '/api/v1/tenants/{name}', locationMeans: 'The path of the tenant.' },
  errors: ['TENANT_EXISTS'],
  changes: ({ name }) => tenantChange('tenant.create', name),
  run: ({ client, actor }, given) => tenantsFor(client).create(given, actor),
});

export const setTenant = sdkOperation({
  id: 'setTenant',
  path: 'PATCH /api/v1/tenants/{tenant}',
  command: 'tenant set',
  role: 'operator',
  summary: "Change a tenant's budget or limits; omitted settings stay",
  params,
  input: takes('TenantChanges', tenantChanges),
  output: stored,
  answer: 'The tenant.',
  errors: ['TENANT_NOT_FOUND'],
  changes: ({ tenant: name }) => tenantChange('tenant.set', name),
  run: ({ client }, { tenant: name, ...changes }) => tenantsFor(client).set(name, changes),
});

export const listTenants = storeQuery({
  id: 'listTenants',
  path: 'GET /api/v1/tenants',
  command: 'tenant list',
  role: 'viewer',
  summary: 'Tenants, and what they have spent in the current period',
  input: z.strictObject(pageQuery),
  output: page('TenantPage', stored),
  answer: 'A page of tenants, in the order of their names.',
  async run(stores, at) {
    const records = pageByKey('tenants', await stores.tenants.list(), ({ name }) => name, at);
    return { ...records, items: await describeTenants(stores, records.items, await stores.now()) };
  },
});

export const showTenant = storeQuery({
  id: 'showTenant',
  path: 'GET /api/v1/tenants/{tenant}',
  command: 'tenant show',
  role: 'viewer',
  scope: OF_TENANT,
  summary: "A tenant's budget, usage, limits and keys",
  params,
  output: stored,
  answer: 'The tenant.',
  errors: ['TENANT_NOT_FOUND'],
  run: async (stores, { tenant: name }) => readTenant(stores, name, await stores.now()),
});

export const operations = [createTenant, setTenant, listTenants, showTenant];
