// Applies circuit breakers to requests. The caller counts the replies, and sends only a probe to an agent whose breaker
// is open. Counting in the caller covers agents in any language, and agents that do not reply.
import { createHash } from 'node:crypto';
import type { Clock } from '../../../base/time/clock.js';
import type { Breakers } from '../../policies/breakers/breakers.js';
import { breakerRulesWith, count, openOf, reserveProbes } from '../../policies/breakers/capability.js';
import type { AgentCapability, BreakerLimits } from '../../policies/breakers/contract.js';
import { type CountedResult, isCounted } from '../../policies/breakers/counted.js';
import type { Probe } from '../../policies/breakers/redis-store.js';
import { Repeats } from '../../policies/breakers/repeats.js';

export interface RequestBreakersDeps {
  readonly breakers: Breakers;
  readonly clock: Clock;
  /** The limits that the agent declares for the capability. */
  readonly limitsOf: (of: AgentCapability) => false | BreakerLimits;
  readonly releaseOf: (agent: string) => string | undefined;
}

export class RequestBreakers {
  readonly #deps: RequestBreakersDeps;
  readonly #repeats: Repeats;

  constructor(deps: RequestBreakersDeps) {
    this.#deps = deps;
    this.#repeats = new Repeats(deps.clock);
  }

  /**
   * Sends the request, and counts the reply as `judge` decides. Returns 'blocked' without sending if a breaker is open.
   */
  async ask<R>(
    target: AgentCapability,
    parameters: unknown,
    ask: () => Promise<R>,
    judge: (reply: R) => CountedResult,
  ): Promise<R | 'blocked'> {
    const { breakers } = this.#deps;
    const of = { capability: target.capability, agent: target.agent, release: this.#deps.releaseOf(target.agent) };
    const probes = openOf(breakers, of).length === 0 ? [] : await reserveProbes(breakers, of);
    if (probes instanceof Error) return 'blocked';
    if (probes.length > 0) return this.#probe(of, probes, ask, judge);
    const reply = await ask();
    this.#count(of, parameters, judge(reply));
    return reply;
  }

  /** Sends the fleet's probe: its reply decides whether the breakers close, and is not counted otherwise. */
  async #probe<R>(
    of: AgentCapability,
    probes: readonly Probe[],
    ask: () => Promise<R>,
    judge: (reply: R) => CountedResult,
  ): Promise<R> {
    let [result, error]: CountedResult = ['released'];
    try {
      const reply = await ask();
      [result, error] = judge(reply);
      return reply;
    } finally {
      const limits = this.#deps.limitsOf(of);
      const counts = error === undefined || limits === false || isCounted(error, limits.ignore);
      for (const probe of probes) await probe.end(counts ? result : 'released', error);
    }
  }

  #count(of: AgentCapability, parameters: unknown, [result, error]: CountedResult): void {
    const { breakers, limitsOf } = this.#deps;
    const limits = limitsOf(of);
    if (result === 'released' || limits === false) return;
    if (error !== undefined) {
      if (!isCounted(error, limits.ignore)) return;
      // Otherwise one caller that repeats a bad request could open the breaker for all.
      if (this.#repeats.has(requestKeyOf(of, parameters), breakerRulesWith(breakers.rules, limits).windowMs)) return;
    }
    count(breakers, of, limits, error);
  }

  /** The error CIRCUIT_OPEN for the first open breaker. */
  refusal(of: AgentCapability): Error {
    const { breakers } = this.#deps;
    const release = this.#deps.releaseOf(of.agent);
    return breakers.known.refusal(openOf(breakers, { ...of, release })[0] ?? of.capability);
  }
}

function requestKeyOf({ capability, agent }: AgentCapability, parameters: unknown): string {
  const digest = createHash('sha256').update(JSON.stringify(parameters) ?? '');
  return `${capability}@${agent} ${digest.digest('base64')}`;
}
