// Reads the statistics of learned routing, and sets its mode.

import { name } from '../../../../base/names.js';
import { validate } from '../../../../base/validation/validate.js';
import type { AutonomyHost } from '../ports.js';
import { type Routing, type RoutingMode, routingMode } from './contract.js';
import type { RoutingStore } from './redis-store.js';
import { comparisonsOf, EMPTY_STATS, routingOf } from './rules.js';

export const routingKey = ({ capability, label = '' }: Routing): string => `${capability} ${label}`;

/** Sorted by capability, and then by label. */
export async function readRouting(store: RoutingStore): Promise<Routing[]> {
  const [capabilities, stats, modes] = await Promise.all([store.capabilities(), store.stats(), store.modes()]);
  const all = [...new Set([...capabilities, ...modes.keys()])];
  return all
    .flatMap((one) =>
      comparisonsOf(stats.get(one) ?? EMPTY_STATS).map(({ stats: own, ...label }) => ({
        ...routingOf(one, own, modes.get(one)),
        ...label,
      })),
    )
    .sort((a, b) => (routingKey(a) < routingKey(b) ? -1 : 1));
}

export async function setRouting(
  { ports }: AutonomyHost,
  capability: string,
  mode: RoutingMode,
  by: string,
): Promise<void> {
  validate(name, capability, 'The capability');
  validate(routingMode, mode, 'The mode');
  await ports.routing.setMode(capability, mode === 'auto' ? undefined : { mode, by });
}
