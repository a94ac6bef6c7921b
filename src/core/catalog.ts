// Collects the events and Redis keys of the core. features/catalog.ts adds those of the modules.

import type { NamesOf } from '../base/redis/keys.js';
import type { EventKind } from '../base/telemetry/define-event.js';
import { generalEvents } from '../base/telemetry/events.js';
import { accessKeys } from '../features/access/keys.js';
import { blobEvents } from '../features/blobs/events.js';
import { blobKeys } from '../features/blobs/keys.js';
import { breakerEvents } from '../features/breakers/events.js';
import { breakerKeys } from '../features/breakers/keys.js';
import { budgetEvents } from '../features/budgets/events.js';
import { budgetKeys } from '../features/budgets/keys.js';
import { costEvents } from '../features/costs/events.js';
import { costKeys } from '../features/costs/keys.js';
import { letterEvents } from '../features/dead-letters/events.js';
import { letterKeys } from '../features/dead-letters/keys.js';
import { replayKeys } from '../features/dead-letters/replays/keys.js';
import { eventKeys } from '../features/events/keys.js';
import { formatKeys } from '../features/formats/keys.js';
import { journalKeys } from '../features/journal/keys.js';
import { ledgerKeys } from '../features/ledger/keys.js';
import { limitEvents } from '../features/limits/events.js';
import { limitKeys } from '../features/limits/keys.js';
import { lockEvents } from '../features/locks/events.js';
import { lockKeys } from '../features/locks/keys.js';
import { mismatchKeys } from '../features/mismatches/keys.js';
import { outputKeys } from '../features/output/keys.js';
import { registryEvents } from '../features/registry/events.js';
import { registryKeys } from '../features/registry/keys.js';
import { requestEvents } from '../features/requests/events.js';
import { requestKeys } from '../features/requests/keys.js';
import { scheduleEvents } from '../features/schedules/events.js';
import { scheduleKeys } from '../features/schedules/keys.js';
import { taskEvents } from '../features/tasks/events.js';
import { taskKeys } from '../features/tasks/keys.js';
import { workflowEvents } from '../features/workflows/events.js';
import { workflowKeys } from '../features/workflows/keys.js';
import { tenantKeys } from './ports/tenants/keys.js';

export const CORE_KEYS = {
  ...taskKeys,
  ...limitKeys,
  ...scheduleKeys,
  ...registryKeys,
  ...formatKeys,
  ...breakerKeys,
  ...lockKeys,
  ...letterKeys,
  ...replayKeys,
  ...journalKeys,
  ...ledgerKeys,
  ...eventKeys,
  ...accessKeys,
  ...requestKeys,
  ...blobKeys,
  ...budgetKeys,
  ...tenantKeys,
  ...costKeys,
  ...workflowKeys,
  ...mismatchKeys,
  ...outputKeys,
};

/** The key names under `prefix`, which is MUSTER_PREFIX. */
export interface CoreKeys extends NamesOf<typeof CORE_KEYS> {
  readonly prefix: string;
}

export const CORE_EVENTS = {
  ...taskEvents,
  ...limitEvents,
  ...scheduleEvents,
  ...registryEvents,
  ...requestEvents,
  ...breakerEvents,
  ...lockEvents,
  ...letterEvents,
  ...workflowEvents,
  ...costEvents,
  ...budgetEvents,
  ...blobEvents,
  ...generalEvents,
};

export type EventData<Kinds> = {
  readonly [N in keyof Kinds]: Kinds[N] extends EventKind<infer Data> ? Data : never;
};

/** The data of each event that an emitter carries. The whole catalog merges the other events into this interface. */
export interface EmittedEvents extends EventData<typeof CORE_EVENTS> {}

export type EmittedName = keyof EmittedEvents;

export type EmittedRecord = {
  [N in EmittedName]: { readonly event: N; readonly at: string; readonly source: string } & EmittedEvents[N];
}[EmittedName];
