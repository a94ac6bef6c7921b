// Starts and stops the HTTP API: the server with its routes, the event WebSocket and the metrics port.

import type { FastifyInstance } from 'fastify';
import type { Client } from '../../app/client/client.js';
import type { ProcessMetrics } from '../../app/telemetry/process-metrics.js';
import type { MetricsServer } from '../../app/telemetry/prometheus.js';
import { joinAsHost, portRefused } from '../../app/telemetry/shared-endpoint.js';
import { InvalidConfig } from '../../base/errors/errors.js';
import { isLoopback } from '../../base/net/loopback.js';
import { serverTls } from '../../base/net/tls.js';
import type { Config } from '../../base/process/config.js';
import { VERSION } from '../../base/process/version.js';
import type { Authenticator } from '../../core/access/store.js';
import { outsideWork } from '../../core/context/running-work.js';
import { Connections } from './connections.js';
import { openApi } from './openapi.js';
import { REFERENCE_POLICY, referencePage } from './reference-page.js';
import { ok, type Route, route } from './route.js';
import { dashboardRoutes } from './routes/dashboard.js';
import { ROUTES } from './routes.js';
import { createServer } from './server.js';
import { openServices, type Services } from './services.js';
import { serveWebSockets } from './websocket-server.js';

export interface ApiOptions {
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  readonly authenticator: Authenticator;
}

export interface Api extends AsyncDisposable {
  readonly url: string;
  readonly app: FastifyInstance;
  /**
   * Ends long polls and event streams immediately, and closes the port. Waits up to MUSTER_DRAIN_MS for other requests
   * and for callbacks. Idempotent. Does not close the client.
   */
  stop(): Promise<void>;
}

/** Resolves once the API is listening. Rejects with INVALID_CONFIG if it cannot bind the address. */
export function startApi(client: Client, options: ApiOptions): Promise<Api> {
  return outsideWork(() => start(client, options));
}

async function start(client: Client, options: ApiOptions): Promise<Api> {
  const { host, authenticator } = options;
  requireTls(host, client.instance.config);
  const stopping = new AbortController();
  const services = await openServices(client, authenticator, isLoopback(host));
  const listening = await listen(client, options, services, stopping.signal).catch(async (error) => {
    await services.live.stop();
    throw error;
  });
  const { app, url, connections, metricsServer } = listening;
  services.pusher.start();
  services.leases.start();
  let stopped: Promise<void> | undefined;
  const drain = async (): Promise<void> => {
    const { clock } = client.instance.ports;
    const endsAt = clock.monotonic() + client.instance.config.MUSTER_DRAIN_MS;
    services.leases.stop();
    connections.refuseNew();
    // Cut off requests that exceed the drain time, before a supervisor kills the whole process.
    const cancel = clock.after(endsAt - clock.monotonic(), () => connections.destroyAll());
    // Stop live events without waiting for requests, so that another API takes over event collection immediately.
    await Promise.all([services.live.stop(), app.close(), services.pusher.stop(endsAt - clock.monotonic())]);
    cancel();
    await services.callbacks.drain(Math.max(0, endsAt - clock.monotonic()));
    await metricsServer?.close();
  };
  const stop = (): Promise<void> => {
    stopping.abort();
    stopped ??= drain();
    return stopped;
  };
  return { url, app, stop, [Symbol.asyncDispose]: stop };
}

/** Opens the API port and, if configured, the metrics port. If either fails, both are closed. */
async function listen(
  client: Client,
  { host, port, authenticator }: ApiOptions,
  services: Services,
  stopping: AbortSignal,
) {
  const app = await createServer({
    client,
    services,
    authenticator,
    routes: [...ROUTES, ...documentRoutes(), ...dashboardRoutes],
    stopping,
  });
  try {
    serveWebSockets(app, { client, authenticator, live: services.live, stopping });
    const connections = new Connections(app.server, serverTls(client.instance.config) !== undefined);
    const url = await app.listen({ host, port }).catch((error) => {
      throw portRefused('MUSTER_API_PORT', port, host, error);
    });
    return { app, url, connections, metricsServer: await serveMetrics(client, services.metrics) };
  } catch (error) {
    await app.close();
    throw error;
  }
}

/** Throws INVALID_CONFIG if API keys and tokens would cross a network unencrypted, unless the settings allow that. */
function requireTls(host: string, config: Config): void {
  const { MUSTER_INSECURE, MUSTER_API_TLS, MUSTER_API_TLS_CERT } = config;
  if (isLoopback(host) || MUSTER_API_TLS_CERT !== undefined) return;
  if (MUSTER_INSECURE === 'allow' || MUSTER_API_TLS === 'elsewhere') return;
  throw InvalidConfig(
    `MUSTER_API_HOST: ${host} is reachable from other machines, and TLS is not configured; set MUSTER_API_TLS_CERT ` +
      'and MUSTER_API_TLS_KEY, or set MUSTER_API_TLS=elsewhere if a proxy terminates TLS',
  );
}

/** Also serves the metrics on MUSTER_METRICS_PORT, if set, without authentication, as other processes do. */
async function serveMetrics(client: Client, metrics: ProcessMetrics): Promise<MetricsServer | undefined> {
  const { MUSTER_METRICS_PORT: port } = client.instance.config;
  if (port === 0) return undefined;
  return joinAsHost(client.instance, port, metrics);
}

/**
 * Routes for the OpenAPI document and the HTML reference, both of which also describe these two routes. They are
 * generated on the first request, which cuts API startup time by a seventh.
 */
export function documentRoutes(): Route[] {
  const about = { method: 'GET', tag: 'health', role: 'anyone', errors: [] } as const;
  const json = route({
    ...about,
    path: '/openapi.json',
    id: 'openApi',
    summary: 'Get the OpenAPI 3.1 document',
    responses: { 200: { description: 'The document.', content: 'application/json' } },
    handle: async () => ok(JSON.stringify(texts().document)),
  });
  const html = route({
    ...about,
    path: '/docs',
    id: 'reference',
    summary: 'Get the API reference as HTML',
    responses: { 200: { description: 'The API reference.', content: 'text/html; charset=utf-8' } },
    handle: async () => ({ status: 200, body: texts().page, headers: { 'content-security-policy': REFERENCE_POLICY } }),
  });
  let made: { readonly document: ReturnType<typeof openApi>; readonly page: string } | undefined;
  const texts = (): NonNullable<typeof made> => {
    if (made === undefined) {
      const document = openApi([...ROUTES, json, html], VERSION);
      made = { document, page: referencePage(document) };
    }
    return made;
  };
  return [json, html];
}

/** The served document, for docs/openapi.json. */
export function apiDocument(version: string): object {
  return openApi([...ROUTES, ...documentRoutes()], version);
}
