// Several agents may share a process and its exporters, but OpenTelemetry has one service name for each provider. These
// wrappers give the spans of each agent its own service.
import type { Resource } from '@opentelemetry/resources';
import type { ReadableSpan, SpanExporter, SpanProcessor } from '@opentelemetry/sdk-trace';
import { SERVICE } from '../../base/telemetry/tracing.js';

/** Replaces the resource of each span that starts in an agent. */
export function namingServices(resourceOf: (agent: string) => Resource): SpanProcessor {
  const resources = new Map<string, Resource>();
  return {
    onStart(span, parent) {
      const agent = parent.getValue(SERVICE);
      if (typeof agent === 'string')
        Object.assign(span, { resource: resources.getOrInsertComputed(agent, resourceOf) });
    },
    onEnd() {},
    async forceFlush() {},
    async shutdown() {},
  };
}

/** For Jaeger's exporter, which sends all spans under the service of the first one that it has seen. */
export function exporterPerService(create: () => SpanExporter): SpanExporter {
  const exporters = new Map<unknown, SpanExporter>();
  const serviceOf = (span: ReadableSpan): unknown => span.resource.attributes['service.name'];
  type Result = Parameters<Parameters<SpanExporter['export']>[1]>[0];
  return {
    export(spans, done) {
      const exports = [...Map.groupBy(spans, serviceOf)].map(
        ([service, own]) =>
          new Promise<Result>((sent) => exporters.getOrInsertComputed(service, create).export(own, sent)),
      );
      Promise.all(exports).then(
        (results) => done(results.find(({ code }) => code !== 0) ?? { code: 0 }),
        (error) => done({ code: 1, error }),
      );
    },
    async shutdown() {
      await Promise.all([...exporters.values()].map((exporter) => exporter.shutdown()));
    },
  };
}
