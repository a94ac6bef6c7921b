// Objects that all requests of one API process share.

import type { Client } from '../../app/client/client.js';
import { metricsOf } from '../../app/telemetry/metrics-endpoint.js';
import type { ProcessMetrics } from '../../app/telemetry/process-metrics.js';
import { callbackRules } from '../../base/net/addresses.js';
import type { Authenticator } from '../../core/access/store.js';
import { ShortLeases } from '../http-agents/short-leases.js';
import { Callbacks } from './callbacks.js';
import { type LiveEvents, openLiveEvents } from './live-events.js';
import { RequestPusher } from './request-pusher.js';

export interface Services {
  readonly callbacks: Callbacks;
  readonly pusher: RequestPusher;
  readonly leases: ShortLeases;
  readonly metrics: ProcessMetrics;
  readonly live: LiveEvents;
  readonly authenticator: Authenticator;
}

/** `isLocal`: the API listens on loopback only, so it may post to loopback addresses. */
export async function openServices(client: Client, authenticator: Authenticator, isLocal: boolean): Promise<Services> {
  const live = await openLiveEvents(client.instance, authenticator);
  const hosts = callbackRules(client.instance.config, isLocal);
  return {
    callbacks: new Callbacks(client, hosts),
    pusher: new RequestPusher(client.instance, hosts),
    leases: new ShortLeases(client.instance),
    metrics: await metricsOf(client.instance, [], { streams: () => live.streams() }),
    live,
    authenticator,
  };
}
