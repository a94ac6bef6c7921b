// Collects the events and Redis keys of the core. app/catalog.ts adds those of the modules.

import type { NamesOf } from '../base/redis/keys.js';
import type { EventKind } from '../base/telemetry/define-event.js';
import { generalEvents } from '../base/telemetry/events.js';
import { accessKeys } from './access/keys.js';
import { blobEvents } from './data/blobs/events.js';
import { blobKeys } from './data/blobs/keys.js';
import { outputKeys } from './data/output/keys.js';
import { formatKeys } from './formats/keys.js';
import { journalKeys } from './journal/keys.js';
import { ledgerKeys } from './ledger/keys.js';
import { messageEvents } from './messaging/events/events.js';
import { eventKeys } from './messaging/events/keys.js';
import { relayKeys } from './messaging/relays/keys.js';
import { requestEvents } from './messaging/requests/events.js';
import { requestKeys } from './messaging/requests/keys.js';
import { subscriptionEvents } from './messaging/subscriptions/events.js';
import { subscriptionKeys } from './messaging/subscriptions/keys.js';
import { backlogKeys } from './policies/backlog/keys.js';
import { breakerEvents } from './policies/breakers/events.js';
import { breakerKeys } from './policies/breakers/keys.js';
import { budgetEvents } from './policies/budgets/events.js';
import { budgetKeys } from './policies/budgets/keys.js';
import { costEvents } from './policies/costs/events.js';
import { costKeys } from './policies/costs/keys.js';
import { limitEvents } from './policies/limits/events.js';
import { limitKeys } from './policies/limits/keys.js';
import { lockEvents } from './policies/locks/events.js';
import { lockKeys } from './policies/locks/keys.js';
import { releaseKeys } from './policies/releases/keys.js';
import { suspectKeys } from './policies/suspects/keys.js';
import { retentionKeys } from './ports/retention/keys.js';
import { tenantKeys } from './ports/tenants/keys.js';
import { letterEvents } from './queue/dead-letters/events.js';
import { letterKeys } from './queue/dead-letters/keys.js';
import { taskEvents } from './queue/task/events.js';
import { taskKeys } from './queue/task/keys.js';
import { registryEvents } from './registry/events.js';
import { registryKeys } from './registry/keys.js';
import { scheduleEvents } from './schedules/events.js';
import { scheduleKeys } from './schedules/keys.js';
import { outageKeys } from './worker/outages/keys.js';
import { workflowEvents } from './workflows/histories/events.js';
import { workflowKeys } from './workflows/histories/keys.js';
import { mismatchKeys } from './workflows/mismatches/keys.js';

export const CORE_KEYS = {
  ...taskKeys,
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
