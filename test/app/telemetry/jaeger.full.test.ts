/**
 * The real Jaeger and OTLP exporters post to a local collector, and an independent Thrift reader decodes the spans. The
 * client and agent are separate processes, linked only by the traceparent.
 *
 * @isolated It registers a global tracer.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { trace } from '@opentelemetry/api';
import { startTracing } from '../../../src/app/telemetry/tracing-sdk.js';
import { isTracing, withSpan } from '../../../src/base/telemetry/tracing.js';
import { Authority } from '../../access/certificates.js';
import { eventually } from '../../support/eventually.js';
import { JaegerCollector, type Span } from '../../support/jaeger-collector.js';
import type { TracedProcess } from '../../support/traced-process.js';

const root = path.resolve(__dirname, '../../..');
let collector: JaegerCollector;
beforeAll(async () => {
  collector = await JaegerCollector.start();
});
afterAll(() => collector.stop());
beforeEach(() => collector.forget());

interface Ended {
  readonly code: number | null;
  readonly stderr: string;
  /** From the end of shutdown() until the process exited. */
  readonly lingeredMs: number;
  readonly said: { own?: string; active?: string; nested?: string; lost: number };
}

function run(settings: TracedProcess, env: Record<string, string> = {}): Promise<Ended> {
  const entry = path.join(root, 'test/support/traced-process.ts');
  const child = spawn(
    process.execPath,
    ['-r', path.join(root, 'test/support/register.cjs'), entry, JSON.stringify(settings)],
    { env: { PATH: process.env.PATH, OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, ...env } },
  );
  let stdout = '';
  let stderr = '';
  let saidAt = 0;
  child.stdout.on('data', (chunk) => {
    stdout += chunk;
    saidAt = performance.now();
  });
  child.stderr.on('data', (chunk) => {
    stderr += chunk;
  });
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => {
      if (stdout === '') reject(new Error(`The process said nothing (code ${code}): ${stderr}`));
      else resolve({ code, stderr, lingeredMs: performance.now() - saidAt, said: JSON.parse(stdout) });
    });
  });
}

const jaegerSpans = (): Span[] => collector.jaegerSpans();
const otlpSpans = (): Span[] => collector.otlpSpans();
const jaegerEndpoint = (): string => collector.jaegerEndpoint;
const find = (spans: readonly Span[], name: string, attempt?: number): Span =>
  spans.find((span) => span.name === name && (attempt === undefined || span.tags['muster.task.attempt'] === attempt))!;

async function fleet(mode: 'jaeger' | 'otlp' | 'both'): Promise<{ own: string; nested: string }> {
  const tracing = { mode, jaegerEndpoint: jaegerEndpoint() };
  const client = await run({ role: 'client', tracing: { ...tracing, serviceName: 'client' } });
  expect(client).toMatchObject({ code: 0, stderr: '', said: { active: client.said.own, lost: 0 } });
  const own = client.said.own!;
  const agent = await run({ role: 'agent', tracing: { ...tracing, serviceName: 'scribe' }, traceparent: own });
  expect(agent).toMatchObject({ code: 0, stderr: '', said: { lost: 0 } });
  return { own, nested: agent.said.nested! };
}

function expectOneTrace(spans: readonly Span[], { own, nested }: { own: string; nested: string }): void {
  const [, trace, id] = own.split('-');
  expect(trace).toMatch(/^[0-9a-f]{32}$/);
  expect(spans.map((span) => span.trace)).toEqual(spans.map(() => trace));
  const named = spans.map((span) => span.name).sort();
  expect(named).toEqual(
    [
      'submit muster.task',
      'process summarise',
      'process summarise',
      'think',
      'submit muster.task',
      'invoke_agent critic',
      'serve review',
    ].sort(),
  );
  const submit = spans.find((span) => span.id === id)!;
  const attempt = find(spans, 'process summarise', 2);
  expect(submit).toMatchObject({ name: 'submit muster.task', parent: '0000000000000000', service: 'client' });
  expect(find(spans, 'process summarise', 1)).toMatchObject({ parent: attempt.parent, service: 'scribe' });
  expect(attempt).toMatchObject({ service: 'scribe', logs: ['task.progressed'] });
  expect(find(spans, 'think').parent).toBe(attempt.id);
  const inner = spans.find((span) => span.id === nested.split('-')[2])!;
  expect(inner).toMatchObject({ name: 'submit muster.task', parent: find(spans, 'think').id });
  expect(find(spans, 'invoke_agent critic').parent).toBe(attempt.id);
  expect(find(spans, 'serve review').parent).toBe(find(spans, 'invoke_agent critic').id);
}

it("sends Jaeger one 128-bit trace from the submission through the agent to its handler's submissions", async () => {
  const made = await fleet('jaeger');
  const spans = jaegerSpans();
  expectOneTrace(spans, made);
  expect(otlpSpans()).toEqual([]);
  expect(spans.find((span) => span.id === made.own.split('-')[2])!.tags).toMatchObject({
    'span.kind': 'producer',
    'messaging.system': 'rabbitmq',
    'messaging.operation.name': 'submit',
    'messaging.operation.type': 'create',
    'messaging.message.conversation_id': 'run1',
    'muster.run.id': 'run1',
    'muster.capability': 'summarise',
    'muster.priority': 'P1',
    workflow_type: 'review',
  });
  expect(find(spans, 'process summarise', 2).tags).toMatchObject({
    'span.kind': 'consumer',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'muster.task:task.summarise.p1:muster.task.summarise.p1',
    'messaging.message.id': 'run1',
    'muster.task.id': 'run1',
    'muster.priority': 'P1',
    'gen_ai.operation.name': 'invoke_agent',
    'gen_ai.agent.id': 'scribe-1',
    'gen_ai.agent.name': 'scribe',
  });
});

it('marks a failed attempt with its error, with the password redacted', async () => {
  await fleet('jaeger');
  const failed = find(jaegerSpans(), 'process summarise', 1);
  expect(failed.tags).toMatchObject({ error: true, 'error.type': 'THROTTLED', 'otel.status_code': 'ERROR' });
  expect(failed.logs).toEqual(['exception']);
  expect(collector.posts.map((post) => post.body.toString('latin1')).join()).not.toContain('hunter2');
});

it('sends the same trace to an OTLP collector', async () => {
  const made = await fleet('otlp');
  expectOneTrace(otlpSpans(), made);
  expect(collector.posts.map((post) => post.path)).not.toContain('/api/traces');
});

it('sends to both, and uses protobuf for OTLP when configured', async () => {
  const tracing = { mode: 'both', serviceName: 'client', jaegerEndpoint: jaegerEndpoint() } as const;
  await run({ role: 'client', tracing }, { OTEL_EXPORTER_OTLP_PROTOCOL: 'http/protobuf' });
  expect(jaegerSpans()).toHaveLength(1);
  const otlp = collector.posts.filter((post) => post.path === '/v1/traces');
  expect(otlp.map((post) => post.type)).toEqual(['application/x-protobuf']);
  expect(otlp[0]!.body.includes('submit muster.task')).toBe(true);
});

it('silently drops spans if no collector listens, and does not keep the process alive', async () => {
  const refused = 'http://127.0.0.1:9';
  const tracing = { mode: 'both', serviceName: 'client', jaegerEndpoint: `${refused}/api/traces` } as const;
  const ended = await run({ role: 'client', tracing }, { OTEL_EXPORTER_OTLP_ENDPOINT: refused });
  expect(ended).toMatchObject({ code: 0, stderr: '', said: { lost: 2 } });
});

it('survives an unavailable gRPC collector', async () => {
  const env = { OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc', OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:9' };
  const ended = await run({ role: 'hurried', tracing: { mode: 'otlp', serviceName: 'client' } }, env);
  expect(ended).toMatchObject({ code: 0, stderr: '', said: { lost: 1 } });
});

it('gives up on an unresponsive collector, and the process still exits', async () => {
  collector.answers = false;
  const tracing = { mode: 'both', serviceName: 'client', jaegerEndpoint: jaegerEndpoint() } as const;
  expect(await run({ role: 'hurried', tracing })).toMatchObject({ code: 0, stderr: '', said: { lost: 2 } });
});

describe('a collector that requires TLS and a client certificate', () => {
  async function exportTo(role: TracedProcess['role'], isResponsive: boolean): Promise<Ended> {
    const authority = new Authority('Collector');
    const { cert, key } = authority.sign('collector');
    const tls = { ca: readFileSync(authority.ca), cert: readFileSync(cert), key: readFileSync(key), requestCert: true };
    const server = https.createServer(tls, (_, response) => isResponsive && response.end('{}'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const env = {
      OTEL_EXPORTER_OTLP_ENDPOINT: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
      OTEL_EXPORTER_OTLP_CERTIFICATE: authority.ca,
      OTEL_EXPORTER_OTLP_TRACES_CLIENT_CERTIFICATE: cert,
      OTEL_EXPORTER_OTLP_CLIENT_KEY: key,
    };
    return run({ role, tracing: { mode: 'otlp', serviceName: 'client' } }, env).finally(() => server.close());
  }

  it('receives spans with the standard variables for certificates', async () => {
    expect(await exportTo('client', true)).toMatchObject({ code: 0, stderr: '', said: { lost: 0 } });
  });

  it("does not keep the process alive for the exporter's timeout of 10 s", async () => {
    expect((await exportTo('hurried', false)).lingeredMs).toBeLessThan(8000);
  });
});

it('records nothing at ratio 0, and propagates unsampled traceparents', async () => {
  const tracing = { mode: 'jaeger', serviceName: 'client', jaegerEndpoint: jaegerEndpoint(), sampleRatio: 0 } as const;
  const { said } = await run({ role: 'client', tracing });
  expect(said.own).toMatch(/^00-[0-9a-f]{32}-[0-9a-f]{16}-00$/);
  await run({ role: 'agent', tracing: { ...tracing, sampleRatio: 1 }, traceparent: said.own! });
  expect(collector.posts).toEqual([]);
});

it('starts nothing in mode none', async () => {
  const { said } = await run({ role: 'client', tracing: { mode: 'none', serviceName: 'client' } });
  expect(said.own).toMatch(/^00-[0-9a-f]{32}-[0-9a-f]{16}-01$/);
  expect(said.active).toBeUndefined();
  expect(collector.posts).toEqual([]);
});

it('still delivers to one collector when the other is down', async () => {
  const tracing = { mode: 'both', serviceName: 'client', jaegerEndpoint: jaegerEndpoint() } as const;
  const { said } = await run({ role: 'client', tracing }, { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:9' });
  expect(said.lost).toBe(1);
  expect(jaegerSpans()).toHaveLength(1);
});

it('can be restarted in the same process, and leaves nothing registered', async () => {
  for (const serviceName of ['first', 'second']) {
    const tracing = await startTracing({ mode: 'jaeger', serviceName, jaegerEndpoint: jaegerEndpoint() });
    expect(isTracing()).toBe(true);
    withSpan('internal', 'here', undefined, {}, () => {});
    await tracing.shutdown();
    expect(isTracing()).toBe(false);
    expect(tracing.lost()).toBe(0);
  }
  expect(jaegerSpans().map((span) => [span.name, span.service])).toEqual([
    ['here', 'first'],
    ['here', 'second'],
  ]);
});

it.each(['jaeger', 'otlp'] as const)(
  'loses nothing when a collector closes the connection during an export: %s',
  async (mode) => {
    collector.hangsUp = true;
    process.env.OTEL_BSP_SCHEDULE_DELAY = '1';
    process.env.OTEL_EXPORTER_OTLP_ENDPOINT = collector.url;
    const tracing = await startTracing({ mode, serviceName: 'x', jaegerEndpoint: jaegerEndpoint() });
    for (const name of ['first', 'second', 'third']) {
      withSpan('internal', name, undefined, {}, () => {});
      await eventually(
        () => [...jaegerSpans(), ...otlpSpans()].map((span) => span.name),
        (seen) => seen.includes(name),
      );
    }
    await tracing.shutdown();
    expect(tracing.lost()).toBe(0);
  },
);

it('waits for a running export at shutdown', async () => {
  process.env.OTEL_BSP_SCHEDULE_DELAY = '1';
  const tracing = await startTracing({ mode: 'jaeger', serviceName: 'x', jaegerEndpoint: jaegerEndpoint() });
  await new Promise((resolve) => {
    collector.onPost = () => resolve(tracing.shutdown());
    withSpan('internal', 'last', undefined, {}, () => {});
  });
  expect(tracing.lost()).toBe(0);
});

it('counts the spans that do not fit into the queue of the exporter', async () => {
  const tracing = await startTracing({ mode: 'jaeger', serviceName: 'x', jaegerEndpoint: jaegerEndpoint() });
  for (let n = 0; n < 3000; n++) withSpan('internal', 'burst', undefined, {}, () => {});
  expect(tracing.lost()).toBe(3000 - 2048 - 512);
  await tracing.shutdown();
});

it('applies the standard variables for limits', async () => {
  process.env.OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT = '3';
  const tracing = await startTracing({ mode: 'jaeger', serviceName: 'x', jaegerEndpoint: jaegerEndpoint() });
  delete process.env.OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT;
  trace
    .getTracer('shop')
    .startSpan('order', { attributes: { city: 'Lisbon' } })
    .end();
  await tracing.shutdown();
  expect(collector.jaegerSpans().find(({ name }) => name === 'order')!.tags).toMatchObject({ city: 'Lis' });
});

it('counts what a collector rejects', async () => {
  const tracing = await startTracing({ mode: 'jaeger', serviceName: 'x', jaegerEndpoint: `${collector.url}/broken` });
  withSpan('internal', 'here', undefined, {}, () => {});
  await tracing.shutdown();
  expect(tracing.lost()).toBe(1);
});
