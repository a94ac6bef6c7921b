// Turns the standard OTEL_* variables that are not among Muster's settings into options of the SDK, which reads none.
import { DiagConsoleLogger, diag, type TextMapPropagator } from '@opentelemetry/api';
import type { BatchSpanProcessorOptions, SpanLimits } from '@opentelemetry/sdk-trace';
import { warnOnce } from '../../base/errors/warn-once.js';

type Sdk = typeof import('./opentelemetry.js');
export type Batches = Omit<BatchSpanProcessorOptions, 'exporter'>;

export const batchesOf = ({ core }: Sdk): Batches => ({
  maxQueueSize: core.getNumberFromEnv('OTEL_BSP_MAX_QUEUE_SIZE'),
  maxExportBatchSize: core.getNumberFromEnv('OTEL_BSP_MAX_EXPORT_BATCH_SIZE'),
  scheduledDelayMillis: core.getNumberFromEnv('OTEL_BSP_SCHEDULE_DELAY'),
  exportTimeoutMillis: core.getNumberFromEnv('OTEL_BSP_EXPORT_TIMEOUT'),
});

export function spanLimitsOf({ core }: Sdk): SpanLimits {
  const limit = (name: string): number | undefined => core.getNumberFromEnv(`OTEL_${name}_LIMIT`);
  return {
    attributeCountLimit: limit('SPAN_ATTRIBUTE_COUNT') ?? limit('ATTRIBUTE_COUNT'),
    attributeValueLengthLimit: limit('SPAN_ATTRIBUTE_VALUE_LENGTH') ?? limit('ATTRIBUTE_VALUE_LENGTH'),
    eventCountLimit: limit('SPAN_EVENT_COUNT'),
    linkCountLimit: limit('SPAN_LINK_COUNT'),
    attributePerEventCountLimit: limit('SPAN_ATTRIBUTE_PER_EVENT_COUNT'),
    attributePerLinkCountLimit: limit('SPAN_ATTRIBUTE_PER_LINK_COUNT'),
  };
}

/** The formats in which the application's own calls carry the trace. Muster's messages always use W3C's. */
export function propagatorOf({ core, B3Propagator, B3InjectEncoding }: Sdk): TextMapPropagator {
  const known = new Map<string, TextMapPropagator>([
    ['tracecontext', new core.W3CTraceContextPropagator()],
    ['baggage', new core.W3CBaggagePropagator()],
    ['b3', new B3Propagator()],
    ['b3multi', new B3Propagator({ injectEncoding: B3InjectEncoding.MULTI_HEADER })],
  ]);
  const names = core.getStringListFromEnv('OTEL_PROPAGATORS') ?? ['tracecontext', 'baggage'];
  if (names.includes('none')) return new core.CompositePropagator();
  for (const name of names)
    if (!known.has(name))
      warnOnce(`${name} in OTEL_PROPAGATORS is ignored. Next: use ${[...known.keys()].join(', ')} or none`);
  return new core.CompositePropagator({ propagators: names.flatMap((name) => known.get(name) ?? []) });
}

export function applyLogLevel({ core }: Sdk): void {
  const level = core.getStringFromEnv('OTEL_LOG_LEVEL');
  if (level !== undefined) diag.setLogger(new DiagConsoleLogger(), { logLevel: core.diagLogLevelFromString(level) });
}
