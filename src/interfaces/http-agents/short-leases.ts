// Ends the lease of an HTTP agent early, if the agent has asked for a short one (`lease_ms` in its record).
//
// An agent cannot renew its lease while the API or the store is down. The stored lease is therefore the long one of all
// HTTP agents, and a short lease counts only silence that a running API process has observed, with a working store.

import type { Instance } from '../../app/instance.js';
import { inBackground, reportFailure } from '../../base/async/service.js';
import { agentOf } from '../../base/instances.js';
import type { Cancel } from '../../base/time/clock.js';
import type { AgentRecord } from '../../core/registry/contract.js';

/** The connection on which a request arrived. */
export interface Connection {
  readonly remotePort?: number | undefined;
  once(event: 'end' | 'error', listener: () => void): unknown;
}

/** A lease is observed in this many steps. */
const STEPS = 5;
/** A check that ends this much later than planned shows that the store or this process was not working. */
const LATE_MS = 1000;
/** After a connection has closed: the time for requests that were already sent to renew the lease. */
const SETTLE_MS = 250;
/** A live agent reconnects within this time. */
const RECONNECT_MS = 750;

interface Watch {
  readonly delayMs: number;
  readonly silenceMs: number;
  /**
   * 'heard': a sign of life or an outage restarts the count. 'adopted': a sign of life ends the watch. 'closed': both
   * end it.
   */
  readonly kind: 'heard' | 'adopted' | 'closed';
}

export class ShortLeases {
  readonly #instance: Instance;
  /** By instance: the watches since its last heartbeat in this process. */
  readonly #watches = new Map<string, Set<Cancel>>();
  readonly #connections = new WeakSet<Connection>();
  #isStopped = false;
  #refusedAt = Number.NEGATIVE_INFINITY;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /** Watches for agents that died while no API was running. Those that are alive may be calling another process. */
  start(): void {
    const adopt = async (): Promise<void> => {
      for (const { instance, lease_ms: silenceMs } of await this.#instance.ports.agents.all())
        if (silenceMs !== undefined && !this.#watches.has(instance))
          this.#watch(instance, { delayMs: 0, silenceMs, kind: 'adopted' });
    };
    inBackground(this.#instance.emitter, 'lease', adopt());
  }

  stop(): void {
    this.#isStopped = true;
    for (const instance of this.#watches.keys()) this.#forget(instance);
  }

  /**
   * Call it after each renewal. `direct`: a connection whose other end is the agent's process, so that it closes when
   * the process dies. A proxy also closes connections when it restarts, which proves nothing.
   */
  heard({ instance, lease_ms: silenceMs }: AgentRecord, direct?: Connection): void {
    if (silenceMs === undefined) return;
    this.#forget(instance);
    this.#watch(instance, { delayMs: 0, silenceMs, kind: 'heard' });
    if (direct === undefined || this.#connections.has(direct)) return;
    this.#connections.add(direct);
    const suspect = () => this.#watch(instance, { delayMs: SETTLE_MS, silenceMs: RECONNECT_MS, kind: 'closed' });
    direct.once('end', suspect);
    direct.once('error', suspect);
  }

  /** Call it if the store could not take a heartbeat. It may still be readable. */
  refused(): void {
    this.#refusedAt = this.#instance.ports.clock.monotonic();
  }

  #forget(instance: string): void {
    for (const cancel of this.#watches.get(instance) ?? []) cancel();
    this.#watches.delete(instance);
  }

  #watch(instance: string, { delayMs, silenceMs, kind }: Watch): void {
    if (this.#isStopped) return;
    const { ports, emitter } = this.#instance;
    const watches = this.#watches.getOrInsert(instance, new Set());
    let cancelTimer: Cancel;
    let isOver = false;
    const end = (): void => {
      isOver = true;
      cancelTimer();
      if (watches.delete(end) && watches.size === 0) this.#watches.delete(instance);
    };
    watches.add(end);

    let lastHeartbeat: string | undefined;
    let silentSteps = 0;
    const afterOutage = (): void => {
      lastHeartbeat = undefined;
      if (kind === 'closed') end();
    };
    const check = async (dueAt: number): Promise<void> => {
      const record = await ports.agents.find(agentOf(instance), instance);
      if (isOver) return;
      if (record?.instance !== instance) return end();
      const wasRefusing = this.#refusedAt >= dueAt - Math.max(silenceMs / STEPS, LATE_MS);
      if (wasRefusing || ports.clock.monotonic() - dueAt >= LATE_MS) return afterOutage();
      const isSilent = record.last_heartbeat === lastHeartbeat;
      if (!isSilent && lastHeartbeat !== undefined && kind !== 'heard') return end();
      lastHeartbeat = record.last_heartbeat;
      silentSteps = isSilent ? silentSteps + 1 : 0;
      if (silentSteps < STEPS) return;
      await this.#expire(record);
      end();
    };
    const schedule = (ms: number): void => {
      const dueAt = ports.clock.monotonic() + ms;
      cancelTimer = ports.clock.after(ms, async () => {
        await check(dueAt).catch((error) => {
          if (lastHeartbeat !== undefined) reportFailure(emitter, 'lease', error);
          afterOutage();
        });
        if (!isOver) schedule(silenceMs / STEPS);
      });
    };
    schedule(delayMs);
  }

  /** A manager then rescues the agent's tasks. */
  async #expire({ agent_id: agent, instance, last_heartbeat }: AgentRecord): Promise<void> {
    const { ports, emitter } = this.#instance;
    if (!(await ports.agents.leave(agent, instance, 'lease_expired'))) return;
    const silent_ms = Math.max(0, ports.clock.now() - Date.parse(last_heartbeat));
    emitter.emit('agent.stale', { agent, instance, silent_ms });
    emitter.emit('agent.left', { agent, instance, reason: 'lease_expired' });
  }
}
