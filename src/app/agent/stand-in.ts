// Without a manager, nothing would release delayed tasks, fire schedules or send replies. While no manager has a lease,
// one agent therefore runs a manager in its own process: the stand-in. It has connections of its own, so that stepping
// down returns the messages that it holds.
//
// Invariant: an agent begins to stand in only if its lease is the only manager's lease, and steps down when it finds a
// manager or a stand-in with a lower id. An overlap is safe, since any number of managers may run.

import { repeat, reportFailure, type Service } from '../../base/async/service.js';
import { within } from '../../base/async/within.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { isStandIn, STAND_IN } from '../../base/instances.js';
import { rosterLoginOf } from '../../base/process/roster-login.js';
import { mayAccess } from '../../core/permissions.js';
import { servers } from '../client/connect.js';
import { parts } from '../client/parts.js';
import type { Instance } from '../instance.js';
import type { Manager } from '../manager/manager.js';

/** The shortest interval. It also precedes the first check, so that a short program loads no manager. */
const CHECK_MS = 1000;
const AFTER_FAILURE_MS = 30_000;
/** How long a stopping agent waits for a stand-in that is still starting, which then ends on its own. */
const STARTING_MS = 5000;

/** Undefined if this agent can never stand in. In memory, a manager always runs. */
export function standInOf(instance: Instance): Service | undefined {
  const { config, ports } = instance;
  const isAgentsLogin = (rosterLoginOf(config)?.kind ?? 'user') !== 'user';
  const isPossible = ports.redis !== undefined && parts.manager !== undefined && !isAgentsLogin;
  return config.MUSTER_STAND_IN === 'on' && isPossible ? new StandIn(instance) : undefined;
}

class StandIn implements Service {
  readonly #agent: Instance;
  readonly #loop: Service;
  #manager: Manager | undefined;
  #turn: Promise<unknown> | undefined;
  /** After an outage of Redis, managers need one interval to renew their leases, so the first miss proves nothing. */
  #hadManager = false;

  constructor(agent: Instance) {
    this.#agent = agent;
    const { emitter, ports } = agent;
    const turn = (signal: AbortSignal): Promise<number> => {
      const checking = this.#check(signal);
      this.#turn = Promise.allSettled([checking]);
      return checking;
    };
    const options = { clock: ports.clock, emitter, everyMs: CHECK_MS, startsWithWait: true, reportsOnce: true };
    this.#loop = repeat('stand-in', turn, options);
  }

  start(): void {
    void this.#loop.start();
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
    if (this.#turn !== undefined) await within(this.#agent.ports.clock, STARTING_MS, this.#turn);
    await this.#stepDown().catch((error) => reportFailure(this.#agent.emitter, 'stand-in', error));
  }

  /** Resolves to the delay until the next check, in ms. */
  async #check(signal: AbortSignal): Promise<number> {
    const { ports, config, emitter } = this.#agent;
    const managers = await ports.agents.managers();
    const own = this.#manager?.instance.id;
    if (own !== undefined) {
      if (managers.some((other) => !isStandIn(other) || other < own)) await this.#stepDown();
      return CHECK_MS;
    }
    const isVacant = managers.length === 0 && !this.#hadManager;
    this.#hadManager = managers.length > 0;
    try {
      if (isVacant && (await this.#isFit())) await this.#takeOver(signal);
    } catch (error) {
      if (!signal.aborted) reportFailure(emitter, 'stand-in', error);
      // Only RabbitMQ knows whether the login may read the managers' queues.
      if (error instanceof MusterError && !error.retryable) void this.#loop.stop();
      return AFTER_FAILURE_MS;
    }
    if (this.#manager !== undefined) return CHECK_MS;
    // Agents that have withdrawn together must not try again together.
    return CHECK_MS + (config.MUSTER_LEASE_MS / 3) * (isVacant ? ports.random() : 1);
  }

  /** A manager without the installation's PostgreSQL would delete work that has not been archived. */
  async #isFit(): Promise<boolean> {
    const { ports } = this.#agent;
    if (!(await mayAccess(ports, 'journal'))) return false;
    return ports.postgres !== undefined || !(await ports.overviews.hasDatabase());
  }

  async #takeOver(signal: AbortSignal): Promise<void> {
    const { ports, config, emitter, agentId } = this.#agent;
    const id = STAND_IN + ports.names.name(6);
    try {
      await ports.agents.beat(id, config.MUSTER_LEASE_MS);
      if ((await ports.agents.managers()).some((other) => other !== id) || signal.aborted) return;
      this.#manager = await this.#startManager(id);
    } finally {
      if (this.#manager === undefined) await this.#endLease(id);
    }
    emitter.emit('manager.stood_in', { agent: agentId!, manager: id });
    if (signal.aborted) await this.#stepDown();
  }

  /** It shares the agent's settings, logs and metrics. */
  async #startManager(id: string): Promise<Manager> {
    const { config, ports: ofAgent } = this.#agent;
    const { startManager } = await parts.manager!();
    const ports = await servers().openLivePorts({ ...config, REDIS_URL: ofAgent.redis!.url }, id, ofAgent.observe);
    try {
      return await startManager(ports, config, 0, () => ports.close(), id);
    } catch (error) {
      await ports.close();
      throw error;
    }
  }

  async #stepDown(): Promise<void> {
    const manager = this.#manager;
    if (manager === undefined) return;
    this.#manager = undefined;
    const { id } = manager.instance;
    await manager.stop().finally(() => this.#endLease(id));
    this.#agent.emitter.emit('manager.stepped_down', { agent: this.#agent.agentId!, manager: id });
  }

  /** The next agent need not wait for the lease to expire. Never rejects. */
  async #endLease(id: string): Promise<void> {
    const { ports, emitter } = this.#agent;
    const ending = ports.agents.beat(id, 0).catch((error) => reportFailure(emitter, 'stand-in', error));
    await within(ports.clock, CHECK_MS, ending);
  }
}
