// Exports spans by registering the OpenTelemetry SDK with OTLP, Jaeger or both. The SDK takes 0.3 s to load, so it is
// loaded only when tracing is on. A collector outage causes no error, log line or delay: lost spans are only counted.
import http from 'node:http';
import type { Duplex } from 'node:stream';
import type { SpanExporter, SpanProcessor } from '@opentelemetry/sdk-trace-base';
import { Closed } from '../../base/errors/errors.js';
import { loadError } from '../../base/process/packages.js';
import { isTracing, sampledByIdAlone } from '../../base/telemetry/tracing.js';
import { type Clock, systemClock } from '../../base/time/clock.js';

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
   * Share of traces to record, 0 to 1, default 1. Decided by the trace id, so processes with the same ratio record the
   * same traces.
   */
  readonly sampleRatio?: number;
  /** Resource attributes, added to every span of this process. */
  readonly attributes?: Readonly<Record<string, string>>;
  readonly clock?: Clock;
}

export interface Tracing {
  /** Flushes for at most 3 s, and unregisters the SDK. Never rejects, and may be called twice. */
  shutdown(): Promise<void>;
  /** How many spans exporters could not deliver. In mode both, a span that neither delivered counts twice. */
  lost(): number;
}

const NO_TRACING: Tracing = { shutdown: async () => {}, lost: () => 0 };

/**
 * Registers the SDK for this process. If the host program has registered its own, spans go there and nothing is
 * started.
 */
export async function startTracing(options: TracingOptions): Promise<Tracing> {
  if (options.mode === 'none' || isTracing()) return NO_TRACING;
  const { core, node, resources, trace } = load();
  const agents: http.Agent[] = [];
  const losses: Losses = { failed: 0, pending: 0 };
  const exporters: CountedExporter[] = [];
  const otlpSetting: OtlpSetting = (name) =>
    core.getStringFromEnv(`OTEL_EXPORTER_OTLP_TRACES_${name}`) ?? core.getStringFromEnv(`OTEL_EXPORTER_OTLP_${name}`);
  if (options.mode !== 'jaeger') exporters.push(counted(otlpExporter(otlpSetting, agents), losses));
  if (options.mode !== 'otlp') exporters.push(counted(jaegerExporter(options.jaegerEndpoint), losses));
  const processors = exporters.map((exporter): SpanProcessor => new trace.BatchSpanProcessor(exporter));
  const own = resources.resourceFromAttributes({ 'service.name': options.serviceName, ...options.attributes });
  // A parent that is "not sampled" is respected. For one that is "sampled" the ratio still applies, since senders
  // without an SDK always set that flag.
  const byRatio = new trace.TraceIdRatioBasedSampler(options.sampleRatio ?? 1);
  const sdk = new node.NodeSDK({
    resource: resources.defaultResource().merge(own),
    // Not the process detector: it would send the command line, which may contain secrets.
    resourceDetectors: [resources.envDetector],
    sampler: new trace.ParentBasedSampler({ root: byRatio, remoteParentSampled: byRatio }),
    spanProcessors: processors,
    // Empty, or the SDK would export metrics and logs too.
    metricReaders: [],
    logRecordProcessors: [],
    instrumentations: [],
  });
  sdk.start();
  // The sampler is set in the code above, so OTEL_TRACES_SAMPLER cannot replace it.
  sampledByIdAlone(true);
  let stopping: Promise<void> | undefined;
  const clock = options.clock ?? systemClock;
  return {
    shutdown: () => {
      stopping ??= stop(processors, exporters, agents, clock);
      return stopping;
    },
    lost: () => losses.failed + (stopping === undefined ? 0 : losses.pending),
  };
}

async function stop(
  processors: readonly SpanProcessor[],
  exporters: readonly CountedExporter[],
  agents: readonly http.Agent[],
  clock: Clock,
): Promise<void> {
  // One by one: the SDK's own shutdown stops at the first failure, and the last spans of the others would be lost.
  await within(SHUTDOWN_MS, clock, Promise.allSettled(processors.map((processor) => processor.shutdown())));
  // Aborts open requests, whose sockets would keep the process alive. The exporters close in the background.
  for (const agent of agents) agent.destroy();
  for (const exporter of exporters) void exporter.close();
  const { context, propagation, trace } = require('@opentelemetry/api') as typeof import('@opentelemetry/api');
  sampledByIdAlone(false);
  trace.disable();
  context.disable();
  propagation.disable();
}

function within(ms: number, clock: Clock, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const cancel = clock.after(ms, resolve);
    const done = (): void => {
      cancel();
      resolve();
    };
    work.then(done, done);
  });
}

/** Loads the packages that every mode needs. */
function load() {
  try {
    return {
      core: require('@opentelemetry/core') as typeof import('@opentelemetry/core'),
      node: require('./opentelemetry.js') as typeof import('./opentelemetry.js'),
      resources: require('@opentelemetry/resources') as typeof import('@opentelemetry/resources'),
      trace: require('@opentelemetry/sdk-trace-base') as typeof import('@opentelemetry/sdk-trace-base'),
    };
  } catch (error) {
    throw loadError(error);
  }
}

/**
 * A collector may close an idle connection just as the next batch is sent on it. The OTLP exporters then send the batch
 * once more; Jaeger's would drop it.
 */
const HUNG_UP = /socket hang up|ECONNRESET|EPIPE/;

function jaegerExporter(endpoint: string = JAEGER_ENDPOINT): SpanExporter {
  try {
    const jaeger = require('@opentelemetry/exporter-jaeger') as typeof import('@opentelemetry/exporter-jaeger');
    // shutdown() leaves this timer running. The processor has flushed by then, so a short one is enough.
    const exporter = new jaeger.JaegerExporter({ endpoint, flushTimeout: 1 });
    const send = exporter.export.bind(exporter);
    exporter.export = (spans, done) =>
      send(spans, (result) => (HUNG_UP.test(result.error?.message ?? '') ? send(spans, done) : done(result)));
    return exporter;
  } catch (error) {
    throw loadError(error);
  }
}

type OtlpSetting = (name: 'PROTOCOL' | 'ENDPOINT') => string | undefined;

function otlpExporter(setting: OtlpSetting, agents: http.Agent[]): SpanExporter {
  // For https the exporter's own agent is needed, which reads the OTEL_*_CERTIFICATE variables.
  const options = setting('ENDPOINT')?.startsWith('https:')
    ? {}
    : {
        httpAgentOptions: (): http.Agent => {
          const agent = new NoRetryAgent({ keepAlive: true });
          agents.push(agent);
          return agent;
        },
      };
  const protocol = setting('PROTOCOL');
  try {
    if (protocol === 'grpc') return new (load().node.GrpcExporter)({});
    const http =
      protocol === 'http/protobuf'
        ? (require('@opentelemetry/exporter-trace-otlp-proto') as typeof import('@opentelemetry/exporter-trace-otlp-proto'))
        : (require('@opentelemetry/exporter-trace-otlp-http') as typeof import('@opentelemetry/exporter-trace-otlp-http'));
    return new http.OTLPTraceExporter(options);
  } catch (error) {
    throw loadError(error);
  }
}

const UNREACHABLE = new Set(['ECONNREFUSED', 'ENOTFOUND', 'EAI_AGAIN', 'EHOSTUNREACH', 'ENETUNREACH', 'ETIMEDOUT']);

/**
 * Disables the exporter's connection retries. It retries a refused connection for up to 10 s, with timers that keep the
 * process alive, so without a collector every short command would hang on exit. An unknown error code makes it give up
 * immediately, and the next batch serves as the retry.
 */
class NoRetryAgent extends http.Agent {
  private closed = false;

  override createConnection(...args: Parameters<http.Agent['createConnection']>): Duplex | null | undefined {
    if (this.closed) throw Closed('The span exporter');
    const socket = super.createConnection(...args);
    socket?.once('error', (error: NodeJS.ErrnoException) => {
      if (UNREACHABLE.has(error.code ?? '')) error.code = `NOT_RETRIED_${error.code}`;
    });
    return socket;
  }

  override destroy(): void {
    this.closed = true;
    for (const sockets of Object.values(this.sockets)) {
      for (const socket of sockets ?? []) socket.destroy(Closed('The span exporter'));
    }
    super.destroy();
  }
}

interface Losses {
  failed: number;
  /** Spans in pending exports, which are lost if the exporter is stopped. */
  pending: number;
}

interface CountedExporter extends SpanExporter {
  /** Like shutdown(), without waiting for pending exports. */
  close(): Promise<void>;
}

/** Wraps an exporter: counts lost spans, and calls back exactly once for every export. */
function counted(inner: SpanExporter, losses: Losses): CountedExporter {
  let stopped: Promise<void> | undefined;
  const close = (): Promise<void> => {
    stopped ??= inner.shutdown().catch(() => {});
    return stopped;
  };
  let inFlight = 0;
  let onIdle: (() => void) | undefined;
  return {
    export(spans, done) {
      let finished = false;
      inFlight += 1;
      losses.pending += spans.length;
      const finish: typeof done = (result) => {
        if (finished) return;
        finished = true;
        losses.pending -= spans.length;
        if (result.code !== 0) losses.failed += spans.length;
        done(result);
        inFlight -= 1;
        if (inFlight === 0) onIdle?.();
      };
      try {
        inner.export(spans, finish);
      } catch (error) {
        finish({ code: 1, error: error instanceof Error ? error : new Error(String(error)) });
      }
    },
    async shutdown() {
      // Jaeger's exporter would abort an export that began before.
      if (inFlight > 0)
        await new Promise<void>((resolve) => {
          onIdle = resolve;
        });
      await close();
    },
    close,
    forceFlush: async () => inner.forceFlush?.().catch(() => {}),
  };
}
