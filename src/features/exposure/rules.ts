// Decides which capabilities are exposed, and who owns a task.
import type { Amounts } from '../budgets/contract.js';
import type { AgentRecord, CapabilityRecord } from '../registry/contract.js';
import type { Task } from '../tasks/contract.js';
import { CALLER_LABEL, exposure, PROTOCOL_LABEL, type Protocol } from './contract.js';

/** `parameters` and `result` are JSON Schemas. */
export interface ExposedCapability
  extends Pick<CapabilityRecord, 'name' | 'description' | 'parameters' | 'result' | 'tags'> {
  readonly budget?: Amounts | undefined;
}

/** Where agents describe a capability differently, the one that joined last decides. Sorted by name. */
export function exposedBy(agents: readonly AgentRecord[], protocol: Protocol): ExposedCapability[] {
  const oldestFirst = [...agents].sort((a, b) => a.updated_at.localeCompare(b.updated_at));
  const latest = new Map(
    oldestFirst.flatMap(({ capabilities }) => capabilities.map((one) => [one.name, one] as const)),
  );
  return [...latest.values()]
    .flatMap((one) => exposedAs(one, protocol) ?? [])
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

function exposedAs(record: CapabilityRecord, protocol: Protocol): ExposedCapability | undefined {
  // Earlier versions stored unknown fields unchecked.
  const { data } = exposure.safeParse(record.expose ?? []);
  const { protocols, budget } =
    data !== undefined && 'protocols' in data ? data : { protocols: data, budget: undefined };
  if (protocols?.includes(protocol) !== true) return undefined;
  const { name, description, parameters, result, tags } = record;
  return { name, description, parameters, result, tags, budget };
}

/** Descendants inherit the labels, but belong to the fleet. */
export const isOwnedBy = ({ labels, parent }: Task, caller: string, protocol: Protocol): boolean =>
  parent === undefined && labels?.[CALLER_LABEL] === caller && labels[PROTOCOL_LABEL] === protocol;
