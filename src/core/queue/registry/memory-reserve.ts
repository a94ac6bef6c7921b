// Reserves a slot for a task at the best agent. The model of reserve.lua and learned.lua.

import type { Random } from '../../../base/time/clock.js';
import { fleetBreaker } from '../breakers/rules.js';
import { choose, type Demand, type Offering, refusal, withFailure } from './agent-rules.js';
import type { Choice, MemoryRegistryWorld } from './memory-world.js';
import type { Reservation } from './store.js';

/** Per capability. */
const MAX_CHOICES = 100;

interface Request {
  readonly capability: string;
  readonly id: string;
  readonly isLost: boolean;
}

export function reserve(world: MemoryRegistryWorld, random: Random, { capability, id, isLost }: Request): Reservation {
  const placing = world.placing(id);
  const { agent: chosen, unanswered: earlier = [] } = world.chosenFor.get(id) ?? {};
  const unansweredBy = chosen === undefined ? [] : [chosen, ...earlier];
  const unanswered = chosen === undefined || isLost ? earlier : withFailure(earlier, chosen);
  const demand = { ...(placing?.demand ?? { needs: { capability }, leastConnections: true }), unansweredBy };
  const offers = world.offers(demand.needs.capability);
  const hasJustExpired = !isLost && placing?.isListed !== true;
  world.releaseReserved(id);
  if (world.isPastReserving(id)) return { none: 'all_full' };
  const best = placing?.isBehind ? undefined : findAgent(world, random, id, demand);
  const hasAgent = (except: readonly string[] = []): boolean =>
    offers.some(
      ({ name, instance }) =>
        !except.includes(name) && (refusal(world, instance, demand, 'choice') ?? 'breaker') === 'breaker',
    );
  // The agent may be stalled, and the others only briefly full. The list is dispatched again within a second.
  const isRepeated = hasJustExpired && best !== undefined && unansweredBy.includes(best.name);
  if (best !== undefined && !(isRepeated && placing?.hasRoute && hasAgent(unansweredBy))) {
    placing?.take(best.name);
    world.chosenFor.set(id, { agent: best.name, unanswered });
    world.reserved.set(best.name, (world.reserved.get(best.name) ?? new Set<string>()).add(id));
    return { agent: best.name };
  }
  if (placing?.hasRoute) {
    // It has no slot there, but the next choice ranks that agent lower too.
    if (placing.wait() && !isLost && chosen !== undefined) world.chosenFor.set(id, { agent: chosen, unanswered });
    return { none: 'listed' };
  }
  return { none: hasAgent() ? 'all_full' : 'no_agent' };
}

/** An agent's load relative to its capacity, or undefined if it has no slot for the task. */
function loadFor(world: MemoryRegistryWorld, id: string, { name, instance, capacity }: Offering): number | undefined {
  const keptForP0 = world.isUrgent(id) ? 0 : (world.entries.get(name)!.card.reserve_p0 ?? 0);
  const occupied = world.load(name, instance);
  return occupied < Math.max(1, capacity - keptForP0) ? occupied / capacity : undefined;
}

function findAgent(world: MemoryRegistryWorld, random: Random, id: string, demand: Demand): Offering | undefined {
  const { capability } = demand.needs;
  if (world.paused.has(capability) || world.isBlocking(fleetBreaker(capability))) return undefined;
  const free = world
    .offers(capability)
    .flatMap((agent) => {
      const load = loadFor(world, id, agent);
      return load === undefined ? [] : [{ ...agent, load, tie: random() }];
    })
    .sort((a, b) => a.tie - b.tie);
  const best = choose(world, free, demand, ({ load }) => load)?.agent;
  const attempts = world.attemptsOf(id);
  const { share, costs } = world.learnedFor(capability, id) ?? { share: 0, costs: new Map<string, number>() };
  if (best === undefined || share === 'off' || attempts === undefined) return best;

  const highest = Math.max(1, ...costs.values());
  const known = free.filter(({ name }) => costs.has(name));
  const cheapest = choose(world, known, demand, ({ name, load }) => ((1 + load) * costs.get(name)!) / highest)?.agent;
  const taken = cheapest !== undefined && random() * 100 < share ? cheapest : best;
  const chosen = world.chosen.get(capability) ?? new Map<string, Choice>();
  world.chosen.set(capability, chosen);
  const choice = { task: id, attempt: attempts + 1, agent: taken.name, ...(cheapest && { cheapest: cheapest.name }) };
  if (chosen.size < MAX_CHOICES) chosen.set(`${id} ${choice.attempt}`, choice);
  return taken;
}
