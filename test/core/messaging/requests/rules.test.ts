// Load balancing: which agent is tried first, and the fallback order.
import * as fc from 'fast-check';
import { explainSkipped, type Routing, route, type Strategy } from '../../../../src/core/messaging/requests/rules.js';
import type { AgentRecord } from '../../../../src/core/registry/contract.js';
import { aFleet, anAgent } from '../../registry/agents.js';

const STRATEGIES: readonly Strategy[] = ['round-robin', 'least-connections', 'weighted', 'latency-aware'];
const strategy = fc.constantFrom(undefined, ...STRATEGIES);
const excluded = fc.subarray(['agent-a', 'agent-b', 'agent-c', 'agent-d']).map((ids) => new Set(ids));

/** A deterministic pseudo-random sequence. */
function seeded(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 1664525 + 1013904223) % 2 ** 32;
    return state / 2 ** 32;
  };
}
const idsOf = (fleet: readonly AgentRecord[], routing: Routing) =>
  route(fleet, routing).order.map(({ agent_id }) => agent_id);

describe('balancing', () => {
  it('yields each eligible agent exactly once, and counts why the others are ineligible', async () => {
    await fc.assert(
      fc.property(aFleet, strategy, excluded, fc.nat(), (fleet, chosen, out, seed) => {
        const { order, skipped } = route(fleet, {
          ...(chosen && { strategy: chosen }),
          excluded: out,
          random: seeded(seed),
        });
        const may = fleet.filter(
          (agent) =>
            agent.status !== 'offline' &&
            agent.health_status !== 'unhealthy' &&
            !agent.draining &&
            agent.in_flight < agent.capacity &&
            !out.has(agent.agent_id),
        );
        expect(order.map(({ agent_id }) => agent_id).sort()).toEqual(may.map(({ agent_id }) => agent_id).sort());
        expect(order.length + Object.values(skipped).reduce((sum, count) => sum + count, 0)).toBe(fleet.length);
      }),
      { numRuns: 500 },
    );
  });

  it('orders by load relative to capacity by default, like a naive minimum search', async () => {
    await fc.assert(
      fc.property(aFleet, fc.nat(), (fleet, seed) => {
        const { order } = route(fleet, { random: seeded(seed) });
        const rest = [...order];
        while (rest.length > 0) {
          const first = rest.shift()!;
          // Compares integer products to avoid rounding.
          for (const other of rest)
            expect(first.in_flight * other.capacity <= other.in_flight * first.capacity).toBe(true);
        }
      }),
    );
  });

  it('breaks ties randomly', () => {
    const fleet = ['a', 'b', 'c', 'd'].map((agent_id) => anAgent({ agent_id }));
    const random = seeded(1);
    const firsts = new Map<string, number>();
    for (let i = 0; i < 4000; i++) {
      const first = idsOf(fleet, { random })[0]!;
      firsts.set(first, (firsts.get(first) ?? 0) + 1);
    }
    for (const count of firsts.values()) expect(Math.abs(count - 1000)).toBeLessThan(150);
    expect(firsts.size).toBe(4);
  });

  it('rotates round-robin, and skips no agent when agents join and leave', async () => {
    await fc.assert(
      fc.property(aFleet, fc.nat({ max: 11 }), (fleet, gone) => {
        const routing = { strategy: 'round-robin' as const, random: seeded(0) };
        const everyone = idsOf(fleet, routing);
        let after: string | undefined;
        const asked: string[] = [];
        for (let i = 0; i < everyone.length; i++) {
          after = idsOf(fleet, { ...routing, ...(after !== undefined && { after }) })[0]!;
          asked.push(after);
        }
        expect(asked).toEqual(everyone);
        // The last agent used has left, but its successor is still next.
        const last = everyone[gone];
        if (last === undefined || everyone.length < 2) return;
        const rest = fleet.filter(({ agent_id }) => agent_id !== last);
        expect(idsOf(rest, { ...routing, after: last })[0]).toBe(everyone[(gone + 1) % everyone.length]);
      }),
    );
  });

  it('picks in proportion to weights, and puts zero-weight agents last', () => {
    const fleet = [anAgent({ agent_id: 'a' }), anAgent({ agent_id: 'b' }), anAgent({ agent_id: 'c' })];
    const weights: Record<string, number> = { a: 3, b: 1, c: 0 };
    const random = seeded(42);
    let a = 0;
    for (let i = 0; i < 4000; i++) {
      const order = idsOf(fleet, { strategy: 'weighted', random, weightOf: (agent) => weights[agent] });
      expect(order[2]).toBe('c');
      if (order[0] === 'a') a += 1;
    }
    expect(Math.abs(a - 3000)).toBeLessThan(150);
  });

  it('prefers the fastest agent unless it is much busier', () => {
    const latency: Record<string, number> = { fast: 100, slow: 150 };
    const routing = {
      strategy: 'latency-aware' as const,
      random: seeded(3),
      latencyOf: (agent: string) => latency[agent],
    };
    const fleet = (inFlight: number) => [
      anAgent({ agent_id: 'slow', capacity: 10 }),
      anAgent({ agent_id: 'fast', capacity: 10, in_flight: inFlight }),
    ];
    expect(idsOf(fleet(0), routing)).toEqual(['fast', 'slow']);
    expect(idsOf(fleet(4), routing)).toEqual(['fast', 'slow']);
    expect(idsOf(fleet(6), routing)).toEqual(['slow', 'fast']);
  });

  it('tries an agent with unknown latency before a slow agent', () => {
    const fleet = [anAgent({ agent_id: 'known' }), anAgent({ agent_id: 'slow' }), anAgent({ agent_id: 'new' })];
    const latency: Record<string, number> = { known: 10, slow: 500 };
    const order = idsOf(fleet, { strategy: 'latency-aware', random: seeded(5), latencyOf: (agent) => latency[agent] });
    expect(order[2]).toBe('slow');
  });

  it('explains why no agent is eligible', () => {
    const fleet = [
      anAgent({ in_flight: 2 }),
      anAgent({ agent_id: 'b', in_flight: 3 }),
      anAgent({ agent_id: 'c', draining: true }),
    ];
    expect(explainSkipped(route(fleet, { random: seeded(0) }).skipped)).toBe('2 full, 1 draining');
    expect(explainSkipped(route([], { random: seeded(0) }).skipped)).toBe('no agent offers it');
  });
});
