// Collects the events and Redis keys of the core. app/catalog.ts adds those of the modules.

import type { NamesOf } from '../base/redis/keys.js';
import type { EventKind } from '../base/telemetry/define-event.js';
import { generalEvents } from '../base/telemetry/events.js';
import { routingKeys } from './policies/routing/keys.js';
import { suspectKeys } from './policies/suspects/keys.js';
import { retentionKeys } from './ports/retention/keys.js';
import { tenantKeys } from './ports/tenants/keys.js';
import { accessKeys } from './queue/access/keys.js';
import { backlogKeys } from './queue/backlog/keys.js';
import { blobEvents } from './queue/blobs/events.js';
import { blobKeys } from './queue/blobs/keys.js';
import { breakerEvents } from './queue/breakers/events.js';
import { breakerKeys } from './queue/breakers/keys.js';
import { budgetEvents } from './queue/budgets/events.js';
import { budgetKeys } from './queue/budgets/keys.js';
import { costEvents } from './queue/costs/events.js';
import { costKeys } from './queue/costs/keys.js';
import { letterEvents } from './queue/dead-letters/events.js';
import { letterKeys } from './queue/dead-letters/keys.js';

import { messageEvents } from './queue/events/events.js';
import { eventKeys } from './queue/events/keys.js';
import { formatKeys } from './queue/formats/keys.js';
import { journalKeys } from './queue/journal/keys.js';
import { ledgerKeys } from './queue/ledger/keys.js';
import { limitEvents } from './queue/limits/events.js';
import { limitKeys } from './queue/limits/keys.js';
import { lockEvents } from './queue/locks/events.js';
import { lockKeys } from './queue/locks/keys.js';
import { outputKeys } from './queue/output/keys.js';
import { registryEvents } from './queue/registry/events.js';
import { registryKeys } from './queue/registry/keys.js';
import { relayKeys } from './queue/relays/keys.js';
import { releaseKeys } from './queue/releases/keys.js';
import { requestEvents } from './queue/requests/events.js';
import { requestKeys } from './queue/requests/keys.js';
import { scheduleEvents } from './queue/schedules/events.js';
import { scheduleKeys } from './queue/schedules/keys.js';
import { subscriptionEvents } from './queue/subscriptions/events.js';
import { subscriptionKeys } from './queue/subscriptions/keys.js';
import { taskEvents } from './queue/tasks/events.js';
import { taskKeys } from './queue/tasks/keys.js';
import { mismatchKeys } from './runtime/mismatches/keys.js';
import { outageKeys } from './runtime/outages/keys.js';
import { workflowEvents } from './runtime/workflows/events.js';
import { workflowKeys } from './runtime/workflows/keys.js';

export const CORE_KEYS = {
  ...taskKeys,
  ...routingKeys,
  ...suspectKeys,
  ...retentionKeys,
  ...limitKeys,
  ...scheduleKeys,
  ...registryKeys,
  ...releaseKeys,
  ...formatKeys,
  ...backlogKeys,
  ...breakerKeys,
  ...lockKeys,
  ...letterKeys,
  ...journalKeys,
  ...ledgerKeys,
  ...eventKeys,
  ...subscriptionKeys,
  ...relayKeys,
  ...accessKeys,
  ...requestKeys,
  ...blobKeys,
  ...budgetKeys,
  ...tenantKeys,
  ...costKeys,
  ...workflowKeys,
  ...mismatchKeys,
  ...outageKeys,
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
  ...subscriptionEvents,
  ...messageEvents,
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
