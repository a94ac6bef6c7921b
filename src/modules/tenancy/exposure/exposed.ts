// The capabilities that callers outside the fleet may start. A capability stays exposed while its agents restart.

import type { Protocol } from '../../../core/ports/exposure/contract.js';
import type { AgentRecord } from '../../../core/registry/contract.js';
import { NotExposed } from './errors.js';
import type { ExposureHost } from './ports.js';
import { currentRecords, type ExposedCapability, exposedAs } from './rules.js';

const releasesOf = async ({ ports }: ExposureHost, agents: readonly AgentRecord[]) =>
  agents.some(({ release }) => release !== undefined) ? ports.releases.all() : [];

/** Sorted by name. Rejects with STORE_UNAVAILABLE. */
export async function listExposed(instance: ExposureHost, protocol: Protocol): Promise<readonly ExposedCapability[]> {
  // In this order, so that an agent that stops in between is in both and not in neither.
  const agents = (await instance.agents()).all();
  const records = currentRecords(agents, await instance.ports.agents.leftExposed(), await releasesOf(instance, agents));
  return [...records.values()]
    .flatMap((one) => exposedAs(one, protocol) ?? [])
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Rejects with NOT_EXPOSED, also if there is no such capability, or with STORE_UNAVAILABLE. */
export async function findExposed(
  instance: ExposureHost,
  protocol: Protocol,
  name: string,
): Promise<ExposedCapability> {
  const found = await lookUpExposed(instance, protocol, name);
  if (found === undefined) throw NotExposed(name.slice(0, 128), protocol);
  return found;
}

/** Undefined if the capability is not exposed. Rejects with STORE_UNAVAILABLE. */
export async function lookUpExposed(
  instance: ExposureHost,
  protocol: Protocol,
  name: string,
): Promise<ExposedCapability | undefined> {
  const agents = (await instance.agents()).byCapability(name);
  const offered = currentRecords(agents, [], await releasesOf(instance, agents)).get(name);
  const record = offered ?? (await instance.ports.agents.leftExposed(name)).find((one) => one.name === name);
  return record && exposedAs(record, protocol);
}
