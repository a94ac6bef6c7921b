// Exports a tenant's data as lines. docs/reference/formats.md describes them.
import { withPublicErrors } from '../../../../core/data/output/public-errors.js';
import type { TenantHost } from '../ports.js';
import { type Counts, noCounts, type Problem } from './contract.js';
import { walkTenant } from './walk.js';

const FORMAT = 1;
/** An effect is the result of once() or of a model call, and an answer is a cached one. */
const INTERNAL_KINDS: ReadonlySet<unknown> = new Set(['log', 'effect', 'answer']);

export interface Exported {
  readonly counts: Counts;
  readonly problems: readonly Problem[];
}

export interface ExportOptions {
  readonly actor: string;
  /** The reader is the tenant, which gets no logs, errors or results of steps, nor the blobs that only those refer to. */
  readonly isForTenant?: boolean | undefined;
  /** The next line is read only when it resolves. */
  readonly write: (line: object) => Promise<void> | void;
}

/** The last line has the kind 'end'. An export without it is incomplete. */
export async function exportTenant(instance: TenantHost, tenant: string, options: ExportOptions): Promise<Exported> {
  const { actor, isForTenant, write } = options;
  const shown = (line: object): object | undefined => {
    if (!isForTenant) return line;
    return INTERNAL_KINDS.has(Object(line).kind) ? undefined : withPublicErrors(line);
  };
  const { journal, clock } = instance.ports;
  const [counts, problems] = [noCounts(), [] as Problem[]];
  await journal.append({ actor, action: 'tenant.export', object: tenant, outcome: 'begun' });
  await write({ kind: 'export', format: FORMAT, tenant, at: new Date(clock.now()).toISOString() });
  await walkTenant(instance, tenant, {
    purpose: 'export',
    actor,
    shown,
    async found(kind, { count, lines }) {
      for await (const line of lines?.() ?? []) {
        const visible = shown(line);
        if (visible !== undefined) await write(visible);
      }
      counts[kind] += count;
    },
    problem: (problem) => void problems.push(problem),
  });
  await write({ kind: 'end', problems });
  return { counts, problems };
}
