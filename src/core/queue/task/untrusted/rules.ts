// The stored form of the mark, its wording, and the guard of a capability. Pure functions.
import { isRunByManagers } from '../rules/of-managers.js';
import type { Untrusted, UntrustedGuard } from './contract.js';

/** The prefix of the key of the approval that lets a capability run an untrusted task. approve.lua uses it too. */
export const UNTRUSTED_APPROVAL = '#untrusted:';

/** The JSON in the task store. Scripts rely on the order of its fields. */
export const markJson = ({ source, read_by, via, omitted }: Untrusted): string =>
  JSON.stringify({ source, read_by, via: via?.length ? via : undefined, omitted });

/** Such as `"webhook:pr" -> triage -> fix`. The source is quoted, because an outside caller may choose part of it. */
export function chainText({ source, via = [], omitted }: Untrusted): string {
  const gap = omitted === undefined ? [] : [`(${omitted} more)`];
  return [JSON.stringify(source), ...via.slice(0, 1), ...gap, ...via.slice(1)].join(' -> ');
}

interface Offered {
  readonly name: string;
  readonly untrusted?: UntrustedGuard | undefined;
  readonly accepts_untrusted?: boolean | undefined;
  readonly expose?: unknown;
}

export interface Offering {
  readonly capabilities: readonly Offered[];
}

/**
 * The strictest guard that any of the agents declares for a capability. If none says anything about outside work, the
 * capability asks for work with a `mark` that another one has read.
 */
export function guardOf(agents: readonly Offering[], capability: string, mark?: Untrusted): UntrustedGuard | undefined {
  const offers = agents.flatMap(({ capabilities }) => capabilities.filter(({ name }) => name === capability));
  for (const guard of ['refuse', 'ask'] as const) if (offers.some(({ untrusted }) => untrusted === guard)) return guard;
  if (mark?.read_by === undefined || mark.read_by === capability || isRunByManagers(capability)) return undefined;
  return offers.some((offer) => offer.accepts_untrusted === true || offer.expose !== undefined) ? undefined : 'ask';
}
