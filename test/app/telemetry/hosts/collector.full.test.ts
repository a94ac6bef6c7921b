// A configured collector receives Muster's spans once, whichever provider the application has registered.
import { JaegerCollector, NONE } from '../../../support/jaeger-collector.js';
import type { Host } from '../../../support/tracing-hosts/hosts.js';
import { type HostSpan, runProgram, sentrySpans } from './run.js';

/** The collector in the environment, which also stands in for Sentry. */
let collector: JaegerCollector;
let other: JaegerCollector;
beforeEach(async () => {
  [collector, other] = await Promise.all([JaegerCollector.start(), JaegerCollector.start()]);
});
afterEach(() => {
  collector.stop();
  other.stop();
});

const run = (host: Host, input: object, env: Record<string, string> = {}) =>
  runProgram('submit.ts', input, { host, collector, env });
const attempts = (spans: readonly HostSpan[]) => spans.filter(({ name }) => name.startsWith('process '));
const ids = (spans: readonly HostSpan[]) => attempts(spans).map(({ id }) => id);

describe('beside Sentry', () => {
  it.each([
    ['reports only errors', {}],
    ['samples no request', { SENTRY_TRACES_SAMPLE_RATE: '0' }],
  ])('the collector has a whole trace if Sentry %s', async (_, env) => {
    await run('sentry', {}, env);
    const spans = collector.otlpSpans();
    const submission = spans.find(({ name }) => name.startsWith('submit '))!;
    expect(submission.parent).toBe(NONE);
    expect(attempts(spans)).toMatchObject([{ trace: submission.trace, logs: ['task.started', 'task.completed'] }]);
    expect(sentrySpans(collector)).toEqual([]);
  });

  it.each([
    ['0', 0],
    ['0.999999', 1],
  ])('MUSTER_TRACE_SAMPLE=%s limits what Sentry records, without any collector', async (sample, expected) => {
    await run('sentry', {}, { SENTRY_TRACES_SAMPLE_RATE: '1', MUSTER_TRACES: 'none', MUSTER_TRACE_SAMPLE: sample });
    expect(attempts(sentrySpans(collector))).toHaveLength(expected);
  });

  it('Sentry keeps the traces that the collector does not sample', async () => {
    await run('sentry', {}, { SENTRY_TRACES_SAMPLE_RATE: '1', MUSTER_TRACE_SAMPLE: '0' });
    expect(collector.otlpSpans()).toEqual([]);
    expect(attempts(sentrySpans(collector))).toHaveLength(1);
  });
});

describe('beside the automatic instrumentation', () => {
  it('another collector receives the same spans as the host', async () => {
    await run('automatic', { settings: { OTEL_EXPORTER_OTLP_ENDPOINT: other.url } });
    expect(ids(other.otlpSpans())).toHaveLength(1);
    expect(ids(collector.otlpSpans())).toEqual(ids(other.otlpSpans()));
  });

  it.each([
    ['1', 'always_off', 1],
    ['1', 'always_on', 1],
    ['0', 'always_on', 0],
  ])("MUSTER_TRACE_SAMPLE=%s overrules the host's sampler %s", async (sample, sampler, expected) => {
    await run('automatic', {}, { MUSTER_TRACE_SAMPLE: sample, OTEL_TRACES_SAMPLER: sampler });
    expect(attempts(collector.otlpSpans())).toHaveLength(expected);
  });
});

describe('without a provider', () => {
  it('the option `settings` overrides the environment', async () => {
    const env = {
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${collector.url}/v1/traces`,
      OTEL_SERVICE_NAME: 'platform',
      OTEL_TRACES_SAMPLER: 'always_off',
    };
    const settings = {
      OTEL_EXPORTER_OTLP_ENDPOINT: other.url,
      OTEL_EXPORTER_OTLP_HEADERS: 'x-team=shop',
      OTEL_SERVICE_NAME: 'shop',
      OTEL_TRACES_SAMPLER: 'always_on',
    };
    await run('none', { settings }, env);
    expect(attempts(other.otlpSpans())).toMatchObject([{ service: 'shop' }]);
    expect(other.posts[0]!.headers['x-team']).toBe('shop');
    expect(collector.posts).toEqual([]);
  });

  it('the standard sampler applies', async () => {
    await run(
      'none',
      { tasks: 60 },
      { OTEL_TRACES_SAMPLER: 'parentbased_traceidratio', OTEL_TRACES_SAMPLER_ARG: '0.5' },
    );
    expect(attempts(collector.otlpSpans()).length).toBeGreaterThan(5);
    expect(attempts(collector.otlpSpans()).length).toBeLessThan(55);
  });

  it('a client still exports after the first one of its process has closed', async () => {
    await run('none', { closesAnother: true });
    expect(attempts(collector.otlpSpans())).toHaveLength(1);
  });
});
