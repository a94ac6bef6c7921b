// Collects the errors, events, metrics and Redis keys that the features declare. Register a new feature here, its store
// in stores.ts, and its operations in operations/catalog.ts.

import * as generalErrors from '../base/errors/errors.js';
import * as httpErrors from '../base/errors/http-errors.js';
import type { ErrorTraits } from '../base/errors/muster-error.js';
import { type NamesOf, namesBelow } from '../base/redis/keys.js';
import type { Counts } from '../base/telemetry/define-event.js';
import type { MetricSpec } from '../base/telemetry/define-metric.js';
import type * as generalMetrics from '../base/telemetry/metrics.js';
import { CORE_EVENTS, CORE_KEYS, type EventData } from '../core/catalog.js';
import * as archiveErrors from '../core/ports/archive/errors.js';
import * as recoveryErrors from '../core/ports/recovery/errors.js';
import * as accessErrors from './access/errors.js';
import { archiveEvents } from './archive/events.js';
import { archiveKeys } from './archive/keys.js';
import * as artifactErrors from './artifacts/errors.js';
import { auditEvents } from './audit/events.js';
import { autonomyEvents } from './autonomy/events.js';
import { autonomyKeys } from './autonomy/keys.js';
import type * as autonomyMetrics from './autonomy/metrics.js';
import * as riskErrors from './autonomy/risk/errors.js';
import { riskEvents } from './autonomy/risk/events.js';
import { riskKeys } from './autonomy/risk/keys.js';
import { routingEvents } from './autonomy/routing/events.js';
import { routingKeys } from './autonomy/routing/keys.js';
import * as blobErrors from './blobs/errors.js';
import * as breakerErrors from './breakers/errors.js';
import type * as breakerMetrics from './breakers/metrics.js';
import * as budgetErrors from './budgets/errors.js';
import { configurationKeys } from './configuration/keys.js';
import * as conversationErrors from './conversations/errors.js';
import { conversationKeys } from './conversations/keys.js';
import { coordinationEvents } from './coordination/events.js';
import { syncKeys } from './coordination/keys.js';
import * as letterErrors from './dead-letters/errors.js';
import type * as letterMetrics from './dead-letters/metrics.js';
import * as subscriptionErrors from './events/errors.js';
import type * as eventMetrics from './events/metrics.js';
import * as exposureErrors from './exposure/errors.js';
import { exposureKeys } from './exposure/keys.js';
import * as graphErrors from './graphs/errors.js';
import { graphEvents } from './graphs/events.js';
import { graphKeys } from './graphs/keys.js';
import * as handoffErrors from './handoffs/errors.js';
import { handoffEvents } from './handoffs/events.js';
import * as limitErrors from './limits/errors.js';
import type * as limitMetrics from './limits/metrics.js';
import * as lockErrors from './locks/errors.js';
import type * as lockMetrics from './locks/metrics.js';
import * as modelErrors from './models/errors.js';
import { modelEvents } from './models/events.js';
import { modelKeys } from './models/keys.js';
import * as notificationErrors from './notifications/errors.js';
import { notificationEvents } from './notifications/events.js';
import { notificationKeys } from './notifications/keys.js';
import * as outputErrors from './output/errors.js';
import { overviewEvents } from './overview/events.js';
import * as patternErrors from './patterns/errors.js';
import { recoveryEvents } from './recovery/events.js';
import { recoveryKeys } from './recovery/keys.js';
import * as registryErrors from './registry/errors.js';
import type * as registryMetrics from './registry/metrics.js';
import * as requestErrors from './requests/errors.js';
import * as scheduleErrors from './schedules/errors.js';
import * as sessionErrors from './sessions/errors.js';
import { sessionEvents } from './sessions/events.js';
import { sessionKeys } from './sessions/keys.js';
import * as taskErrors from './tasks/errors.js';
import type * as taskMetrics from './tasks/metrics.js';
import { erasureKeys } from './tenants/data/keys.js';
import * as tenantErrors from './tenants/errors.js';
import * as threadErrors from './threads/errors.js';
import { threadEvents } from './threads/events.js';
import { threadKeys } from './threads/keys.js';
import { throughputKeys } from './throughput/keys.js';
import * as triggerErrors from './triggers/errors.js';
import { triggerEvents } from './triggers/events.js';
import { triggerKeys } from './triggers/keys.js';
import type * as triggerMetrics from './triggers/metrics.js';
import { InputUnavailable } from './values/errors.js';
import * as voteErrors from './votes/errors.js';
import { voteEvents } from './votes/events.js';
import { voteKeys } from './votes/keys.js';
import * as workflowErrors from './workflows/errors.js';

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

/** Every kind of Redis key and channel: the source of docs/reference/redis-keys.md. */
export const KEYS = {
  ...CORE_KEYS,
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
};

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
    require('./tasks/metrics.js'),
    require('./limits/metrics.js'),
    require('./schedules/metrics.js'),
    require('./registry/metrics.js'),
    require('./requests/metrics.js'),
    require('./breakers/metrics.js'),
    require('./locks/metrics.js'),
    require('./dead-letters/metrics.js'),
    require('./sessions/metrics.js'),
    require('./events/metrics.js'),
    require('./votes/metrics.js'),
    require('./blobs/metrics.js'),
    require('./archive/metrics.js'),
    require('./threads/metrics.js'),
    require('./handoffs/metrics.js'),
    require('./autonomy/metrics.js'),
    require('./workflows/metrics.js'),
    require('./graphs/metrics.js'),
    require('./triggers/metrics.js'),
    require('./costs/metrics.js'),
    require('./budgets/metrics.js'),
    require('./models/metrics.js'),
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
    autonomyMetrics.AutonomySources,
    triggerMetrics.TriggerSources,
    generalMetrics.GeneralSources {}
