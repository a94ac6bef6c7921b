// The export of a tenant as an NDJSON stream.

import { z } from 'zod';
import { projectionFor } from '../../../core/data/output/projections.js';
import { tenantName } from '../../../core/ports/tenants/contract.js';
import { exportTenant as writeExport } from '../../../modules/tenancy/tenants/data/export.js';
import { dataOf } from '../../../modules/tenancy/tenants/data/visit.js';
import { OF_LEAVING } from '../../operations/scoping.js';
import { actorOf } from '../actor.js';
import { NDJSON_TYPE } from '../body-parsers.js';
import { ndjsonStream } from '../ndjson-stream.js';
import { route } from '../route.js';

export const exportTenant = route({
  method: 'GET',
  path: '/api/v1/tenants/{tenant}/export',
  id: 'exportTenant',
  tag: 'tenants',
  summary: "Export a tenant's data, one JSON document per line",
  description: "The last line has the kind 'end', and lists what could not be read. The journal records the export.",
  role: 'operator',
  scope: OF_LEAVING,
  params: z.strictObject({ tenant: tenantName }),
  responses: {
    200: { description: "The tenant's data. An aborted response is incomplete.", content: NDJSON_TYPE },
  },
  errors: ['NOT_SUPPORTED'],
  async handle({ client: { instance }, principal, params }) {
    // Refuses before the response has begun.
    dataOf(instance);
    const actor = actorOf(principal, instance.config);
    const { hidesErrors } = projectionFor(principal);
    const body = ndjsonStream(principal, async (write) => {
      await writeExport(instance, params.tenant, { actor, isForTenant: hidesErrors, write });
    });
    return { status: 200, body };
  },
});
