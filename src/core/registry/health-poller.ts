// Probes agents that have a `base_url` over HTTP, and stores their health in the registry. Unhealthy agents are not
// selected. Runs on the leader; while two managers both consider themselves leader, agents are probed twice.

import { repeat, reportFailure, type Service } from '../../base/async/service.js';
import { type AddressRules, addressRules, urlProblem } from '../../base/net/addresses.js';
import { probeStatus } from '../../base/net/probe.js';
import type { CoreInstance } from '../instance.js';
import type { AgentRecord } from './contract.js';
import { failuresOf, healthOf, probeUrl } from './health.js';

const LOOP = 'health';

/** A slower response counts as a failed probe. */
const TIMEOUT_MS = 2000;
/** High enough that a thousand unresponsive agents do not delay the others for minutes. */
const MAX_CONCURRENT_PROBES = 64;

/** Probes every MUSTER_HEALTH_POLL_MS. */
export function healthPoller(instance: CoreInstance): Service {
  const { ports, emitter, config } = instance;
  const poller = new HealthPoller(instance);
  const options = { clock: ports.clock, emitter, everyMs: config.MUSTER_HEALTH_POLL_MS };
  return repeat(LOOP, (signal) => poller.turn(signal), { ...options, startsWithWait: true, stopWaits: true });
}

class HealthPoller {
  readonly #instance: CoreInstance;
  readonly #rules: AddressRules;
  /** Consecutive failed probes by instance. */
  #failures = new Map<string, number>();

  constructor(instance: CoreInstance) {
    this.#instance = instance;
    // Agents often run in private networks. Unless the setting names hosts, only addresses that cannot belong to an agent are refused.
    this.#rules = addressRules('MUSTER_HEALTH_HOSTS', instance.config.MUSTER_HEALTH_HOSTS, true);
  }

  async turn(signal: AbortSignal): Promise<void> {
    const { isLeader, registry } = this.#instance;
    if (!isLeader) {
      this.#failures.clear();
      return;
    }
    const targets = registry.all().filter(({ status, base_url }) => status !== 'offline' && base_url !== undefined);
    const known = this.#failures;
    this.#failures = new Map();
    for (const { instance, health_status } of targets)
      this.#failures.set(instance, known.get(instance) ?? failuresOf(health_status));
    const waiting = [...targets];
    const probeNext = async (): Promise<void> => {
      for (let agent = waiting.shift(); agent !== undefined && !signal.aborted; agent = waiting.shift())
        await this.#check(agent, signal);
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_PROBES }, probeNext));
  }

  /** Never rejects: a result that cannot be stored is stored after the next probe. */
  async #check(
    { agent_id: agent, instance, base_url, health_status: before }: AgentRecord,
    signal: AbortSignal,
  ): Promise<void> {
    const { ports, emitter } = this.#instance;
    const why = await this.#probe(String(base_url), signal);
    if (signal.aborted) return;
    const failures = why === undefined ? 0 : (this.#failures.get(instance) ?? 0) + 1;
    this.#failures.set(instance, failures);
    const health = healthOf(failures);
    if (health === before) return;
    try {
      if (await ports.agents.setHealth(agent, health))
        emitter.emit('agent.health', { agent, instance, before, health, error: why });
    } catch (error) {
      reportFailure(emitter, LOOP, error);
    }
  }

  /** Resolves to why the probe failed, or to undefined if it succeeded. */
  async #probe(base: string, signal: AbortSignal): Promise<string | undefined> {
    const problem = urlProblem(base, this.#rules);
    if (problem !== undefined) return `base_url: ${problem}`;
    const status = await probeStatus(probeUrl(base), this.#rules, this.#instance.ports.clock, TIMEOUT_MS, signal);
    if (status === 'timeout') return `no response within ${TIMEOUT_MS} ms`;
    if (status === 'closed') return 'the connection was closed';
    if (typeof status !== 'number') return status.message;
    return status >= 200 && status < 300 ? undefined : `it responded with status ${status}`;
  }
}
