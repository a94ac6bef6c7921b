// The client of a command that starts work. It acts for --tenant, and says if a cap will not apply.
import { newTraceparent } from '../../base/telemetry/tracing.js';
import type { Client } from '../../client/client.js';
import { unknownTenantText } from '../../features/budgets/events.js';
import { unknownTenant } from '../../features/tasks/budget/unknown-tenants.js';
import { warnOfUnits } from '../input/budget-options.js';
import { readTenant } from '../input/option-values.js';
import type { Output } from '../output/output.js';
import { type Options, text } from '../program/command.js';
import { withClient } from './connections.js';

export function withStartingClient<T>(
  output: Output,
  options: Options,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const tenant = readTenant(text(options, 'tenant'));
  warnOfUnits(output, options);
  return withClient(async (client) => {
    if (tenant === undefined) return work(client);
    const { ports } = client.instance;
    const unknown = await unknownTenant(ports, tenant);
    if (unknown !== undefined) output.note(`Warning: ${unknownTenantText(unknown)}`);
    return work(client.onBehalfOf({ traceparent: newTraceparent(ports.random, true), tenant }));
  });
}
