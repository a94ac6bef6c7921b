// Exports Muster's spans beside the tracer provider of an application, such as Sentry's. A process has only one global
// provider, and no exporter can be added to it, so Muster keeps a private one.
//
// Invariant: a span that both providers record has the same ids in both, and a collector receives it once.
import {
  type Context,
  createTraceState,
  type Span,
  type SpanContext,
  type SpanOptions,
  TraceFlags,
  trace,
} from '@opentelemetry/api';
import type { IdGenerator, Sampler, TracerProviderOptions } from '@opentelemetry/sdk-trace';
import { VERSION } from '../../base/process/version.js';
import type { SpanStarter } from '../../base/telemetry/host-sample.js';
import { assignSpanId, type SharedTracer } from '../../base/telemetry/tracing.js';

/** The caller loads it, because it is not needed if the host already exports everything. */
type Sdk = typeof import('@opentelemetry/sdk-trace');
export type ProviderConfig = Required<
  Pick<TracerProviderOptions, 'resource' | 'sampler' | 'spanLimits' | 'spanProcessors'>
>;

/**
 * The tracestate of a trace that the host has declined, and the collector records. A traceparent has only one flag, and
 * a host that followed it would exceed its own sample rate, in this process and in later ones.
 */
const COLLECTOR_ONLY = createTraceState('muster=collector');

/** `isSameCollector`: the host exports to the collector of `config`, whose sampler is to overrule the host's. */
export function besideHost(
  host: SpanStarter,
  sdk: Sdk,
  config: ProviderConfig,
  isSameCollector: boolean,
): SharedTracer {
  const startOwn = privateTracer(sdk, config);
  const started = new WeakSet<Span>();
  const isDeclinedByHost = (span: Span): boolean =>
    !started.has(span) && (span.spanContext().traceFlags & TraceFlags.SAMPLED) === 0;

  const startSpan: SpanStarter['startSpan'] = (name, options, context) => {
    const parent = trace.getSpan(context);
    const isCollectorOnly = parent?.spanContext().traceState?.get('muster') === COLLECTOR_ONLY.get('muster');
    const offered = isCollectorOnly ? undefined : host.startSpan(name, options, context);
    const hosted = offered?.isRecording() ? offered : undefined;
    if (hosted !== undefined) assignSpanId(hosted, options.spanId);
    // Sentry samples no request if it only reports errors. Such a parent is never exported, so a root replaces it.
    const isRoot = parent === undefined || (parent === trace.getActiveSpan() && isDeclinedByHost(parent));
    const traceState = isRoot && !isSameCollector ? COLLECTOR_ONLY : undefined;
    const own = startOwn(
      name,
      options,
      isRoot ? trace.deleteSpan(context) : context,
      hosted?.spanContext() ?? { traceState },
    );
    started.add(own);
    // A span that is not returned is never ended, and so never exported.
    if (hosted === undefined) return own;
    if (isSameCollector) return own.isRecording() ? hosted : own;
    return own.isRecording() ? mirrored(hosted, own) : hosted;
  };
  return { startSpan, isDeclinedByHost };
}

/** Returns a function like Tracer.startSpan(), whose caller may choose the ids and the tracestate of the span. */
function privateTracer(sdk: Sdk, config: ProviderConfig) {
  const random = new sdk.RandomIdGenerator();
  let next: Partial<SpanContext> = {};
  const idGenerator: IdGenerator = {
    generateTraceId: () => next.traceId ?? random.generateTraceId(),
    generateSpanId: () => next.spanId ?? random.generateSpanId(),
  };
  const sampler: Sampler = {
    shouldSample(...span) {
      const { decision } = config.sampler.shouldSample(...span);
      return { decision, traceState: decision === sdk.SamplingDecision.NOT_RECORD ? undefined : next.traceState };
    },
  };
  const tracer = new sdk.TracerProvider({ ...config, idGenerator, sampler }).getTracer('muster', VERSION);
  return (name: string, options: SpanOptions, context: Context, chosen: Partial<SpanContext>): Span => {
    next = chosen;
    return tracer.startSpan(name, options, context);
  };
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
