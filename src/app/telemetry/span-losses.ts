// Counts the spans that never reach a collector. The SDK drops them silently, from its queue and after a failed export.
import type { SpanExporter, SpanProcessor } from '@opentelemetry/sdk-trace';
import { untraced } from '../../base/telemetry/untraced.js';
import type { Batches } from './sdk-environment.js';

/** The SDK's default. */
const MAX_QUEUE_SIZE = 2048;

export interface Losses {
  failed: number;
  /** Spans in pending exports, which are lost if the exporter is stopped. */
  pending: number;
}

interface CountedExporter extends SpanExporter {
  /** Like shutdown(), without waiting for pending exports. */
  close(): Promise<void>;
}

/** Wraps an exporter: counts lost spans, and calls back exactly once for every export. */
export function counted(inner: SpanExporter, losses: Losses): CountedExporter {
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
        untraced(() => inner.export(spans, finish));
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

/** The SDK's batch processor, which is never given more spans than its queue holds. */
export function batching(
  sdk: typeof import('@opentelemetry/sdk-trace'),
  exporter: SpanExporter,
  losses: Losses,
  options: Batches,
): SpanProcessor {
  const maxQueueSize = options.maxQueueSize || MAX_QUEUE_SIZE;
  let queued = 0;
  const dequeuing: SpanExporter = {
    export(spans, done) {
      queued -= spans.length;
      exporter.export(spans, done);
    },
    shutdown: () => exporter.shutdown(),
  };
  const batches = new sdk.BatchSpanProcessor({ ...options, exporter: dequeuing, maxQueueSize });
  return {
    onStart: (span, parent) => batches.onStart(span, parent),
    onEnd(span) {
      if (queued >= maxQueueSize) {
        losses.failed += 1;
        return;
      }
      queued += 1;
      batches.onEnd(span);
    },
    forceFlush: () => batches.forceFlush(),
    shutdown: () => batches.shutdown(),
  };
}
