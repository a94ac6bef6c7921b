// Exports a tenant's data as lines. docs/reference/formats.md describes them.
import type { TenantHost } from '../ports.js';
import { type Counts, noCounts, type Problem } from './contract.js';
import { walkTenant } from './walk.js';

const FORMAT = 1;

export interface Exported {
  readonly counts: Counts;
  readonly problems: readonly Problem[];
}

export interface ExportOptions {
  readonly actor: string;
  /** The next line is read only when it resolves. */
  readonly write: (line: object) => Promise<void> | void;
}

/** The last line has the kind 'end'. An export without it is incomplete. */
export async function exportTenant(instance: TenantHost, tenant: string, options: ExportOptions): Promise<Exported> {
  const { actor, write } = options;
  const { journal, clock } = instance.ports;
  const [counts, problems] = [noCounts(), [] as Problem[]];
  await journal.append({ actor, action: 'tenant.export', object: tenant, outcome: 'begun' });
  await write({ kind: 'export', format: FORMAT, tenant, at: new Date(clock.now()).toISOString() });
  await walkTenant(instance, tenant, {
    purpose: 'export',
    actor,
    async found(kind, { count, lines }) {
      for await (const line of lines?.() ?? []) await write(line);
      counts[kind] += count;
    },
    problem: (problem) => void problems.push(problem),
  });
  await write({ kind: 'end', problems });
  return { counts, problems };
}
