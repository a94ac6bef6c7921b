// Exports Muster's spans beside the tracer provider of an application, such as Sentry's. A process has only one global
// provider, and no exporter can be added to it, so Muster keeps a private one.
//
// Invariant: a span that both providers record has the same ids in both, and a collector receives it once.
import { type Context, type Span, type SpanOptions, TraceFlags, trace } from '@opentelemetry/api';
import type { IdGenerator, TracerConfig } from '@opentelemetry/sdk-trace-base';
import type { SharedTracer, SpanStarter } from '../../base/telemetry/tracing.js';

const { version } = require('../../../package.json') as { version: string };

/** `isSameCollector`: the host exports to the collector of `config`, whose sampler is to overrule the host's. */
export function besideHost(host: SpanStarter, config: TracerConfig, isSameCollector: boolean): SharedTracer {
  // Not imported: an application whose SDK exports everything does not need this optional package.
  const { BasicTracerProvider, RandomIdGenerator } =
    require('@opentelemetry/sdk-trace-base') as typeof import('@opentelemetry/sdk-trace-base');
  const random = new RandomIdGenerator();
  let next: { readonly traceId?: string | undefined; readonly spanId?: string } = {};
  const idGenerator: IdGenerator = {
    generateTraceId: () => next.traceId ?? random.generateTraceId(),
    generateSpanId: () => next.spanId ?? random.generateSpanId(),
  };
  const tracer = new BasicTracerProvider({ ...config, idGenerator }).getTracer('muster', version);
  const started = new WeakSet<Span>();
  const isDeclinedByHost = (span: Span): boolean =>
    !started.has(span) && (span.spanContext().traceFlags & TraceFlags.SAMPLED) === 0;

  function startSpan(name: string, options: SpanOptions, context: Context): Span {
    const hosted = host.startSpan(name, options, context);
    const parent = trace.getSpan(context);
    // Sentry samples no request if it only reports errors. Such a parent is never exported, so a root replaces it.
    const isRoot = parent !== undefined && parent === trace.getActiveSpan() && isDeclinedByHost(parent);
    next = hosted.isRecording() ? hosted.spanContext() : {};
    const own = tracer.startSpan(name, options, isRoot ? trace.deleteSpan(context) : context);
    started.add(own);
    // The span that is not returned is never ended, and so never exported.
    if (!hosted.isRecording()) return own;
    if (isSameCollector) return own.isRecording() ? hosted : own;
    return own.isRecording() ? mirrored(hosted, own) : hosted;
  }
  return { startSpan, isDeclinedByHost };
}

const CHANGES: ReadonlySet<unknown> = new Set<keyof Span>([
  'setAttribute',
  'setAttributes',
  'addEvent',
  'addLink',
  'addLinks',
  'setStatus',
  'updateName',
  'recordException',
  'end',
]);

/** The host's span, whose changes also apply to `copy`. A proxy, because Sentry needs its own class as a parent. */
function mirrored(hosted: Span, copy: Span): Span {
  const both = new Proxy(hosted, {
    get(_, name) {
      const member: unknown = Reflect.get(hosted, name);
      if (typeof member !== 'function') return member;
      if (!CHANGES.has(name)) return member.bind(hosted);
      return (...args: unknown[]) => {
        for (const span of [copy, hosted]) Reflect.apply(Reflect.get(span, name), span, args);
        return both;
      };
    },
  });
  return both;
}

/** Bounds the search in a provider that refers to much of its application. */
const MAX_VALUES = 20_000;

/**
 * Whether the registered provider already exports to this URL. OpenTelemetry has no call for that, so this searches
 * the provider's data for the address. If an exporter hides its address, spans arrive twice rather than never.
 */
export function hostExportsTo(url: string): boolean {
  const wanted = collectorOf(url);
  const values = new Set<unknown>([trace.getTracerProvider()]);
  for (const value of values) {
    if (typeof value === 'string' && (value === url || collectorOf(value) === wanted)) return true;
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || values.size > MAX_VALUES) continue;
    // Descriptors, so that no getter runs.
    for (const field of Object.values(Object.getOwnPropertyDescriptors(value))) values.add(field.value);
  }
  return false;
}

/** The same string for a collector's usual addresses for gRPC (HOST:4317) and HTTP (http://HOST:4318/v1/traces). */
const collectorOf = (address: string): string =>
  address.replace(/^https?:\/\/|\/(v1\/traces)?$/g, '').replace(/:4317$/, ':4318');
