// The operation that shows the overview.

import type { StoreReader } from '../../app/stores.js';
import { systemClock } from '../../base/time/clock.js';
import { gives } from '../../base/validation/named-schemas.js';
import { type Overview, overview } from '../../modules/views/overview/contract.js';
import { FleetReader } from '../../modules/views/overview/read.js';
import { overviewOf } from '../../modules/views/overview/rules.js';
import { storeQuery } from './operation.js';

const EVERY_MS = 1000;

interface Shared {
  readonly reader: FleetReader;
  last?: Promise<Overview> | undefined;
  /** When the overview may be computed again; undefined while it is being computed. */
  nextMs?: number | undefined;
}

/** By task store: each process has one. */
const shared = new WeakMap<object, Shared>();

/** Computes the overview at most once a second. Callers within that second share the result. */
export function sharedOverview(stores: StoreReader): Promise<Overview> {
  const known = shared.getOrInsertComputed(stores.tasks, () => ({ reader: new FleetReader() }));
  const startedMs = systemClock.monotonic();
  if (known.last !== undefined && (known.nextMs === undefined || startedMs < known.nextMs)) return known.last;
  const computed = known.reader.read(stores).then(overviewOf);
  known.last = computed;
  known.nextMs = undefined;
  computed.then(
    () => {
      known.nextMs = startedMs + EVERY_MS;
    },
    () => {
      known.last = undefined;
    },
  );
  return computed;
}

export const showOverview = storeQuery({
  id: 'showOverview',
  path: 'GET /api/v1/overview',
  command: 'status',
  role: 'viewer',
  summary: 'What needs attention, how to fix it, and how busy the fleet is',
  description: 'Works while RabbitMQ is unavailable. Each API process caches the result for one second.',
  output: gives('Overview', overview),
  answer: 'The overview.',
  run: (stores) => sharedOverview(stores),
});

export const operations = [showOverview];
