// Applies MUSTER_TRACE_SAMPLE in a process that has no collector of its own, and so exports only through the provider of
// its application. That provider may follow the flag of a parent, and a client without an SDK sets it for every task.
import type { Context, Span, SpanOptions as StartOptions } from '@opentelemetry/api';

export interface SpanStarter {
  startSpan(name: string, options: StartOptions & { readonly spanId?: string | undefined }, parent: Context): Span;
}

type Api = typeof import('@opentelemetry/api');

/** Returns a tracer that records only `ratio` of the traces that `host` would record. */
export function withinSample(api: Api, host: SpanStarter, ratio: number): SpanStarter {
  return {
    startSpan(name, options, parent) {
      const span = host.startSpan(name, options, parent);
      const ids = span.spanContext();
      if (!span.isRecording() || isInSample(ids.traceId, ratio)) return span;
      // The host's span is never ended, and so never exported.
      return api.trace.wrapSpanContext({ ...ids, traceFlags: api.TraceFlags.NONE });
    },
  };
}

/** Selects the same traces as the SDK's TraceIdRatioBasedSampler, which is in an optional package. */
export function isInSample(traceId: string, ratio: number): boolean {
  const words = traceId.match(/.{8}/g) ?? [];
  const folded = words.reduce((all, word) => (all ^ Number.parseInt(word, 16)) >>> 0, 0);
  return folded < Math.floor(ratio * 0xffff_ffff);
}
