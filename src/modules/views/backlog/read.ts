// Reads the waiting and running work, for `muster status`, `muster doctor`, the dashboard and the metrics.

import { readBacklog } from '../../../core/policies/backlog/store.js';
import { type BrokerState, failedPublish, withAlarm } from '../../../core/worker/outages/alarms.js';
import type { OverviewStores } from '../overview/ports.js';
import type { CrashingTask, Running } from '../overview/store.js';
import { type Hung, HungAttempts, MIN_QUIET_MS } from './hung.js';
import { type Situation, type Wait, waitsOf } from './waits.js';

/** Longer than a failover or a reconnect takes. */
export const STALL_MS = 30_000;

/** One loss as the only suspect may be a coincidence, such as a failed node. */
const CRASHING_LOSSES = 2;

export interface Load extends Situation {
  readonly waits: readonly Wait[];
  readonly running: Running;
}

export interface Work extends Load {
  readonly broker: BrokerState;
  /** A process gets no confirms, so agents may not be receiving their tasks. */
  readonly hasFailedPublish?: boolean;
  /** The slots reserved for P0 tasks, by agent. */
  readonly reserved: ReadonlyMap<string, number>;
  /** The approximate time of the latest completed task, by capability. */
  readonly successes: ReadonlyMap<string, string>;
  readonly hung: readonly Hung[];
  readonly crashing: readonly CrashingTask[];
}

/** `now`: the time of the store, if it is known. */
export async function readWaits(stores: OverviewStores, now?: number): Promise<Load> {
  const [nowMs, backlog, managers, agents, ranks, paused, breakers, limited] = await Promise.all([
    now ?? stores.schedules.now(),
    readBacklog(stores),
    stores.agents.managers(),
    stores.agents.all(),
    stores.releases.all(),
    stores.agents.pauses(),
    stores.breakers.list(),
    stores.limits.backlog(),
  ]);
  const situation = { nowMs, backlog, managers: managers.length, agents, ranks, paused, breakers, limited };
  const busy = agents.filter(({ in_flight }) => in_flight > 0).map(({ instance }) => instance);
  const running = await stores.overviews.running(busy, nowMs - MIN_QUIET_MS);
  return { ...situation, waits: waitsOf(situation), running };
}

/** Adds to the load of one fleet what tells whether its work is stuck. */
export class WorkReader {
  readonly #hung = new HungAttempts();

  /** `connection`: the state of this process's own connection. */
  async read(stores: OverviewStores, connection: BrokerState, load: Load): Promise<Work> {
    const idle = load.waits.filter(({ kind, idleMs }) => kind === 'ready' && idleMs >= STALL_MS);
    const capabilities = [...new Set(idle.map(({ capability }) => capability))];
    const [broker, successes, hung, crashing, reserved] = await Promise.all([
      withAlarm(connection, stores.alarms),
      stores.letters.successes(),
      this.#hung.find(stores, load),
      stores.overviews.crashing(CRASHING_LOSSES),
      Promise.all(capabilities.map((capability) => stores.overviews.reservedSlots(capability))),
    ]);
    return {
      ...load,
      broker,
      hasFailedPublish: idle.length > 0 && (await failedPublish(stores.alarms)) !== undefined,
      hung,
      crashing,
      reserved: new Map(reserved.flatMap((agents) => [...agents])),
      successes: new Map([...successes].map(([capability, { at }]) => [capability, at])),
    };
  }
}
