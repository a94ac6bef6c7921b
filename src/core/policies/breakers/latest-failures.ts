// The capabilities whose latest two attempts on an agent have failed, as far as this process knows.
//
// Their retries are not picked ahead of older tasks: see hooks.lua.
import type { Clock } from '../../../base/time/clock.js';
import type { AgentCapability } from './contract.js';
import type { ProbeResult } from './redis-store.js';

/** The next success may be reported to another process, or never come. */
const REMEMBERED_MS = 30_000;
const MAX_AGENTS = 10_000;

export class LatestFailures {
  readonly #clock: Clock;
  /** By agent and capability: when the latest attempt failed, on the monotonic clock, and whether the one before did. */
  readonly #failedAt = new Map<string, Map<string, { readonly at: number; readonly isRepeated: boolean }>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `isShared`: other processes also receive the results of this agent, so the attempt before may have failed unseen. */
  record({ agent, capability }: AgentCapability, result: ProbeResult, isShared = false): void {
    const own = this.#failedAt.get(agent);
    if (result !== 'failed') {
      if (own?.delete(capability) && own.size === 0) this.#failedAt.delete(agent);
      return;
    }
    const failure = { at: this.#clock.monotonic(), isRepeated: isShared || own?.has(capability) === true };
    this.#failedAt.set(agent, (own ?? new Map()).set(capability, failure));
    if (this.#failedAt.size > MAX_AGENTS) this.#failedAt.delete(this.#failedAt.keys().next().value!);
  }

  of(agent: string): string[] {
    const since = this.#clock.monotonic() - REMEMBERED_MS;
    return [...(this.#failedAt.get(agent) ?? [])].flatMap(([capability, { at, isRepeated }]) =>
      isRepeated && at > since ? capability : [],
    );
  }
}
