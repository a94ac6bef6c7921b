// This process's statistics about the agents it has sent requests to, for the load-balancing strategies in rules.ts.

import type { MusterError } from '../../../base/errors/muster-error.js';
import type { Clock, Random } from '../../../base/time/clock.js';
import type { AgentRecord } from '../../registry/contract.js';
import type { ResponseEvent } from './contract.js';
import type { Routing, Strategy } from './rules.js';

/** Older measurements are dropped, so that an agent that was slow once gets requests again. */
const LATENCY_TTL_MS = 60_000;
/** The weight of the newest sample in the moving average of the latency. */
const NEWEST_WEIGHT = 0.2;
/** The least recently used entries are evicted beyond this size. */
const MAX_ENTRIES = 10_000;

export class Balance {
  readonly #clock: Clock;
  readonly #latencies = new Map<string, { ms: number; at: number }>();
  readonly #lastFirst = new Map<string, string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  answered(agent: string, action: string, ms: number): void {
    const known = this.#latencyOf(agent, action);
    const usual = known === undefined ? ms : known + NEWEST_WEIGHT * (ms - known);
    remember(this.#latencies, keyOf(agent, action), { ms: usual, at: this.#clock.monotonic() });
  }

  /** The data for route(), for a request to one of `offering`. */
  routing(
    strategy: Strategy | undefined,
    target: string,
    action: string,
    offering: readonly AgentRecord[],
    random: Random,
  ): Routing {
    const common = { random, capability: action };
    switch (strategy) {
      case undefined:
        return common;
      case 'round-robin': {
        // Start with a random agent, or short-lived processes would all choose the first one.
        const anyone = offering[Math.floor(random() * offering.length)]?.agent_id;
        const after = this.#lastFirst.get(keyOf(target, action)) ?? anyone;
        return { ...common, strategy, after };
      }
      case 'weighted': {
        const weights = new Map(offering.map((agent) => [agent.agent_id, weightIn(agent)]));
        return { ...common, strategy, weightOf: (agent) => weights.get(agent) };
      }
      default:
        return { ...common, strategy, latencyOf: (agent) => this.#latencyOf(agent, action) };
    }
  }

  /** Records the agent chosen for round-robin. The agent with the next id follows it. */
  remember(target: string, action: string, agent: string): void {
    remember(this.#lastFirst, keyOf(target, action), agent);
  }

  #latencyOf(agent: string, action: string): number | undefined {
    const known = this.#latencies.get(keyOf(agent, action));
    return known === undefined || this.#clock.monotonic() - known.at > LATENCY_TTL_MS ? undefined : known.ms;
  }
}

/** Errors do not count: they usually return quickly, so a failing agent would appear to be the fastest. */
export function countsForLatency(result: ResponseEvent | string | MusterError): boolean {
  return result === 'timeout' || (typeof result === 'object' && 'status' in result && result.status === 'success');
}

const keyOf = (of: string, action: string): string => `${of}\0${action}`;

function weightIn({ metadata: { weight } }: AgentRecord): number | undefined {
  return typeof weight === 'number' && weight >= 0 ? weight : undefined;
}

function remember<V>(map: Map<string, V>, key: string, value: V): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > MAX_ENTRIES) map.delete(map.keys().next().value!);
}
