// Collects the errors, events, metrics and Redis keys that the features declare. Register a new feature here, its store
// in stores.ts, and its operations in operations/catalog.ts.

import { type ErrorTraits, ownErrorCodes } from '../base/errors/muster-error.js';
import '../core/policies/keys.js';
import * as generalErrors from '../base/errors/errors.js';
import * as httpErrors from '../base/errors/http-errors.js';
import { defineKeys, type NamesOf, namesBelow } from '../base/redis/keys.js';
import type { Counts } from '../base/telemetry/define-event.js';
import type { MetricSpec } from '../base/telemetry/define-metric.js';
import { telemetryKeys } from '../base/telemetry/keys.js';
import type * as generalMetrics from '../base/telemetry/metrics.js';
import * as accessErrors from '../core/access/errors.js';
import { CORE_EVENTS, CORE_KEYS, type EventData } from '../core/catalog.js';
import * as artifactErrors from '../core/data/artifacts/errors.js';
import * as blobErrors from '../core/data/blobs/errors.js';
import * as outputErrors from '../core/data/output/errors.js';
import { InputUnavailable } from '../core/data/values/errors.js';
import type * as eventMetrics from '../core/messaging/events/metrics.js';
import * as requestErrors from '../core/messaging/requests/errors.js';
import * as subscriptionErrors from '../core/messaging/subscriptions/errors.js';
import type * as subscriptionMetrics from '../core/messaging/subscriptions/metrics.js';
import * as breakerErrors from '../core/policies/breakers/errors.js';
import type * as breakerMetrics from '../core/policies/breakers/metrics.js';
import * as budgetErrors from '../core/policies/budgets/errors.js';
import * as limitErrors from '../core/policies/limits/errors.js';
import type * as limitMetrics from '../core/policies/limits/metrics.js';
import * as lockErrors from '../core/policies/locks/errors.js';
import type * as lockMetrics from '../core/policies/locks/metrics.js';
import * as archiveErrors from '../core/ports/archive/errors.js';
import * as recoveryErrors from '../core/ports/recovery/errors.js';
import * as letterErrors from '../core/queue/dead-letters/errors.js';
import type * as letterMetrics from '../core/queue/dead-letters/metrics.js';
import * as taskErrors from '../core/queue/task/errors.js';
import type * as taskMetrics from '../core/queue/task/metrics.js';
import * as registryErrors from '../core/registry/errors.js';
import type * as registryMetrics from '../core/registry/metrics.js';
import * as scheduleErrors from '../core/schedules/errors.js';
import * as workflowErrors from '../core/workflows/histories/errors.js';
import * as modelErrors from '../integrations/ai/models/errors.js';
import { modelEvents } from '../integrations/ai/models/events.js';
import { modelKeys } from '../integrations/ai/models/keys.js';
import * as conversationErrors from '../integrations/chat/conversations/errors.js';
import { conversationKeys } from '../integrations/chat/conversations/keys.js';
import * as graphErrors from '../integrations/langgraph/graphs/errors.js';
import { graphEvents } from '../integrations/langgraph/graphs/events.js';
import { graphKeys } from '../integrations/langgraph/graphs/keys.js';
import { autonomyEvents } from '../modules/automation/autonomy/events.js';
import { autonomyKeys } from '../modules/automation/autonomy/keys.js';
import type * as autonomyMetrics from '../modules/automation/autonomy/metrics.js';
import * as riskErrors from '../modules/automation/autonomy/risk/errors.js';
import { riskEvents } from '../modules/automation/autonomy/risk/events.js';
import { riskKeys } from '../modules/automation/autonomy/risk/keys.js';
import { routingEvents } from '../modules/automation/autonomy/routing/events.js';
import { routingKeys } from '../modules/automation/autonomy/routing/keys.js';
import * as notificationErrors from '../modules/automation/notifications/errors.js';
import { notificationEvents } from '../modules/automation/notifications/events.js';
import { notificationKeys } from '../modules/automation/notifications/keys.js';
import * as patternErrors from '../modules/automation/patterns/errors.js';
import * as releaseErrors from '../modules/automation/releases/errors.js';
import { releaseEvents } from '../modules/automation/releases/events.js';
import type * as releaseMetrics from '../modules/automation/releases/metrics.js';
import * as triggerErrors from '../modules/automation/triggers/errors.js';
import { triggerEvents } from '../modules/automation/triggers/events.js';
import { triggerKeys } from '../modules/automation/triggers/keys.js';
import type * as triggerMetrics from '../modules/automation/triggers/metrics.js';
import { coordinationEvents } from '../modules/collaboration/coordination/events.js';
import { syncKeys } from '../modules/collaboration/coordination/keys.js';
import * as handoffErrors from '../modules/collaboration/handoffs/errors.js';
import { handoffEvents } from '../modules/collaboration/handoffs/events.js';
import * as sessionErrors from '../modules/collaboration/sessions/errors.js';
import { sessionEvents } from '../modules/collaboration/sessions/events.js';
import { sessionKeys } from '../modules/collaboration/sessions/keys.js';
import * as threadErrors from '../modules/collaboration/threads/errors.js';
import { threadEvents } from '../modules/collaboration/threads/events.js';
import { threadKeys } from '../modules/collaboration/threads/keys.js';
import * as voteErrors from '../modules/collaboration/votes/errors.js';
import { voteEvents } from '../modules/collaboration/votes/events.js';
import { voteKeys } from '../modules/collaboration/votes/keys.js';
import type * as outboxMetrics from '../modules/database/outbox/metrics.js';
import { replayKeys } from '../modules/dead-letters/replays/keys.js';
import { archiveEvents } from '../modules/storage/archive/events.js';
import { archiveKeys } from '../modules/storage/archive/keys.js';
import { configurationKeys } from '../modules/storage/configuration/keys.js';
import * as erasureErrors from '../modules/storage/erasure/errors.js';
import { recoveryEvents } from '../modules/storage/recovery/events.js';
import { recoveryKeys } from '../modules/storage/recovery/keys.js';
import * as exposureErrors from '../modules/tenancy/exposure/errors.js';
import { exposureKeys } from '../modules/tenancy/exposure/keys.js';
import { erasureKeys } from '../modules/tenancy/tenants/data/keys.js';
import * as tenantErrors from '../modules/tenancy/tenants/errors.js';
import { auditEvents } from '../modules/views/audit/events.js';
import type * as backlogMetrics from '../modules/views/backlog/metrics.js';
import { overviewEvents } from '../modules/views/overview/events.js';
import { overviewKeys } from '../modules/views/overview/keys.js';
import { throughputKeys } from '../modules/views/throughput/keys.js';

const errors = [
  generalErrors,
  httpErrors,
  taskErrors,
  limitErrors,
  scheduleErrors,
  registryErrors,
  requestErrors,
  subscriptionErrors,
  breakerErrors,
  lockErrors,
  letterErrors,
  sessionErrors,
  accessErrors,
  voteErrors,
  budgetErrors,
  tenantErrors,
  erasureErrors,
  modelErrors,
  blobErrors,
  artifactErrors,
  // Its other errors are variants of PAYLOAD_TOO_LARGE.
  { InputUnavailable },
  handoffErrors,
  exposureErrors,
  graphErrors,
  threadErrors,
  conversationErrors,
  riskErrors,
  releaseErrors,
  workflowErrors,
  patternErrors,
  triggerErrors,
  notificationErrors,
  outputErrors,
  archiveErrors,
  recoveryErrors,
];

/** The HTTP status and retryability of every error code. docs/errors.md is generated from it. */
export const errorTable: ReadonlyMap<string, ErrorTraits> = new Map(
  errors.flatMap((some) => Object.values(some)).map(({ code, traits }) => [code, traits]),
);

for (const code of errorTable.keys()) ownErrorCodes.add(code);

/** Every kind of Redis key and channel: the source of docs/reference/redis-keys.md. */
export const KEYS = defineKeys({
  ...CORE_KEYS,
  ...replayKeys,
  ...configurationKeys,
  ...sessionKeys,
  ...voteKeys,
  ...syncKeys,
  ...modelKeys,
  ...exposureKeys,
  ...graphKeys,
  ...threadKeys,
  ...conversationKeys,
  ...throughputKeys,
  ...autonomyKeys,
  ...riskKeys,
  ...routingKeys,
  ...triggerKeys,
  ...notificationKeys,
  ...archiveKeys,
  ...recoveryKeys,
  ...erasureKeys,
  ...overviewKeys,
  ...telemetryKeys,
});

/** The key names under `prefix`, which is MUSTER_PREFIX. */
export interface Keys extends NamesOf<typeof KEYS> {
  readonly prefix: string;
}

export function keysFor(prefix: string): Keys {
  return { prefix, ...namesBelow(prefix, KEYS) };
}

/** Every event: its data and its log line. */
export const EVENTS = {
  ...CORE_EVENTS,
  ...sessionEvents,
  ...auditEvents,
  ...voteEvents,
  ...threadEvents,
  ...handoffEvents,
  ...autonomyEvents,
  ...riskEvents,
  ...routingEvents,
  ...releaseEvents,
  ...graphEvents,
  ...coordinationEvents,
  ...triggerEvents,
  ...notificationEvents,
  ...modelEvents,
  ...archiveEvents,
  ...recoveryEvents,
  ...overviewEvents,
};

/** The name of one of Muster's own events. docs/reference/events.md lists them. */
export type EventName = keyof typeof EVENTS;
export const EVENT_NAMES = Object.keys(EVENTS) as readonly EventName[];

/** The data of each event. */
export type MusterEvents = EventData<typeof EVENTS>;

declare module '../core/catalog.js' {
  interface EmittedEvents extends MusterEvents {}
}

/**
 * An event as published on `muster.event` with the routing key `event.<name>`, and as `muster events --json` prints it.
 */
export type EventRecord<N extends EventName = EventName> = {
  [K in N]: { readonly event: K; readonly at: string; readonly source: string } & MusterEvents[K];
}[N];

/** What a metrics.ts exports: metrics by any name, and `counts`. */
type MetricFile = Readonly<Record<string, MetricSpec>> & { readonly counts?: Counts<typeof EVENTS> };

/**
 * Every metric, and the events that update them: the source of docs/reference/metrics.md. Loaded only by processes that
 * serve metrics.
 */
export function loadMetrics(): { readonly metrics: readonly MetricSpec[]; readonly counts: Counts<typeof EVENTS> } {
  const files: readonly MetricFile[] = [
    require('../core/queue/task/metrics.js'),
    require('../core/policies/limits/metrics.js'),
    require('../core/schedules/metrics.js'),
    require('../core/registry/metrics.js'),
    require('../core/messaging/requests/metrics.js'),
    require('../core/policies/breakers/metrics.js'),
    require('../core/policies/locks/metrics.js'),
    require('../core/queue/dead-letters/metrics.js'),
    require('../modules/collaboration/sessions/metrics.js'),
    require('../core/messaging/events/metrics.js'),
    require('../core/messaging/subscriptions/metrics.js'),
    require('../modules/collaboration/votes/metrics.js'),
    require('../core/data/blobs/metrics.js'),
    require('../modules/storage/archive/metrics.js'),
    require('../modules/collaboration/threads/metrics.js'),
    require('../modules/collaboration/handoffs/metrics.js'),
    require('../modules/automation/autonomy/metrics.js'),
    require('../modules/automation/releases/metrics.js'),
    require('../modules/views/backlog/metrics.js'),
    require('../core/workflows/histories/metrics.js'),
    require('../integrations/langgraph/graphs/metrics.js'),
    require('../modules/automation/triggers/metrics.js'),
    require('../modules/database/outbox/metrics.js'),
    require('../core/policies/costs/metrics.js'),
    require('../core/policies/budgets/metrics.js'),
    require('../integrations/ai/models/metrics.js'),
    require('../base/telemetry/metrics.js'),
  ];
  return {
    metrics: files.flatMap(({ counts: _, ...metrics }) => Object.values(metrics)),
    counts: Object.assign({}, ...files.map(({ counts }) => counts)),
  };
}

/**
 * Functions that return the current values of gauges, called at each scrape. A gauge without a function is not
 * exported.
 */
export interface GaugeSources
  extends taskMetrics.TaskSources,
    limitMetrics.LimitSources,
    registryMetrics.RegistrySources,
    breakerMetrics.BreakerSources,
    lockMetrics.LockSources,
    letterMetrics.LetterSources,
    eventMetrics.EventSources,
    subscriptionMetrics.SubscriptionSources,
    autonomyMetrics.AutonomySources,
    releaseMetrics.ReleaseSources,
    backlogMetrics.BacklogSources,
    triggerMetrics.TriggerSources,
    outboxMetrics.OutboxSources,
    generalMetrics.GeneralSources {}
