// The stored form of the mark, its wording, and the guard of a capability. Pure functions.
import type { Untrusted, UntrustedGuard } from './contract.js';

/** The prefix of the key of the approval that lets a capability run an untrusted task. approve.lua uses it too. */
export const UNTRUSTED_APPROVAL = '#untrusted:';

/** The JSON in the task store. Scripts rely on the order of its fields. */
export const markJson = ({ source, via, omitted }: Untrusted): string =>
  JSON.stringify({ source, via: via?.length ? via : undefined, omitted });

/** Such as `"webhook:pr" -> triage -> fix`. The source is quoted, because an outside caller may choose part of it. */
export function chainText({ source, via = [], omitted }: Untrusted): string {
  const gap = omitted === undefined ? [] : [`(${omitted} more)`];
  return [JSON.stringify(source), ...via.slice(0, 1), ...gap, ...via.slice(1)].join(' -> ');
}

export interface Offering {
  readonly capabilities: readonly { readonly name: string; readonly untrusted?: UntrustedGuard | undefined }[];
}

/** The strictest guard that any of the agents declares for a capability. */
export function guardOf(agents: readonly Offering[], capability: string): UntrustedGuard | undefined {
  const guards = agents.map(({ capabilities }) => capabilities.find(({ name }) => name === capability)?.untrusted);
  return guards.includes('refuse') ? 'refuse' : guards.find((guard) => guard !== undefined);
}
