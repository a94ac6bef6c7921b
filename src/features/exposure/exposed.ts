// The capabilities that callers outside the fleet may start.
import type { Instance } from '../instance.js';
import type { Protocol } from './contract.js';
import { NotExposed } from './errors.js';
import { type ExposedCapability, exposedBy } from './rules.js';

/** Sorted by name. */
export async function listExposed(instance: Instance, protocol: Protocol): Promise<readonly ExposedCapability[]> {
  return exposedBy((await instance.agents()).all(), protocol);
}

/** Rejects with NOT_EXPOSED, also if there is no such capability. */
export async function findExposed(instance: Instance, protocol: Protocol, name: string): Promise<ExposedCapability> {
  const found = (await listExposed(instance, protocol)).find((capability) => capability.name === name);
  if (found === undefined) throw NotExposed(name.slice(0, 128), protocol);
  return found;
}
