// Creates spans with the OpenTelemetry API alone. They go to the SDK that is registered, by tracing-sdk.ts or by the
// host program. Without an SDK each function only does a check and a call: it allocates nothing, and passes
// traceparents through unchanged.
import { hash } from 'node:crypto';
import { unescape as percentDecode } from 'node:querystring';
import type { Attributes, Context, Link, Span, SpanContext, TracerProvider } from '@opentelemetry/api';
import { type ErrorRecord, errorRecord } from '../errors/record.js';
import { VERSION } from '../process/version.js';
import type { Random } from '../time/clock.js';
import type { SpanStarter } from './host-sample.js';
import { withinSample } from './host-sample.js';
import { redactError } from './redact.js';
import { extrasIn, type TraceExtras } from './trace-extras.js';
import { REGISTERED } from './untraced.js';

type Api = typeof import('@opentelemetry/api');
/** Set once a tracer is active. */
let api: Api;

const KINDS = {
  internal: 'INTERNAL',
  server: 'SERVER',
  client: 'CLIENT',
  producer: 'PRODUCER',
  consumer: 'CONSUMER',
} as const;
export type Kind = keyof typeof KINDS;

/** The attributes of a span. A function is called only if the span is recorded. */
export type SpanAttributes = Attributes | (() => Attributes);
const attributesNow = (attributes: SpanAttributes): Attributes =>
  typeof attributes === 'function' ? attributes() : attributes;

let knownProvider: TracerProvider | undefined;
let knownTracer: SpanStarter | undefined;
let hostSample: number | undefined;
/** Set while the registered SDK is ours; see sampledByIdAlone(). */
let ownTracer: SpanStarter | undefined;
let sharedTracer: SharedTracer | undefined;

/**
 * Gives a new span a chosen id, for which OpenTelemetry's API has no option. Its SDK exports the object that
 * spanContext() returns, and Sentry has a field. With any other provider the span keeps its random id.
 */
export function assignSpanId(span: Span, spanId: string | undefined): void {
  if (spanId === undefined || !span.isRecording()) return;
  Reflect.set(span.spanContext(), 'spanId', spanId);
  if ('_spanId' in span) span._spanId = spanId;
}

/** The key in a context of the agent whose spans these are. Muster's exporters use it as the service. */
export const SERVICE = Symbol.for('muster.service');

/** Starts each span in the host's provider and in a private one. */
export interface SharedTracer extends SpanStarter {
  /** True for a span of the host that it has not sampled. That decision does not bind Muster's collector. */
  isDeclinedByHost(span: Span): boolean;
}

/** Replaces the tracer of the registered SDK, until it is called with undefined. */
export function shareTracer(tracer: SharedTracer | undefined): void {
  sharedTracer = tracer;
}

/** Limits the traces that the application's provider records, also if it is registered later. Undefined: no limit. */
export function limitHostSample(ratio: number | undefined): void {
  hostSample = ratio;
  knownProvider = undefined;
}

/** The tracer of the registered SDK; undefined if there is none. */
export function activeTracer(): SpanStarter | undefined {
  if (ownTracer !== undefined) return ownTracer;
  if (sharedTracer !== undefined) return sharedTracer;
  // Without an SDK the API is not even loaded, so agents start sooner.
  if (!(REGISTERED in globalThis)) return undefined;
  api ??= require('@opentelemetry/api') as Api;
  const provider = api.trace.getTracerProvider();
  const proxied = provider instanceof api.ProxyTracerProvider;
  const actual = proxied ? provider.getDelegate() : provider;
  if (actual !== knownProvider) {
    knownProvider = actual;
    knownTracer = proxied ? provider.getDelegateTracer('muster', VERSION) : provider.getTracer('muster', VERSION);
    if (knownTracer !== undefined && hostSample !== undefined) knownTracer = withinSample(api, knownTracer, hostSample);
  }
  return knownTracer;
}

/** True once an SDK is registered. Hot paths check this first, to avoid creating a closure. */
export function isTracing(): boolean {
  return activeTracer() !== undefined;
}

/** True inside a span that is recorded. */
export function isRecording(): boolean {
  return activeTracer() !== undefined && api.trace.getActiveSpan()?.isRecording() === true;
}

/**
 * Whether the registered sampler is like ours: it ignores attributes, and never samples the child of an unsampled
 * span. Then an unsampled trace needs no attributes, and no spans below its root.
 */
export function sampledByIdAlone(known: boolean): void {
  ownTracer = known ? activeTracer() : undefined;
}

/** The active span as a W3C traceparent; undefined outside of spans, or without an SDK. */
export function currentTraceparent(): string | undefined {
  if (activeTracer() === undefined) return undefined;
  const span = api.trace.getActiveSpan();
  return span === undefined || sharedTracer?.isDeclinedByHost(span) ? undefined : formatTraceparent(span.spanContext());
}

/** The tracestate and baggage to pass on: each from the active context if that has it, and otherwise from `given`. */
export function currentExtras(given: TraceExtras | undefined): TraceExtras | undefined {
  if (activeTracer() === undefined) return given;
  const tracestate = api.trace.getActiveSpan()?.spanContext().traceState?.serialize();
  const members = api.propagation
    .getActiveBaggage()
    ?.getAllEntries()
    .map(([key, { value, metadata }]) => `${key}=${percentEncode(value)}${metadata ? `;${metadata}` : ''}`);
  return extrasIn({ tracestate: tracestate || given?.tracestate, baggage: members?.join(',') ?? given?.baggage });
}

/** The round trip through UTF-8 replaces lone surrogates, which encodeURIComponent() rejects. */
const percentEncode = (value: string): string => encodeURIComponent(Buffer.from(String(value)).toString());

/**
 * The traceparent of a new trace. `sampled` allows later processes to record it; each applies its own sample ratio too.
 */
export function newTraceparent(random: Random, sampled: boolean): string {
  // An id of only zeros is invalid, so the last digit is never zero.
  const traceId = hex8(random) + hex8(random) + hex8(random) + hex8(random);
  const spanId = hex8(random) + hex8(random);
  // Unlike a template, join() returns a flat string. With any other, JSON.stringify() starts again on its slow path.
  return ['00', nonZero(traceId), nonZero(spanId), sampled ? '01' : '00'].join('-');
}

/** A lookup table, since every submission generates a traceparent and number formatting is measurably slow. */
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

function hex8(random: Random): string {
  const bits = Math.floor(random() * 0x1_0000_0000);
  return HEX[bits >>> 24]! + HEX[(bits >>> 16) & 255]! + HEX[(bits >>> 8) & 255]! + HEX[bits & 255]!;
}

function nonZero(id: string): string {
  return id.charCodeAt(0) === 48 && /^0+$/.test(id) ? `${id.slice(1)}1` : id;
}

const TRACEPARENT = /^(?!ff)[0-9a-f]{2}-((?!0{32})[0-9a-f]{32})-((?!0{16})[0-9a-f]{16})-([0-9a-f]{2})(?:-|$)/;

/** Parses a traceparent; undefined if it is invalid. Extra fields of later versions are ignored. */
export function parseTraceparent(text: string | undefined): SpanContext | undefined {
  const parts = text === undefined ? null : TRACEPARENT.exec(text);
  if (parts === null) return undefined;
  return { traceId: parts[1]!, spanId: parts[2]!, traceFlags: Number.parseInt(parts[3]!, 16), isRemote: true };
}

function formatTraceparent(span: SpanContext): string | undefined {
  if (!api.trace.isSpanContextValid(span)) return undefined;
  return `00-${span.traceId}-${span.spanId}-${HEX[span.traceFlags & 0xff]}`;
}

/** The trace id of a traceparent: 32 hexadecimal digits. */
export function traceIdOf(traceparent: string | undefined): string | undefined {
  return parseTraceparent(traceparent)?.traceId;
}

/**
 * The traceparent of a span that no process holds in memory. Every process derives the same id from `traceparent` and
 * `identity`, so the span can be a parent or the target of a link before it is exported. Returns `traceparent` itself
 * without an SDK, or if it is not sampled.
 */
export function derivedTraceparent<Given extends string | undefined>(traceparent: Given, identity: string) {
  const trace = isTracing() ? parseTraceparent(traceparent) : undefined;
  if (trace === undefined || !isSampled(trace)) return traceparent;
  const spanId = hash('sha1', `${trace.traceId} ${trace.spanId} ${identity}`).slice(0, 16);
  return `00-${trace.traceId}-${spanId}-${HEX[trace.traceFlags]}`;
}

/** Whether this process would record a child of `traceparent`, if that is sampled. */
export function wouldRecord(traceparent: string | undefined): boolean {
  const tracer = activeTracer();
  const remote = parseTraceparent(traceparent);
  if (tracer === undefined || remote === undefined || !isSampled(remote)) return false;
  if (sampledTraceId() === remote.traceId) return true;
  // The span is never ended, and so never exported.
  return tracer.startSpan('probe', {}, parentContext(remote, true)).isRecording();
}

/** The trace id of the active span, if it is recorded, so that a collector will know it. */
export function sampledTraceId(): string | undefined {
  if (activeTracer() === undefined) return undefined;
  const active = api.trace.getActiveSpan()?.spanContext();
  return active !== undefined && isSampled(active) ? active.traceId : undefined;
}

export interface SpanOptions {
  /** The tracestate and baggage that came with the parent's traceparent. */
  readonly extras?: TraceExtras | undefined;
  /** The type of a workflow that begins here. It is baggage, so all later spans get it, unless an outer one has begun. */
  readonly workflow?: string | undefined;
  /** The name of the agent in which the span and its descendants run. */
  readonly service?: string | undefined;
  /** The traceparent of a related span that is not the parent: that of the caller who approves a task. */
  readonly link?: string | undefined;
  /** true: without a traceparent begin a new trace, even if a span is active (in a consumer's callback). */
  readonly detached?: boolean;
  /** true: `run` creates no spans, so a span that is not recorded need not become the active one. */
  readonly leaf?: boolean;
  /** Lets the caller end the span while `run` is pending, and continue in another. */
  readonly series?: SpanSeries | undefined;
}

/**
 * The spans of code that outlives an attempt, as a cached workflow does. The context of running code cannot be
 * replaced, so it holds a proxy for the current span. Does nothing unless the first span is recorded.
 */
export class SpanSeries {
  #current: Span | undefined;
  #next: ((attributes: Attributes, run: (traceparent: string | undefined) => void) => void) | undefined;

  /** Returns the proxy. `start` starts another span like `first`. */
  begin(first: Span, parent: Context, start: () => Span): Span {
    this.#current = first;
    const proxy = new Proxy(first, {
      get: (_, name) => {
        if (name === 'end') return () => this.end();
        const member: unknown = Reflect.get(this.#current!, name);
        return typeof member === 'function' ? member.bind(this.#current) : member;
      },
      // Sentry lists the children of a span in a property that it adds.
      defineProperty: (_, name, descriptor) => Reflect.defineProperty(this.#current!, name, descriptor),
    });
    this.#next = (attributes, run) => {
      this.#current = start().setAttributes(attributes);
      api.context.with(api.trace.setSpan(parent, proxy), run, undefined, formatTraceparent(proxy.spanContext()));
    };
    return proxy;
  }

  end(): void {
    if (this.#current?.isRecording()) this.#current.end();
  }

  /** Starts the next span, and calls `run` in it with its traceparent. `attributes` override those of the first. */
  next(attributes: Attributes, run: (traceparent: string | undefined) => void): void {
    this.#next?.(attributes, run);
  }
}

/**
 * Runs `run` inside a new span, a child of `traceparent`, or else of the active span. `run` gets the new span's
 * traceparent, to send on. The span ends when `run` returns or its promise settles; an exception or rejection is
 * recorded and passed on. Without an SDK, or below an unsampled `traceparent`, `run` gets `traceparent` itself.
 */
export function withSpan<T>(
  kind: Kind,
  name: string,
  traceparent: string | undefined,
  attributes: SpanAttributes,
  run: (traceparent: string | undefined) => T,
  options: SpanOptions = {},
): T {
  const tracer = activeTracer();
  if (tracer === undefined) return run(traceparent);
  const isOwn = tracer === ownTracer;
  const remote = parseTraceparent(traceparent);
  const isSkipped = isOwn && remote !== undefined && !isSampled(remote);
  if (isSkipped && options.leaf === true) return run(traceparent);
  const inherited = withWorkflow(parentContext(remote, options.detached === true, options.extras), options.workflow);
  const parent = options.service === undefined ? inherited : inherited.setValue(SERVICE, options.service);
  const described = (): Attributes => withWorkflowType(attributesNow(attributes), parent);
  // The parent stays active, or spans that `run` creates would begin new traces.
  if (isSkipped) return api.context.with(parent, run, undefined, traceparent);
  const about = {
    kind: api.SpanKind[KINDS[kind]],
    links: toLinks(options.link),
    attributes: isOwn ? undefined : described(),
  };
  let span = tracer.startSpan(name, about, parent);
  const own = formatTraceparent(span.spanContext()) ?? traceparent;
  if (!span.isRecording())
    return options.leaf === true ? run(own) : api.context.with(api.trace.setSpan(parent, span), run, undefined, own);
  if (isOwn) span.setAttributes(described());
  if (options.series !== undefined) {
    const start = (): Span => tracer.startSpan(name, { ...about, attributes: described() }, parent);
    span = options.series.begin(span, parent, start);
  }
  let result: T;
  try {
    result = api.context.with(api.trace.setSpan(parent, span), run, undefined, own);
  } catch (error) {
    fail(span, error);
    span.end();
    throw error;
  }
  if (!(result instanceof Promise)) {
    span.end();
    return result;
  }
  return result.then(
    (value) => {
      span.end();
      return value;
    },
    (error) => {
      fail(span, error);
      span.end();
      throw error;
    },
  ) as T;
}

export interface RootSpan {
  readonly traceparent: string | undefined;
  /** A span that is never ended is not exported. */
  end(): void;
}

/** Begins a trace that may turn out not to be needed. Undefined without an SDK. */
export function startRootSpan(kind: Kind, name: string, attributes: Attributes): RootSpan | undefined {
  const span = activeTracer()?.startSpan(name, { kind: api.SpanKind[KINDS[kind]], attributes }, api.ROOT_CONTEXT);
  return span && { traceparent: formatTraceparent(span.spanContext()), end: () => span.end() };
}

export interface PastSpan extends Pick<SpanOptions, 'extras' | 'workflow' | 'service'> {
  /** In ms since 1970. */
  readonly from: number;
  readonly to: number;
  readonly error?: ErrorRecord | undefined;
  /** Its own traceparent, from derivedTraceparent(). Default: it has a random id. */
  readonly as?: string | undefined;
  /** The traceparents of related spans. */
  readonly links?: readonly string[];
}

/** Adds a span for something that has already ended, as a child of `traceparent`. */
export function addPastSpan(
  name: string,
  traceparent: string,
  attributes: Attributes,
  { from, to, error, extras, workflow, service, as, links = [] }: PastSpan,
  kind: Kind = 'internal',
): void {
  const tracer = activeTracer();
  if (tracer === undefined) return;
  const inherited = withWorkflow(parentContext(parseTraceparent(traceparent), true, extras), workflow);
  const parent = inherited.setValue(SERVICE, service ?? api.context.active().getValue(SERVICE));
  const about = {
    kind: api.SpanKind[KINDS[kind]],
    startTime: new Date(from),
    attributes: withWorkflowType(attributes, parent),
    links: links.flatMap(toLinks),
    spanId: parseTraceparent(as)?.spanId,
  };
  const span = tracer.startSpan(name, about, parent);
  assignSpanId(span, about.spanId);
  if (error !== undefined) {
    span.setAttribute('error.type', error.code);
    span.setStatus({ code: api.SpanStatusCode.ERROR, message: shownError(error).message });
  }
  span.end(new Date(to));
}

const isSampled = ({ traceFlags }: SpanContext): boolean => (traceFlags & api.TraceFlags.SAMPLED) !== 0;

function parentContext(remote: SpanContext | undefined, detached: boolean, extras?: TraceExtras): Context {
  const { tracestate, baggage } = extrasIn(extras) ?? {};
  let parent = detached ? api.ROOT_CONTEXT : api.context.active();
  // A handler may have removed entries from the baggage that it was given.
  if (baggage !== undefined && api.propagation.getBaggage(parent) === undefined) parent = withBaggage(parent, baggage);
  if (remote === undefined) return parent;
  const traceState = tracestate === undefined ? undefined : api.createTraceState(tracestate);
  return api.trace.setSpanContext(parent, traceState === undefined ? remote : { ...remote, traceState });
}

const WORKFLOW_TYPE = 'muster.workflow_type';
const workflowIn = (context: Context) => api.propagation.getBaggage(context)?.getEntry(WORKFLOW_TYPE)?.value;

function withWorkflow(context: Context, value: string | undefined): Context {
  if (value === undefined || workflowIn(context) !== undefined) return context;
  const baggage = api.propagation.getBaggage(context) ?? api.propagation.createBaggage();
  return api.propagation.setBaggage(context, baggage.setEntry(WORKFLOW_TYPE, { value }));
}

/** For a caller that knows that it submits a workflow, even before an agent offers it. */
export const inWorkflow = <T>(type: string, run: () => T): T =>
  isTracing() ? api.context.with(withWorkflow(api.context.active(), type), run) : run();

function withWorkflowType(attributes: Attributes, parent: Context): Attributes {
  const type = attributes.workflow_type ?? workflowIn(parent);
  return type === undefined ? attributes : Object.assign({}, attributes, { workflow_type: type });
}

function withBaggage(context: Context, header: string): Context {
  let baggage = api.propagation.createBaggage();
  for (const member of header.split(',')) {
    const [, key = '', value = '', properties] = /^([^ =]+) *=([^;]*)(?:;(.+))?/.exec(member) ?? [];
    const metadata = properties === undefined ? undefined : api.baggageEntryMetadataFromString(properties);
    baggage = baggage.setEntry(key, { value: percentDecode(value.trim()), ...(metadata && { metadata }) });
  }
  return api.propagation.setBaggage(context, baggage);
}

function toLinks(link: string | undefined): Link[] {
  const target = parseTraceparent(link);
  return target === undefined ? [] : [{ context: target }];
}

/**
 * Marks the active span as failed for an error that is handled rather than thrown, such as an attempt that will be
 * retried. `type` is the value of `error.type` if the error is only a string.
 */
export function failSpan(error: unknown, type?: string): void {
  if (activeTracer() === undefined) return;
  const span = api.trace.getActiveSpan();
  if (span !== undefined) fail(span, error, type);
}

/** Adds attributes to the active span that were not known when it began. */
export function tagSpan(attributes: Attributes): void {
  if (activeTracer() === undefined) return;
  api.trace.getActiveSpan()?.setAttributes(attributes);
}

/** Adds an event to the active span. */
export function addSpanEvent(name: string, attributes: Attributes): void {
  if (activeTracer() === undefined) return;
  api.trace.getActiveSpan()?.addEvent(name, attributes);
}

function fail(span: Span, error: unknown, type: string = typeOf(error)): void {
  const { message, stack } = shownError(errorRecord(error));
  span.setAttribute('error.type', type);
  span.setStatus({ code: api.SpanStatusCode.ERROR, message });
  span.recordException({
    name: type,
    message,
    ...(stack === undefined ? {} : { stack }),
  });
}

/** The error of a body that is not valid JSON quotes the body after the position, and the body holds inputs. */
const QUOTED_BODY = /( cannot be read: line \d+, column \d+): .*/;

function shownError(error: ErrorRecord): Pick<ErrorRecord, 'message' | 'stack'> {
  const { message, stack } = redactError(error);
  const withoutBody = (text: string): string => text.replace(QUOTED_BODY, '$1. See the dead letter.');
  return { message: withoutBody(message), ...(stack && { stack: withoutBody(stack) }) };
}

function typeOf(error: unknown): string {
  const { code } = errorRecord(error);
  return code === 'THROWN' ? '_OTHER' : code;
}
