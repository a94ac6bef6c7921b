// Finds capabilities whose tasks are waiting for no known reason although agents have free slots.
import { fleetBreaker } from '../../../core/queue/breakers/rules.js';
import type { AgentRecord } from '../../../core/queue/registry/contract.js';
import type { Fleet } from './rules.js';
import type { OverviewStore } from './store.js';

/** Longer than a failover or a reconnect takes. */
const STALL_MS = 30_000;

export interface Stall {
  readonly capability: string;
  /** When its oldest task became ready, in ms since 1970. */
  readonly since: number;
  /** The agents that could run its tasks now. */
  readonly free: readonly string[];
}

type Seen = Pick<
  Fleet,
  'nowMs' | 'broker' | 'agents' | 'waiting' | 'paused' | 'breakers' | 'successes' | 'reserved' | 'routes'
>;

/** Reads the slots reserved for P0 tasks, by agent, but only for capabilities that may be stalled. */
export async function readReserved(
  overviews: OverviewStore,
  waiting: Fleet['waiting'],
  nowMs: number,
): Promise<Fleet['reserved']> {
  const late = [...waiting].filter(([, { since = nowMs }]) => nowMs - since >= STALL_MS);
  const found = await Promise.all(late.map(([capability]) => overviews.reservedSlots(capability)));
  return new Map(found.flatMap((agents) => [...agents]));
}

/** A capability that completes tasks is never stalled: even with a backlog, slots are briefly free between tasks. */
export function stallsOf({
  nowMs,
  broker,
  agents,
  waiting,
  paused,
  breakers,
  successes,
  reserved,
  routes = [],
}: Seen): Stall[] {
  if (broker !== 'ready') return [];
  const open = new Set(
    breakers.filter(({ state }) => state && state.state !== 'closed').map(({ name }) => name.split('/')[0]),
  );
  return [...waiting].flatMap(([capability, { since }]) => {
    if (since === undefined || paused.has(capability) || open.has(fleetBreaker(capability))) return [];
    // Its free agents may lack the tags or the release that the waiting tasks need.
    if (routes.some((route) => route.capability === capability)) return [];
    const completedAt = Date.parse(successes.get(capability) ?? '') || 0;
    if (nowMs - Math.max(since, completedAt) < STALL_MS) return [];
    const free = agents.filter((agent) => isFreeFor(agent, capability, reserved)).map(({ agent_id }) => agent_id);
    return free.length === 0 ? [] : [{ capability, since, free }];
  });
}

function isFreeFor(agent: AgentRecord, capability: string, reserved: Fleet['reserved']): boolean {
  return (
    agent.status !== 'offline' &&
    !agent.draining &&
    agent.stalled_since === undefined &&
    agent.in_flight < agent.capacity - (reserved.get(agent.agent_id) ?? 0) &&
    agent.open_breakers?.includes(capability) !== true &&
    agent.capabilities.some(({ name }) => name === capability)
  );
}
