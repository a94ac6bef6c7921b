// Metrics that belong to no feature: connections, HTTP and the process itself.
import { fractionOf, type MemoryUse } from '../redis/memory.js';
import type { Counts } from './define-event.js';
import { counter, few, gauge, histogram, many, type Now, readingFrom, USUAL } from './define-metric.js';
import type { generalEvents } from './events.js';

/** How busy the slots of an agent are. */
export interface SlotReading {
  readonly slots: number;
  readonly busy: number;
  readonly slotSeconds: number;
  readonly busySeconds: number;
  /** busySeconds / slotSeconds over the last minute, or since the last reading before that. */
  readonly utilisation: number;
}

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface GeneralSources {
  /** The BusState of the broker connection. */
  bus?(): Now<string>;
  /** Whether Redis is available. */
  store?(): Now<boolean>;
  /** Keyed by the id of each agent in this process. */
  slots?(): Now<ReadonlyMap<string, SlotReading>>;
  lostSpans?(): Now<number>;
  /** Bytes in use, by store. */
  storage?(): Now<Readonly<Record<string, number>>>;
  /** The memory of the fullest Redis node. */
  memory?(): Now<MemoryUse | undefined>;
  readonly problems?: () => readonly string[];
}

const read = readingFrom<GeneralSources>();
const ofSlots = (pick: (slots: SlotReading) => number) =>
  read('slots', (agents) => [...agents].map(([agent, slots]) => [{ agent }, pick(slots)] as const));

export const agentSlots = gauge(
  'muster_agent_slots',
  'Tasks an agent can run concurrently.',
  { agent: many },
  ofSlots((reading) => reading.slots),
);
export const agentBusySlots = gauge(
  'muster_agent_busy_slots',
  'Tasks an agent is running.',
  { agent: many },
  ofSlots((reading) => reading.busy),
);
export const agentUtilisation = gauge(
  'muster_agent_utilisation',
  'Fraction of slot time that was busy over the last minute, 0 to 1.',
  { agent: many },
  ofSlots((reading) => reading.utilisation),
);
export const agentSlotSeconds = counter(
  'muster_agent_slot_seconds_total',
  'Slot-seconds an agent offered.',
  { agent: many },
  ofSlots((reading) => reading.slotSeconds),
);
export const agentBusySlotSeconds = counter(
  'muster_agent_busy_slot_seconds_total',
  'Slot-seconds an agent was busy.',
  { agent: many },
  ofSlots((reading) => reading.busySeconds),
);
export const httpRequests = counter(
  'muster_http_requests_total',
  'HTTP requests served, by OpenAPI operation and status.',
  {
    operation: many,
    status: { cap: 40 },
  },
);
export const httpRequestSeconds = histogram(
  'muster_http_request_seconds',
  'HTTP request duration, including time spent waiting for results.',
  USUAL,
  {
    operation: many,
  },
);
export const callbacks = counter('muster_callbacks_total', 'Callbacks, by delivery outcome.', {
  outcome: ['delivered', 'failed'],
});
// Read at each scrape rather than set by events: a process that starts healthy gets no event, and the alert would have
// no series.
export const busReady = gauge(
  'muster_bus_ready',
  '1 while the broker connection is ready.',
  { role: few },
  read('bus', (state) => [[{ role: 'broker' }, state === 'ready' ? 1 : 0]]),
);
export const busBlocked = gauge(
  'muster_bus_blocked',
  '1 while a broker alarm blocks publishing.',
  { role: few },
  read('bus', (state) => [[{ role: 'broker' }, state === 'blocked' ? 1 : 0]]),
);
export const busStateChanges = counter(
  'muster_bus_state_changes_total',
  'State changes of the broker connection, by new state.',
  {
    role: few,
    state: ['connecting', 'ready', 'blocked', 'closed'],
  },
);
export const storeReady = gauge(
  'muster_store_ready',
  '1 while Redis is available.',
  {},
  read('store', (ready) => [[{}, ready ? 1 : 0]]),
);
export const loopFailures = counter(
  'muster_loop_failures_total',
  'Non-fatal failures of background loops and listeners.',
  { loop: few },
);
export const spansLost = counter(
  'muster_spans_lost_total',
  'Spans that could not be delivered to a collector.',
  {},
  read('lostSpans', (n) => [[{}, n]]),
);
export const stateStorage = gauge(
  'muster_state_storage_bytes',
  "Memory that the Redis server uses, and disk space of Muster's tables in PostgreSQL.",
  { store: ['redis', 'postgres'] },
  read('storage', (sizes) => Object.entries(sizes).map(([store, bytes]) => [{ store }, bytes])),
);
export const storeMemory = gauge(
  'muster_store_memory_ratio',
  'Used fraction of maxmemory on the fullest Redis node. New work is refused from 0.9. Absent without maxmemory.',
  {},
  read('memory', (memory) => (memory === undefined || memory.max === 0 ? [] : [[{}, fractionOf(memory)]])),
);
export const problems = gauge(
  'muster_problems',
  '1 for each check that finds a problem with the servers, as `muster doctor` names it. Reported by managers.',
  { check: { cap: 20 } },
  read('problems', (checks) => checks.map((check) => [{ check }, 1])),
);
export const scrapeFailures = counter(
  'muster_scrape_failures_total',
  'Gauges without a value in a scrape, because their source failed.',
  {
    source: few,
  },
);

export const counts: Counts<typeof generalEvents> = {
  'http.served': (e, m) => {
    m.add(httpRequests, { operation: e.operation, status: String(e.status) });
    m.observeMs(httpRequestSeconds, { operation: e.operation }, e.duration_ms);
  },
  'callback.delivered': (_, m) => m.add(callbacks, { outcome: 'delivered' }),
  'callback.failed': (_, m) => m.add(callbacks, { outcome: 'failed' }),
  'bus.state': (e, m) => m.add(busStateChanges, { role: e.role, state: e.state }),
  'loop.failed': (e, m) => m.add(loopFailures, { loop: e.loop }),
};
