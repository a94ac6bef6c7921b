// Reads the statistics of learned routing, and sets its mode.

import type { Instance } from '../../../../app/instance.js';
import { name } from '../../../../base/names.js';
import { validate } from '../../../../base/validation/validate.js';
import { type Routing, type RoutingMode, routingMode } from './contract.js';
import { EMPTY_STATS, routingOf } from './rules.js';
import type { RoutingStore } from './store.js';

/** Sorted by capability. */
export async function readRouting(store: RoutingStore): Promise<Routing[]> {
  const [capabilities, stats, modes] = await Promise.all([store.capabilities(), store.stats(), store.modes()]);
  const all = [...new Set([...capabilities, ...modes.keys()])].sort();
  return all.map((one) => routingOf(one, stats.get(one) ?? EMPTY_STATS, modes.get(one)));
}

export async function setRouting(
  { ports }: Instance,
  capability: string,
  mode: RoutingMode,
  by: string,
): Promise<void> {
  validate(name, capability, 'The capability');
  validate(routingMode, mode, 'The mode');
  await ports.routing.setMode(capability, mode === 'auto' ? undefined : { mode, by });
}
