// Detects lost agents, rescues their tasks, and removes them from the registry. Runs every second on every manager, so
// each step must be idempotent.

import { repeat, reportFailure, type Service } from '../../base/async/service.js';
import { BUS_ONLY } from '../../base/instances.js';
import type { Clock } from '../../base/time/clock.js';
import type { Emitter } from '../emitter.js';
import type { CoreInstance } from '../instance.js';
import type { AgentRecord } from './contract.js';
import type { AgentStore } from './store.js';

type Silent = Awaited<ReturnType<AgentStore['silent']>>[number];

export interface ReaperDeps {
  readonly store: AgentStore;
  readonly clock: Clock;
  readonly emitter: Pick<Emitter, 'emit'>;
  /** Renews this manager's lease. While that fails, agents cannot renew theirs either. */
  readonly beat: () => Promise<unknown>;
  /** False while the heartbeats of bus-only agents may be missing because of RabbitMQ. Called in every iteration. */
  readonly hearsBusAgents?: () => boolean;
  /** See AgentStore.silent(). */
  readonly afterLossMs?: number;
  /** Rescues every task of the instance. Idempotent. */
  readonly rescue: (instance: string, cause: Silent['cause']) => Promise<unknown>;
  /** The registry's record of an agent, with its last heartbeat. */
  readonly known: (agent: string) => AgentRecord | undefined;
}

const LOOP = 'reaper';
const INTERVAL_MS = 1000;
/**
 * No agent can send heartbeats while Redis is unavailable. After an outage, agents get one heartbeat interval plus a
 * margin before they count as lost.
 */
const AFTER_OUTAGE_MS = 6000;
/** How long records of lost agents are kept, to show them as offline. */
const KEEP_OFFLINE_MS = 3_600_000;
const CLEAR_MS = 60_000;
/** A failing host can take hundreds of agents with it. */
const MAX_CONCURRENT_RESCUES = 16;

/** `rescue` rescues every task that an instance holds. */
export function reaper({ ports, emitter, registry, id, config }: CoreInstance, rescue: ReaperDeps['rescue']): Service {
  const { agents: store, clock } = ports;
  const beat = () => store.beat(id, config.MUSTER_LEASE_MS);
  // An agent renews its lease three times per period.
  const afterLossMs = Math.ceil(config.MUSTER_LEASE_MS / 3) + INTERVAL_MS;
  const known = (agent: string) => registry.get(agent);
  let deafUntil = Number.NEGATIVE_INFINITY;
  const hearsBusAgents = (): boolean => {
    if (ports.bus.state !== 'ready') deafUntil = clock.monotonic() + config.MUSTER_HEARTBEAT_MS;
    return clock.monotonic() >= deafUntil;
  };
  return new Reaper({ store, clock, emitter, rescue, beat, known, afterLossMs, hearsBusAgents }).service();
}

export class Reaper {
  readonly #deps: ReaperDeps;
  #storeUnavailable = false;
  #isFirst = true;
  #notBefore = Number.NEGATIVE_INFINITY;
  #clearAt: number;

  constructor(deps: ReaperDeps) {
    this.#deps = deps;
    this.#clearAt = deps.clock.monotonic() + CLEAR_MS;
  }

  /**
   * The first iteration runs immediately, to see early which instances are connected. An instance that was seen
   * connected is declared dead about a second after it disconnects; any other only after several seconds.
   */
  service(): Service {
    const options = { ...this.#deps, everyMs: INTERVAL_MS, stopWaits: true, reportsOnce: true };
    return repeat(LOOP, () => this.#turn(), options);
  }

  /** Resolves to the delay until the next iteration, in ms. Rejects while the store is unavailable. */
  async #turn(): Promise<number> {
    const { clock, store, beat } = this.#deps;
    try {
      if (this.#isFirst) await this.#detectOutage();
      if (this.#storeUnavailable) {
        await beat();
        this.#storeUnavailable = false;
        this.#notBefore = clock.monotonic() + AFTER_OUTAGE_MS;
      }
      if (clock.monotonic() < this.#notBefore) return INTERVAL_MS;
      await this.#reap();
      if (clock.monotonic() >= this.#clearAt) await this.#clear();
      // Detecting a killed process takes two polls. Schedule the second as soon as it can be conclusive.
      return Math.min(INTERVAL_MS, (await store.nextPollMs()) ?? INTERVAL_MS);
    } catch (error) {
      this.#storeUnavailable = true;
      throw error;
    }
  }

  /**
   * If all agents are offline, assume that Redis was unavailable before this manager started. The heartbeats of a
   * bus-only agent may also be waiting for a manager.
   */
  async #detectOutage(): Promise<void> {
    const { clock, store } = this.#deps;
    const agents = await store.all();
    const offline = agents.filter(({ status }) => status === 'offline');
    if (offline.some(({ kind, in_flight }) => offline.length === agents.length || (kind === 'bus' && in_flight > 0)))
      this.#notBefore = clock.monotonic() + AFTER_OUTAGE_MS;
    this.#isFirst = false;
  }

  /** Handles every lost instance. Rejects only if the store cannot list them. */
  async #reap(): Promise<void> {
    const { store, afterLossMs, hearsBusAgents } = this.#deps;
    const sparesBusAgents = hearsBusAgents?.() === false;
    const waiting = (await store.silent(afterLossMs)).filter(
      ({ instance }) => !(sparesBusAgents && instance.startsWith(BUS_ONLY)),
    );
    const reapNext = async (): Promise<void> => {
      for (let silent = waiting.shift(); silent !== undefined; silent = waiting.shift()) {
        // After a failure the instance stays marked as dead, so the next iteration or another manager retries.
        await this.#reapOne(silent).catch((error) => reportFailure(this.#deps.emitter, LOOP, error));
      }
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_RESCUES }, reapNext));
  }

  async #reapOne({ instance, agent, cause }: Silent): Promise<void> {
    const { store, rescue, known, clock, emitter } = this.#deps;
    await rescue(instance, cause);
    const record = agent === undefined ? undefined : known(agent);
    // Only one manager gets `true`, so the events are emitted once.
    if (agent !== undefined && (await store.leave(agent, instance, 'lease_expired'))) {
      const heardAt = record === undefined ? clock.now() : Date.parse(record.last_heartbeat);
      emitter.emit('agent.stale', { agent, instance, silent_ms: Math.max(0, clock.now() - heardAt) });
      emitter.emit('agent.left', { agent, instance, reason: 'lease_expired' });
    }
    await store.forget(instance);
  }

  /** Removes the records of agents that have been offline for KEEP_OFFLINE_MS. */
  async #clear(): Promise<void> {
    const { store, clock } = this.#deps;
    this.#clearAt = clock.monotonic() + CLEAR_MS;
    for (const record of await store.all()) {
      const silentMs = clock.now() - Date.parse(record.last_heartbeat);
      if (record.status !== 'offline' || silentMs < KEEP_OFFLINE_MS) continue;
      await store.leave(record.agent_id, record.instance, 'stopped');
    }
  }
}
