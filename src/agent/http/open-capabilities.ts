// Circuit breakers for HTTP agents; agent/intake/open-capabilities.ts is the equivalent for SDK agents. While a
// capability's per-agent or fleet-wide breaker is open, the agent receives no tasks of that capability except one probe
// at a time. The probe's result may be reported to another API process or to a manager, so the probe stays reserved for
// as long as the agent holds the task.

import type { Delivery } from '../../base/bus/port.js';
import type { Cancel } from '../../base/time/clock.js';
import { type AgentCapability, openOf, openOfTenant, probesOf, triedIn } from '../../features/breakers/capability.js';
import type { Probe } from '../../features/breakers/store.js';
import type { Instance } from '../../features/instance.js';
import { CapabilityPaused } from '../../features/registry/errors.js';
import { failureOf } from '../../features/tasks/attempts/settle.js';
import { heldAttempt, settleFor, settleForDeps } from '../../features/tasks/attempts/settle-on-behalf.js';
import { PAUSED_RETRY_MS, PROBE_SEARCH_MS } from '../intake/open-capabilities.js';
import type { RoundRobin } from '../intake/round-robin.js';

/** The delay before the next check if no task is queued as a probe, or another agent in this process has the probe. */
export const PROBE_RETRY_MS = 1000;
/**
 * Jitter, since all agents wait for the same moment. The agent whose probe failed last waits longer, so that others go
 * first.
 */
const JITTER_MS = 100;
const FAILED_PROBE_DELAY_MS = 700;

export interface InstanceCapability extends AgentCapability {
  /** The agent's instance, which holds its tasks. */
  readonly holder: string;
}

interface Attempt {
  readonly id: string;
  readonly token: number;
}

/** Permission to run one task while a breaker is open. */
export interface ProbePermit {
  /** Sets the attempt that is the probe. The permit ends when the agent no longer holds that task. */
  use(attempt: Attempt): void;
  /** Ends the permit without a result, since no task was claimed. */
  release(): Promise<void>;
}

export class HttpOpenCapabilities {
  readonly #instance: Instance;
  /** Capabilities for which this process is looking for a probe task. */
  readonly #searching = new Set<string>();

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /** Loads the open breakers, and subscribes to changes. */
  start(): Promise<void> {
    return this.#instance.breakers.start();
  }

  onChange(listener: () => void): Cancel {
    return this.#instance.breakers.known.onChange(listener);
  }

  isBlocked(of: InstanceCapability): boolean {
    return openOf(this.#instance.breakers, of).length > 0;
  }

  /** Whether a breaker of the tenant is open, and allows no probe yet. */
  refusesTenant(of: InstanceCapability): boolean {
    const { breakers } = this.#instance;
    return triedIn(breakers, openOfTenant(breakers, of)) !== 0;
  }

  /** The time in ms until a probe is allowed. undefined: no breaker is open, or an operator opened one indefinitely. */
  probeIn(of: InstanceCapability): number | undefined {
    const { breakers, ports } = this.#instance;
    const open = openOf(breakers, of);
    const wait = open.length === 0 ? undefined : triedIn(breakers, open);
    if (wait === undefined) return undefined;
    const failedLast = open.some((name) => breakers.known.state(name)?.by.startsWith(`${of.holder}#`) === true);
    return wait + ports.random() * JITTER_MS + (failedLast ? FAILED_PROBE_DELAY_MS : 0);
  }

  /** Defers a claimed task until the breaker allows a probe. The attempt does not count. */
  async defer(of: InstanceCapability, attempt: Attempt): Promise<void> {
    const { breakers } = this.#instance;
    const [open] = openOf(breakers, of);
    if (open !== undefined) await this.#defer(of, attempt, breakers.known.refusal(open));
  }

  /** Defers a claimed task of a paused capability. The attempt does not count. */
  deferPaused(of: InstanceCapability, attempt: Attempt): Promise<void> {
    return this.#defer(of, attempt, CapabilityPaused(of.capability, { details: { retry_after_ms: PAUSED_RETRY_MS } }));
  }

  async #defer(of: InstanceCapability, { id, token }: Attempt, why: Error): Promise<void> {
    const { ports } = this.#instance;
    const task = await ports.tasks.find(id);
    if (task === undefined) return;
    const held = await heldAttempt(ports.tasks, task, of.holder, { attempt: task.attempt, token });
    await settleFor(await settleForDeps(this.#instance), held, failureOf(why, ports.clock.now()));
  }

  /**
   * Passes the most urgent queued task to `claim` as the probe. If that resolves to 'stale', it has not used the permit,
   * and gets the next message. false: no task is queued, or another agent has the probe.
   */
  async claimProbe(
    of: InstanceCapability,
    turns: RoundRobin,
    claim: (delivery: Delivery, permit: ProbePermit) => Promise<'stale' | 'done'>,
  ): Promise<boolean> {
    const { taskQueues, ports } = this.#instance;
    if (this.#searching.has(of.capability) || !this.#isDue(of)) return false;
    this.#searching.add(of.capability);
    let permit: ProbePermit | undefined;
    try {
      // Reserve the probe only if a task is queued, since a released probe cannot be reserved again for a second.
      if ((await turns.firstWaiting(taskQueues, of.capability)) !== undefined) permit = await this.reserveProbe(of);
      const until = ports.clock.monotonic() + PROBE_SEARCH_MS;
      while (permit !== undefined && ports.clock.monotonic() < until) {
        const delivery = await turns.getMostUrgent(taskQueues, of.capability);
        if (delivery === undefined) break;
        if ((await claim(delivery, permit)) === 'stale') continue;
        permit = undefined;
        return true;
      }
      return false;
    } finally {
      this.#searching.delete(of.capability);
      await permit?.release();
    }
  }

  #isDue(of: InstanceCapability): boolean {
    const { breakers } = this.#instance;
    const open = openOf(breakers, of);
    return open.length > 0 && triedIn(breakers, open) === 0;
  }

  /**
   * Reserves the probes of all open breakers of the capability. undefined: no breaker is open, no probe is due yet, or
   * another agent has reserved one.
   */
  async reserveProbe(of: InstanceCapability): Promise<ProbePermit | undefined> {
    const { breakers, ports, id } = this.#instance;
    if (!this.#isDue(of)) return undefined;
    let attempt: Attempt | undefined;
    const isRunning = async (): Promise<boolean> => {
      if (attempt === undefined) return true;
      const { id: task, token } = attempt;
      // While the store is unavailable, the attempt cannot be settled, so it counts as running.
      return ports.tasks.token(task, of.holder).then(
        (now) => now === token,
        () => true,
      );
    };
    const probes = await probesOf(breakers, openOf(breakers, of), { by: `${of.holder}#${id}`, isRunning });
    return probes === undefined ? undefined : permitOf(probes, (used) => (attempt = used));
  }
}

function permitOf(probes: readonly Probe[], use: ProbePermit['use']): ProbePermit {
  return {
    use,
    async release() {
      for (const probe of probes) await probe.end('released');
    },
  };
}
