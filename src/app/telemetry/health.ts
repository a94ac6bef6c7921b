// Health checks for orchestrators: whether the process itself works, and whether the broker and Redis are available.

import { unlessLate } from '../../base/async/within.js';
import type { Bus } from '../../base/bus/port.js';
import { TimedOut } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import type { Clock } from '../../base/time/clock.js';
import type { TaskListing } from '../../core/tasks/queries/store.js';
import type { Probes } from './prometheus.js';

/** A required server that is unavailable. */
export interface Missing {
  readonly what: 'broker' | 'store';
  readonly why: string;
}

/** Kubernetes probes time out after a second by default. Respond before that, with the reason. */
const STORE_MS = 800;

/** Pings Redis and checks the connection to the broker. Empty if both are available. Never rejects. */
export async function missingServers(ports: {
  readonly bus: Bus;
  readonly tasks: TaskListing;
  readonly clock: Clock;
}): Promise<readonly Missing[]> {
  const { bus, tasks, clock } = ports;
  const found: Missing[] = [];
  // Blocked counts as connected: a broker short of memory takes no new messages, but still delivers and takes acks.
  if (bus.state !== 'ready' && bus.state !== 'blocked') found.push({ what: 'broker', why: `it is ${bus.state}` });
  const why = await refusal(tasks, clock);
  if (why !== undefined) found.push({ what: 'store', why });
  return found;
}

function refusal(tasks: TaskListing, clock: Clock): Promise<string | undefined> {
  const answer = tasks.counts().then(() => undefined, errorMessage);
  return unlessLate(clock, STORE_MS, answer, () => TimedOut('The Redis health check', STORE_MS).message);
}

interface Process {
  readonly id: string;
  readonly closed: boolean;
  readonly refusals: readonly string[];
  readonly ports: Parameters<typeof missingServers>[0];
}

/** The probes of a process. `needs`: the only server that readiness depends on. Default: both. */
export function probesOf(instance: Process, needs?: Missing['what']): Probes {
  return {
    // Any response proves that the event loop is running. The broker and Redis are not checked, since a restart would
    // not help while they are down.
    alive: () => ({
      ok: !instance.closed,
      body: { status: instance.closed ? 'closed' : 'ok', instance: instance.id },
    }),
    async ready() {
      const refused = instance.refusals.map((why): Missing => ({ what: 'broker', why }));
      const lacks = [...(await missingServers(instance.ports)), ...refused];
      const ok = !lacks.some(({ what }) => what === (needs ?? what)) && !instance.closed;
      const status = ok ? 'ready' : instance.closed ? 'closed' : 'not_ready';
      return { ok, body: { status, instance: instance.id, broker: instance.ports.bus.state, missing: lacks } };
    },
  };
}
