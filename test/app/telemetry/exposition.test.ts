/**
 * Content negotiation for scrapes: two formats of the same samples, of which only OpenMetrics has exemplars.
 *
 * @isolated It registers a global tracer.
 */
import { context, propagation, trace } from '@opentelemetry/api';
import { NodeSDK } from '@opentelemetry/sdk-node';
import { AlwaysOffSampler, InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import type { EventRecord } from '../../../src/app/catalog.js';
import { OPEN_METRICS, PLAIN, prefersOpenMetrics } from '../../../src/app/telemetry/exposition.js';
import { createMetrics } from '../../../src/app/telemetry/metrics.js';
import { sampledTraceId, withSpan } from '../../../src/base/telemetry/tracing.js';
import { systemClock } from '../../../src/base/time/clock.js';

// What Prometheus 2.42 and 3.5 send.
const PROMETHEUS_2 =
  'application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1';
const PROMETHEUS_3 =
  'application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.6,application/openmetrics-text;version=0.0.1;q=0.5,text/plain;version=1.0.0;escaping=allow-utf-8;q=0.4,text/plain;version=0.0.4;q=0.3,*/*;q=0.2';

it.each([
  [PROMETHEUS_2, true],
  [PROMETHEUS_3, true],
  ['application/openmetrics-text', true],
  ['text/plain, application/openmetrics-text; version=1.0.0', true],
  ['application/openmetrics-text;version=1.0.0;q=0.3, text/plain;q=0.5', false],
  ['application/openmetrics-text;version=1.0.0;q=0', false],
  ['application/openmetrics-text;version=0.0.1', false],
  ['application/openmetrics-text;q=nonsense', false],
  ['text/html,*/*;q=0.8', false],
  ['*/*', false],
  ['', false],
  [undefined, false],
])('%s asks for OpenMetrics: %s', (accept, open) => {
  expect(prefersOpenMetrics(accept)).toBe(open);
});

const completed = { event: 'task.completed', at: '', source: 'x', task: 'r1', capability: 'c', duration_ms: 1500 };

function counted() {
  const made = createMetrics({ clock: systemClock, processMetrics: false, gauges: { deadLetters: () => 3 } });
  return { ...made, tell: (record: object) => made.listener(record as EventRecord) };
}

it('returns the same samples in both formats, sequentially and concurrently', async () => {
  const { registry, tell } = counted();
  tell(completed);
  const [first, open, plain] = await Promise.all([
    registry.expose('*/*'),
    registry.expose(PROMETHEUS_3),
    registry.expose(undefined),
  ]);
  expect(open.contentType).toBe(OPEN_METRICS);
  expect(open.text).toContain('# TYPE muster_tasks_completed counter\nmuster_tasks_completed_total{capability="c"} 1');
  expect(open.text.endsWith('\n# EOF\n')).toBe(true);
  expect(plain).toEqual(first);
  expect(plain.contentType).toBe(PLAIN);
  expect(plain.text).toContain(
    '# HELP muster_tasks_completed_total Tasks completed, except those that undo the steps of a workflow.\n# TYPE muster_tasks_completed_total counter\nmuster_tasks_completed_total{capability="c"} 1',
  );
  const samples = (text: string) => text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  expect(samples(plain.text)).toEqual(samples(open.text));
  expect(samples(plain.text)).toContain('muster_dead_letters 3');
});

describe('with tracing', () => {
  // An SDK stays registered when it is shut down.
  afterEach(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });

  const start = (sampled: boolean): NodeSDK => {
    const sdk = new NodeSDK({
      spanProcessors: [new SimpleSpanProcessor({ exporter: new InMemorySpanExporter() })],
      ...(sampled ? {} : { sampler: new AlwaysOffSampler() }),
      metricReaders: [],
      logRecordProcessors: [],
      instrumentations: [],
    });
    sdk.start();
    return sdk;
  };

  it('links a bucket to the trace of an observation, only in OpenMetrics', async () => {
    const sdk = start(true);
    const { registry, tell } = counted();
    let traced: string | undefined;
    withSpan('internal', 'work', undefined, {}, () => {
      traced = sampledTraceId();
      tell(completed);
    });
    tell({ ...completed, duration_ms: 3_600_000 });
    withSpan('internal', 'slow', undefined, {}, () => tell({ ...completed, duration_ms: 7_200_000 }));
    const { text } = await registry.expose(PROMETHEUS_3);
    expect(traced).toMatch(/^[0-9a-f]{32}$/);
    const line = (le: string): string =>
      text.split('\n').find((l) => l.startsWith(`muster_task_duration_seconds_bucket{le="${le}"`))!;
    expect(line('2.5')).toMatch(new RegExp(` 1 # \\{trace_id="${traced}"\\} 1\\.5 \\d+(\\.\\d+)?$`));
    expect(line('1')).toMatch(/ 0$/);
    expect(line('+Inf')).toMatch(/ 3 # \{trace_id="[0-9a-f]{32}"\} 7200 \d+(\.\d+)?$/);
    expect(await registry.metrics()).not.toMatch(/trace_id|# EOF/);
    await sdk.shutdown();
  });

  it('does not link to an unrecorded trace', async () => {
    const sdk = start(false);
    const { registry, tell } = counted();
    withSpan('internal', 'work', undefined, {}, () => tell(completed));
    const { text } = await registry.expose(PROMETHEUS_3);
    expect(text).toContain('muster_task_duration_seconds_count{capability="c"} 1');
    expect(text).not.toContain('trace_id');
    await sdk.shutdown();
  });
});
