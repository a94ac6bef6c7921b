// The client of a command that starts work. It acts for --tenant, and refuses servers that would lose the work.

import type { Client } from '../../../app/client/client.js';
import { newTraceparent } from '../../../base/telemetry/tracing.js';
import { requireCreated } from '../../../core/policies/budgets/tasks/unknown-tenants.js';
import { refuseLossyServers } from '../../../modules/views/overview/lossy-servers.js';
import { readTenant } from '../input/option-values.js';
import { type Options, text } from '../program/command.js';
import { withClient } from './connections.js';

export function withStartingClient<T>(
  options: Options,
  work: (client: Client) => Promise<T>,
  how?: Parameters<typeof withClient>[1],
): Promise<T> {
  const tenant = readTenant(text(options, 'tenant'));
  return withClient(async (client) => {
    await checkStart(options, client);
    if (tenant === undefined) return work(client);
    return work(client.onBehalfOf({ traceparent: newTraceparent(client.instance.ports.random, true), tenant }));
  }, how);
}

/** Rejects with INVALID_CONFIG or INVALID_INPUT. */
export async function checkStart(options: Options, client: Client): Promise<void> {
  const { config, ports } = client.instance;
  if (ports.redis !== undefined) await refuseLossyServers(config, ports.overviews);
  const tenant = text(options, 'tenant');
  if (tenant === undefined || tenant.includes('${')) return;
  await requireCreated(ports, tenant);
}
