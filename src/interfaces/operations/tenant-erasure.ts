// Operations that erase a tenant. Its export is a stream, and so a route of its own.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { flag } from '../../base/paging.js';
import { takes } from '../../base/validation/named-schemas.js';
import { tenantName } from '../../core/ports/tenants/contract.js';
import { erasure } from '../../modules/tenancy/tenants/data/contract.js';
import { eraseInBackground, findErasure, startErasure } from '../../modules/tenancy/tenants/data/erase.js';
import { ErasureNotFound } from '../../modules/tenancy/tenants/errors.js';
import { type Caller, operation, storeQuery } from './operation.js';
import { OF_LEAVING } from './scoping.js';

const params = z.strictObject({ tenant: tenantName });

const optionsOf = ({ actor, label }: Pick<Caller, 'actor' | 'label'>, dryRun: boolean) => ({
  actor,
  actorLabel: label,
  dryRun,
});

function confirmed({
  tenant,
  confirm = tenant,
}: {
  readonly tenant: string;
  readonly confirm?: string | undefined;
}): string {
  if (confirm === tenant) return tenant;
  throw InvalidInput('The erasure', `'confirm' names '${confirm}', but the path names '${tenant}'`);
}

/** Declares no `changes`, because an erasure writes its own journal entries. */
const eraseTenant = operation({
  id: 'eraseTenant',
  path: 'POST /api/v1/tenants/{tenant}/erase',
  command: 'tenant erase',
  role: 'admin',
  scope: {
    ...OF_LEAVING,
    refuses: (given, scope) =>
      OF_LEAVING.refuses!(given, scope) ??
      (given.dry_run || given.confirm === given.tenant
        ? undefined
        : `an erasure is permanent; set 'confirm' to '${given.tenant}'`),
  },
  summary: "Stop a tenant's work, and permanently delete its data",
  description:
    'Revokes its keys, removes its schedules and cancels its tasks first. The tenant needs no record. Repeating the call continues an incomplete erasure.',
  params,
  input: takes(
    'EraseTenantRequest',
    z.strictObject({
      dry_run: z.boolean().default(false).meta({ description: 'If true, only counts.' }),
      confirm: tenantName
        .optional()
        .meta({ description: "The tenant's name again. Required of the tenant's own key." }),
      background: z.boolean().optional().meta({
        description:
          'If true, responds with 202 and continues in the API process. Default: true, except for a dry run.',
      }),
    }),
  ),
  output: erasure,
  answer: 'What was erased, and what could not be reached.',
  errors: ['NOT_SUPPORTED'],
  later: {
    when: ({ background, dry_run }) => background ?? !dry_run,
    run: (caller, given) =>
      eraseInBackground(caller.client.instance, confirmed(given), optionsOf(caller, given.dry_run)),
    answer: 'The erasure is running.',
    output: erasure,
    location: '/api/v1/tenants/{tenant}/erasure?dry_run={dry_run}',
    locationMeans: 'The URL that reports its progress.',
  },
  async run(caller, given) {
    return (await startErasure(caller.client.instance, confirmed(given), optionsOf(caller, given.dry_run))).ended;
  },
});

const showErasure = storeQuery({
  id: 'showErasure',
  path: 'GET /api/v1/tenants/{tenant}/erasure',
  role: 'operator',
  scope: OF_LEAVING,
  summary: "The progress or result of a tenant's last erasure",
  description: 'It is kept for 7 days.',
  params,
  input: z.strictObject({
    dry_run: flag.meta({ description: 'If true, its last dry run instead.' }),
  }),
  output: erasure,
  answer: 'The erasure.',
  errors: ['ERASURE_NOT_FOUND'],
  async run({ tenantData, now }, { tenant, dry_run = false }) {
    const found = tenantData && (await findErasure(tenantData[0]!, tenant, dry_run, await now()));
    if (found === undefined) throw ErasureNotFound(tenant);
    return found;
  },
});

export const operations = [eraseTenant, showErasure];
