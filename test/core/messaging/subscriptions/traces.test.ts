/** @isolated It registers a global tracer. */
import { trace } from '@opentelemetry/api';
import { NodeSDK } from '@opentelemetry/sdk-node';
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import { agent, capability } from '../../../../src/index.js';
import { VirtualFleet } from '../../../support/virtual-fleet.js';

const exporter = new InMemorySpanExporter();
const sdk = new NodeSDK({ spanProcessors: [new SimpleSpanProcessor({ exporter })], autoDetectResources: false });
beforeAll(() => sdk.start());
beforeEach(() => exporter.reset());
afterAll(() => sdk.shutdown());

/** Each span with the names of its ancestors, the root first. */
function paths(): string[] {
  const spans = exporter.getFinishedSpans();
  const pathOf = (id: string | undefined): string[] => {
    if (id === undefined) return [];
    const span = spans.find((one) => one.spanContext().spanId === id);
    return span === undefined ? ['missing'] : [...pathOf(span.parentSpanContext?.spanId), span.name];
  };
  return spans.map((span) => pathOf(span.spanContext().spanId).join(' > '));
}

const inSpan = <T>(name: string, run: () => Promise<T>): Promise<T> =>
  trace.getTracer('shop').startActiveSpan(name, (span) => run().finally(() => span.end()));

it("gives each attempt of an event a span in its publisher's trace", async () => {
  const fleet = new VirtualFleet();
  let calls = 0;
  const handler = (): void => {
    if (++calls === 1) throw new Error('not yet');
  };
  const client = await inSpan('GET /', async () => {
    const connected = await fleet.connect();
    await connected.subscribe('order.*', handler, { durable: 'billing' });
    return connected;
  });
  await inSpan('POST /pay', () => client.publish('order.paid', null));
  await fleet.until(() => calls === 2);
  expect(paths().filter((path) => path.includes('process'))).toEqual(
    Array(2).fill('POST /pay > send muster.event > process billing'),
  );
});

it.each(['agent', 'manager'])('gives a task without a traceparent one root span if the %s stores it', async (first) => {
  const fleet = new VirtualFleet();
  const client = await fleet.connect();
  const work = capability('work').handle(() => null);
  const start = () => fleet.until(agent('ann', work).start(client));
  const running = await start();
  if (first === 'manager') {
    await fleet.manager();
    await fleet.until(running.drain());
  }
  const body = Buffer.from('{"id":"t1","capability":"work"}');
  await client.instance.ports.bus.publish({ exchange: 'muster.task', routingKey: 'task.work.p2', body });
  await fleet.until(() => client.task('t1'));
  running.resume();
  await fleet.until(() => paths().some((path) => path.endsWith('> work')));
  expect(paths().sort()).toEqual([
    'submit muster.task',
    'submit muster.task > work',
    'submit muster.task > work > process work',
  ]);
});
