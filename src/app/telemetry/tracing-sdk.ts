// Exports spans with the OpenTelemetry SDK, by OTLP, to Jaeger or both. The SDK is slow to load, so it is
// loaded only when tracing is on. A collector outage causes no error, log line or delay: lost spans are only counted.

import { readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { isDeepStrictEqual } from 'node:util';
import { context, propagation, trace } from '@opentelemetry/api';
import type { Resource } from '@opentelemetry/resources';
import type { Sampler, SpanExporter } from '@opentelemetry/sdk-trace';
import { within } from '../../base/async/within.js';
import { Closed } from '../../base/errors/errors.js';
import { warnOnce } from '../../base/errors/warn-once.js';
import { fromEnvironment, wholeEnvironment } from '../../base/process/config.js';
import { loadError } from '../../base/process/packages.js';
import { activeTracer, sampledByIdAlone, shareTracer } from '../../base/telemetry/tracing.js';
import { registrations } from '../../base/telemetry/untraced.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import { besideHost, hostExportsTo, type ProviderConfig } from './host-provider.js';
import { applyLogLevel, batchesOf, propagatorOf, spanLimitsOf } from './sdk-environment.js';
import { batching, counted, type Losses } from './span-losses.js';
import { exporterPerService, namingServices } from './span-services.js';
import { type OtelSettings, otlpSetting, otlpUrl, type Sampling, samplingOf } from './trace-settings.js';

export const JAEGER_ENDPOINT = 'http://localhost:14268/api/traces';
const SHUTDOWN_MS = 3000;

export interface TracingOptions {
  /**
   * - otlp: exports to OTEL_EXPORTER_OTLP_ENDPOINT (default http://localhost:4318), as JSON over HTTP unless
   *   OTEL_EXPORTER_OTLP_PROTOCOL is set.
   * - jaeger: Jaeger's Thrift over HTTP.
   *
   * The SDK's other OTEL_* variables apply too.
   */
  readonly mode: 'otlp' | 'jaeger' | 'both' | 'none';
  /** OTEL_SERVICE_NAME overrides it. */
  readonly serviceName: string;
  /** Default JAEGER_ENDPOINT. */
  readonly jaegerEndpoint?: string;
  /**
   * Share of traces to record, 0 to 1. Decided by the trace id, so processes with the same ratio record the same
   * traces. Default: as OTEL_TRACES_SAMPLER says, or 1.
   */
  readonly sampleRatio?: number | undefined;
  /** Default: the environment. */
  readonly settings?: OtelSettings;
  /** Resource attributes, added to every span of this process. */
  readonly attributes?: Readonly<Record<string, string>>;
  readonly clock?: Clock;
}

export interface Tracing {
  /** Flushes for at most 3 s. The last user also unregisters the SDK. Never rejects, and may be called twice. */
  shutdown(): Promise<void>;
  /** How many spans exporters could not deliver. In mode both, a span that neither delivered counts twice. */
  lost(): number;
}

const NO_TRACING: Tracing = { shutdown: async () => {}, lost: () => 0 };

interface Collector {
  readonly kind: 'otlp' | 'jaeger';
  /** Undefined: the default of the exporter. */
  readonly url: string | undefined;
}

interface Exporting {
  /** The collectors and the sampling, to compare with those of a later user. */
  readonly signature: string;
  users: number;
  flush(): Promise<void>;
  stop(): Promise<void>;
  lost(): number;
}

/** All clients, agents and managers of a process share the exporters of the first. */
let exporting: Exporting | undefined;

/**
 * Exports the spans of this process. If the host program has registered its own SDK, that one receives them too, and
 * no second exporter is started for a collector to which it already exports.
 */
export async function startTracing(options: TracingOptions): Promise<Tracing> {
  if (options.mode === 'none') return NO_TRACING;
  const settings: OtelSettings = options.settings ?? wholeEnvironment();
  const collectors: Collector[] = [];
  if (options.mode !== 'jaeger') collectors.push({ kind: 'otlp', url: otlpUrl(settings) });
  if (options.mode !== 'otlp') collectors.push({ kind: 'jaeger', url: options.jaegerEndpoint ?? JAEGER_ENDPOINT });
  const sampling = samplingOf(settings, options.sampleRatio);
  const signature = JSON.stringify([collectors, sampling.ratio]);
  if (exporting === undefined) {
    const started = startExporting(options, settings, collectors, sampling);
    if (started === undefined) return NO_TRACING;
    exporting = { ...started, signature, users: 0 };
  } else if (exporting.signature !== signature)
    warnOnce('This process already exports spans with another collector or sample ratio, which stay in effect');
  return use(exporting);
}

function use(shared: Exporting): Tracing {
  // Lost spans are reported once per process.
  const isFirst = shared.users++ === 0;
  let leaving: Promise<void> | undefined;
  const leave = (): Promise<void> => {
    if (--shared.users > 0) return shared.flush();
    exporting = undefined;
    return shared.stop();
  };
  return { shutdown: () => (leaving ??= leave()), lost: () => (isFirst ? shared.lost() : 0) };
}

/** Undefined if the host's SDK already does what the settings ask for, or if no SDK can be registered. */
function startExporting(
  options: TracingOptions,
  settings: OtelSettings,
  collectors: readonly Collector[],
  sampling: Sampling,
): Pick<Exporting, 'flush' | 'stop' | 'lost'> | undefined {
  const host = activeTracer();
  const missing = collectors.filter(({ url }) => !host || url === undefined || !hostExportsTo(url));
  const isSameCollector = missing.length === 0;
  if (isSameCollector && !overrulesHost(options, settings)) return undefined;
  if (sampling.problem !== undefined) warnOnce(`${sampling.problem}, so all traces are recorded`);

  const sdk = load();
  const agents: http.Agent[] = [];
  const losses: Losses = { failed: 0, pending: 0 };
  const exporters = (isSameCollector ? collectors : missing).map(({ kind, url }) =>
    counted(kind === 'otlp' ? otlpExporter(settings, agents) : jaegerExporter(url), losses),
  );
  const spanProcessors = exporters.map((exporter) => batching(sdk.trace, exporter, losses, batchesOf(sdk)));
  const config = {
    resource: resourceOf(options, settings),
    sampler: samplerOf(sampling),
    spanLimits: spanLimitsOf(sdk),
    spanProcessors: [
      namingServices((agent) => resourceOf({ ...options, serviceName: `muster-${agent}` }, settings)),
      ...spanProcessors,
    ],
  };
  if (host !== undefined) shareTracer(besideHost(host, sdk.trace, config, isSameCollector));
  else if (!register(config, sampling)) return undefined;

  // One by one: the SDK's own calls stop at the first failure, and the last spans of the others would be lost.
  const withEach = (call: 'forceFlush' | 'shutdown'): Promise<void> =>
    within(options.clock ?? systemClock, SHUTDOWN_MS, Promise.allSettled(spanProcessors.map((one) => one[call]())));
  let isStopped = false;
  return {
    flush: () => withEach('forceFlush'),
    async stop() {
      isStopped = true;
      // First, so that a connect() during the flush starts its own exporters.
      if (host === undefined) unregister();
      else shareTracer(undefined);
      await withEach('shutdown');
      // Aborts open requests, whose sockets would keep the process alive. The exporters close in the background.
      for (const agent of agents) agent.destroy();
      for (const exporter of exporters) void exporter.close();
    },
    lost: () => losses.failed + (isStopped ? losses.pending : 0),
  };
}

/** Whether the sampling was chosen in a way that the host's SDK, which reads only the environment, cannot know. */
function overrulesHost({ sampleRatio }: TracingOptions, settings: OtelSettings): boolean {
  return (
    sampleRatio !== undefined ||
    !isDeepStrictEqual(samplingOf(settings, undefined), samplingOf(wholeEnvironment(), undefined))
  );
}

/** Returns false if the API refuses, because another version of it has registered something. */
function register(config: ProviderConfig, sampling: Sampling): boolean {
  const sdk = load();
  applyLogLevel(sdk);
  context.setGlobalContextManager(new sdk.AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(propagatorOf(sdk));
  trace.setGlobalTracerProvider(new sdk.trace.TracerProvider(config));
  if (activeTracer() === undefined) {
    warnOnce(
      `No spans are exported, because the application uses another copy of @opentelemetry/api, version ${registrations()?.version}. ` +
        "Next: install one version from 1.8 on, and run 'npm dedupe'",
    );
    return false;
  }
  sampledByIdAlone(sampling.parent !== 'nothing');
  return true;
}

function unregister(): void {
  sampledByIdAlone(false);
  trace.disable();
  context.disable();
  propagation.disable();
}

function resourceOf({ serviceName, attributes }: TracingOptions, settings: OtelSettings): Resource {
  const { defaultResource, detectResources, resourceAttributesEnvDetector, resourceFromAttributes } = load().resources;
  return (
    defaultResource()
      .merge(resourceFromAttributes({ 'service.name': serviceName, ...attributes }))
      // Not the process detector: it would send the command line, which may contain secrets.
      .merge(detectResources({ detectors: [resourceAttributesEnvDetector] }))
      .merge(
        resourceFromAttributes({ 'service.name': settings.OTEL_SERVICE_NAME ?? fromEnvironment('OTEL_SERVICE_NAME') }),
      )
  );
}

function samplerOf({ ratio, parent }: Sampling): Sampler {
  const { ParentBasedSampler, TraceIdRatioBasedSampler } = load().trace;
  const root = new TraceIdRatioBasedSampler(ratio);
  if (parent === 'nothing') return root;
  if (parent === 'everything') return new ParentBasedSampler({ root });
  return new ParentBasedSampler({ root, remoteParentSampled: root, localParentSampled: root });
}

const load = () => require('./opentelemetry.js') as typeof import('./opentelemetry.js');

/**
 * A collector may close an idle connection just as the next batch is sent on it. The OTLP exporters then send the batch
 * once more; Jaeger's would drop it.
 */
const HUNG_UP = /socket hang up|ECONNRESET|EPIPE/;

function jaegerExporter(endpoint: string = JAEGER_ENDPOINT): SpanExporter {
  try {
    const jaeger = require('@opentelemetry/exporter-jaeger') as typeof import('@opentelemetry/exporter-jaeger');
    return exporterPerService(() => {
      // shutdown() leaves this timer running. The processor has flushed by then, so a short one is enough.
      const exporter = new jaeger.JaegerExporter({ endpoint, flushTimeout: 1 });
      const send = exporter.export.bind(exporter);
      exporter.export = (spans, done) =>
        send(spans, (result) => (HUNG_UP.test(result.error?.message ?? '') ? send(spans, done) : done(result)));
      return exporter;
    });
  } catch (error) {
    throw loadError(error);
  }
}

function otlpExporter(settings: OtelSettings, agents: http.Agent[]): SpanExporter {
  const url = otlpUrl(settings);
  const protocol = otlpSetting(settings, 'PROTOCOL');
  const { parseKeyPairsIntoRecord } = load().core;
  const headers = {
    ...parseKeyPairsIntoRecord(settings.OTEL_EXPORTER_OTLP_HEADERS),
    ...parseKeyPairsIntoRecord(settings.OTEL_EXPORTER_OTLP_TRACES_HEADERS),
  };
  if (protocol === 'grpc') {
    const { GrpcExporter, GrpcMetadata } = load();
    return new GrpcExporter({ url, metadata: GrpcMetadata.fromHttp2Headers(headers) });
  }
  const httpAgentOptions = (scheme: string): http.Agent => {
    const agent = withoutRetries(scheme === 'https:' ? httpsAgent() : new http.Agent({ keepAlive: true }));
    agents.push(agent);
    return agent;
  };
  const Exporter = protocol === 'http/protobuf' ? load().ProtobufExporter : load().JsonExporter;
  return new Exporter({ url, headers, httpAgentOptions });
}

/** The exporter applies the standard variables for certificates only to an agent that it creates itself. */
function httpsAgent(): https.Agent {
  const read = (name: string): Buffer | undefined => {
    const file = fromEnvironment(`OTEL_EXPORTER_OTLP_TRACES_${name}`) ?? fromEnvironment(`OTEL_EXPORTER_OTLP_${name}`);
    try {
      return file === undefined ? undefined : readFileSync(file);
    } catch {
      warnOnce(`The span exporter cannot read ${file}, and connects without it`);
      return undefined;
    }
  };
  return new https.Agent({
    keepAlive: true,
    ca: read('CERTIFICATE'),
    cert: read('CLIENT_CERTIFICATE'),
    key: read('CLIENT_KEY'),
  });
}

const UNREACHABLE = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH', 'ENETUNREACH', 'ETIMEDOUT']);

/**
 * Disables the exporter's connection retries. It retries a refused connection for up to 10 s, with timers that keep the
 * process alive, so without a collector every short command would hang on exit. An unknown error code makes it give up
 * immediately, and the next batch serves as the retry.
 */
function withoutRetries(agent: http.Agent): http.Agent {
  const connect = agent.createConnection.bind(agent);
  const destroy = agent.destroy.bind(agent);
  let isClosed = false;
  agent.createConnection = (...args) => {
    if (isClosed) throw Closed('The span exporter');
    const socket = connect(...args);
    socket?.once('error', (error: NodeJS.ErrnoException) => {
      if (UNREACHABLE.has(error.code ?? '')) error.code = `NOT_RETRIED_${error.code}`;
    });
    return socket;
  };
  agent.destroy = () => {
    isClosed = true;
    for (const sockets of Object.values(agent.sockets)) {
      for (const socket of sockets ?? []) socket.destroy(Closed('The span exporter'));
    }
    destroy();
  };
  return agent;
}
