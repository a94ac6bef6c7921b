/**
 * What a task's trace carries and shows, in memory. span-tree.full.test.ts compares entrances, paths and hosts.
 *
 * @isolated It registers a global tracer.
 */

import { context, propagation, SpanStatusCode, trace } from '@opentelemetry/api';
import { NodeSDK } from '@opentelemetry/sdk-node';
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import { extrasIn } from '../../../src/base/telemetry/trace-extras.js';
import { isTracing } from '../../../src/base/telemetry/tracing.js';
import { rescueAll } from '../../../src/core/queue/attempt/rescue.js';
import { MIN_CACHED_ENTRIES } from '../../../src/core/tasks/cached.js';
import { agent, type Client, capability, workflow } from '../../../src/index.js';
import { VirtualFleet } from '../../support/virtual-fleet.js';

const TRACE = 'a'.repeat(32);
const traceparent = `00-${TRACE}-${'b'.repeat(16)}-01`;
const extras = { tracestate: 'shop=eu1,ot=th:8', baggage: 'plan=gold%20plus;ttl=5,user=7' };

let fleet: VirtualFleet;
let client: Client;

async function start(): Promise<void> {
  fleet = new VirtualFleet();
  client = await fleet.connect();
  await fleet.manager();
  const offers = [
    capability('headers').handle((_, { traceHeaders }) => traceHeaders),
    capability('asks').handle((_, own) => own.client.request('ann', 'headers')),
    workflow('flow', async (_, flow) => {
      await flow.sleep('rest', 5000);
      return flow.task('child', 'headers', {});
    }),
    workflow('tour', async (_, flow) => {
      await flow.step('tell', () => flow.context.client.publish('toured', {}));
      await flow.sleep('rest', 5000);
      await flow.task('child', 'asks', {});
    }),
    capability('fails').handle(() => Promise.reject(new Error('token=hunter2'))),
  ];
  await fleet.until(agent('ann', offers, { concurrency: 4 }).start(await fleet.connect('ann')));
}

function publish(exchange: string, routingKey: string, body: object, headers: object = { traceparent, ...extras }) {
  const message = { exchange, routingKey, body: Buffer.from(JSON.stringify(body)), headers: { ...headers } };
  return fleet.until(client.instance.ports.bus.publish(message));
}

const publishTask = (task: { id: string; capability: string; [field: string]: unknown }, headers?: object) =>
  publish('muster.task', `task.${task.capability}.p2`, task, headers);

async function resultOf(id: string): Promise<unknown> {
  await fleet.until(() => client.task(id));
  return fleet.until(client.result(id));
}

function testPropagation(): void {
  it.each(['headers', 'asks', 'flow'])("passes tracestate and baggage through '%s'", async (name) => {
    await publishTask({ id: 't1', capability: name });
    const baggage = name === 'flow' && isTracing() ? `${extras.baggage},muster.workflow_type=flow` : extras.baggage;
    expect(await resultOf('t1')).toEqual({ traceparent: expect.stringContaining(TRACE), ...extras, baggage });
  });

  it('passes them to every task of a published run', async () => {
    const tasks = [
      { key: 'a', capability: 'headers' },
      { key: 'b', capability: 'headers', after: ['a'] },
    ];
    await publish('muster.submit', 'run', { id: 'r', tasks });
    expect(await resultOf('r.b')).toMatchObject(extras);
  });

  it('stores nothing for a task without them', async () => {
    const task = await fleet.until(client.submit('headers'));
    expect(await resultOf(task.id)).toEqual({ traceparent: expect.any(String) });
    expect(await client.instance.ports.tasks.body(task.id)).not.toContain('trace_extras');
  });

  it('recognizes a repeated submission that has other baggage', async () => {
    const submit = (baggage: string) =>
      fleet.until(
        client.onBehalfOf({ traceparent, traceExtras: { baggage } }).submit('headers', {}, { idempotencyKey: 'k' }),
      );
    expect((await submit('try=1')).id).toBe((await submit('try=2')).id);
    for (const baggage of ['try=1', 'try=2']) await publishTask({ id: 't1', capability: 'headers' }, { baggage });
    await fleet.pass(1000);
    expect(fleet.seen('message.malformed')).toEqual([]);
  });
}

describe('the headers', () => {
  it('lose whole members that are invalid or do not fit', () => {
    const tracestate = `a=1, sentry.url=x,b=${'x'.repeat(510)},c=3`;
    const baggage = `big=${'x'.repeat(2045)},a=1,b=\r\nc,naïve=1,novalue,d=4`;
    expect(extrasIn({ tracestate, baggage })).toEqual({ tracestate: 'a=1,c=3', baggage: 'a=1,d=4' });
    expect(extrasIn({ tracestate: 7, baggage: '' })).toBeUndefined();
  });
});

describe('without an SDK', () => {
  beforeEach(start);
  testPropagation();
});

describe("with the application's SDK", () => {
  const exporter = new InMemorySpanExporter();
  const sdk = new NodeSDK({
    spanProcessors: [new SimpleSpanProcessor({ exporter })],
    autoDetectResources: false,
    metricReaders: [],
    logRecordProcessors: [],
  });
  beforeAll(() => sdk.start());
  afterAll(() => sdk.shutdown());
  beforeEach(async () => {
    await start();
    exporter.reset();
  });

  const spans = () => exporter.getFinishedSpans().filter((span) => span.spanContext().traceId === TRACE);
  const failed = () => spans().filter(({ status }) => status.code === SpanStatusCode.ERROR);
  async function failures(): Promise<string[]> {
    await fleet.pass(10_000);
    return failed().map(({ name, attributes }) => `${name}: ${attributes['error.type']}`);
  }

  testPropagation();

  it('gives every span of a workflow its type, without a label', async () => {
    const task = await fleet.until(client.onBehalfOf({ traceparent }).submit('tour'));
    await fleet.until(client.result(task));
    await fleet.pass(1000);
    const kinds = new Set(spans().map(({ name }) => name.split(' ')[0]));
    expect([...kinds]).toEqual(expect.arrayContaining(['submit', 'process', 'step', 'sleep', 'task', 'invoke_agent']));
    expect(
      spans()
        .filter(({ attributes }) => attributes.workflow_type !== 'tour')
        .map(({ name }) => name),
    ).toEqual([]);
  });

  it('keeps the tracestate on every span', async () => {
    await publishTask({ id: 't1', capability: 'flow' });
    await resultOf('t1');
    const states = spans().map((span) => span.spanContext().traceState?.serialize());
    expect(new Set(states)).toEqual(new Set([extras.tracestate]));
  });

  it("keeps the tracestate on the span of an event that is published on a caller's behalf", async () => {
    await fleet.until(client.onBehalfOf({ traceparent, traceExtras: extras }).publish('paid', {}));
    expect(spans().map((span) => span.spanContext().traceState?.serialize())).toEqual([extras.tracestate]);
  });

  it("has the run's workflow_type on the spans of steps", async () => {
    const run = { id: 'r', labels: { workflow_type: 'order' }, tasks: [{ key: 'a', capability: 'flow' }] };
    await publish('muster.submit', 'run', run);
    await resultOf('r.a');
    expect(spans().find(({ name }) => name === 'sleep rest')!.attributes.workflow_type).toBe('order');
  });

  it('lets a handler read baggage, and add to it for its children', async () => {
    const adds = capability('adds').handle((_, own) => {
      const baggage = propagation.getActiveBaggage()!;
      const more = baggage.setEntry('seen', { value: baggage.getEntry('plan')!.value });
      return context.with(propagation.setBaggage(context.active(), more), async () =>
        own.client.result(await own.client.submit('headers')),
      );
    });
    await fleet.until(agent('bob', adds).start(await fleet.connect('bob')));
    await publishTask({ id: 't1', capability: 'adds' });
    expect(await resultOf('t1')).toMatchObject({ baggage: `${extras.baggage},seen=gold%20plus` });
  });

  it.each([
    [['user'], 'plan=gold%20plus;ttl=5'],
    [['user', 'plan'], undefined],
  ])('lets a handler keep the baggage %j from its children', async (keys, expected) => {
    const removes = capability('removes').handle((_, own) => {
      const less = propagation.getActiveBaggage()!.removeEntries(...keys);
      return context.with(propagation.setBaggage(context.active(), less), async () =>
        own.client.result(await own.client.submit('headers')),
      );
    });
    await fleet.until(agent('bob', removes).start(await fleet.connect('bob')));
    await publishTask({ id: 't1', capability: 'removes' });
    expect(((await resultOf('t1')) as { baggage?: string }).baggage).toBe(expected);
  });

  it('names an attempt that came through an inbox like any other', async () => {
    await publishTask({ id: 't1', capability: 'headers', assigned_to: 'ann' });
    await resultOf('t1');
    await fleet.pass(100);
    expect(spans().map(({ name }) => name)).toContain('process headers');
  });

  it('gives each attempt of a cached workflow its own span', async () => {
    const named: string[] = [];
    const long = workflow('long', async (_, flow) => {
      for (let n = 0; n < MIN_CACHED_ENTRIES; n++) await flow.step(`step ${n}`, () => n);
      named.push(flow.context.traceparent);
      await flow.event('paid');
      named.push(flow.context.traceparent);
      trace.getTracer('shop').startSpan('own').end();
      // As Sentry does for a child.
      Object.defineProperty(trace.getActiveSpan(), 'children', { value: 1, configurable: true });
      throw Object.assign(new Error('sold out'), { retryable: false });
    });
    await fleet.until(agent('bob', long).start(await fleet.connect('bob')));
    const attempts = () => spans().filter(({ name }) => name === 'process long');
    await publishTask({ id: 't1', capability: 'long' });
    await fleet.pass(10_000);
    expect(attempts()).toHaveLength(1);

    await fleet.until(client.workflows.send('t1', 'paid', {}));
    await fleet.pass(10_000);
    const ids = attempts().map((span) => span.spanContext().spanId);
    expect(named).toEqual(ids.map((id) => `00-${TRACE}-${id}-01`));
    expect(failed().map(({ attributes }) => attributes['muster.task.attempt'])).toEqual([2, 2]);
    expect(spans().find(({ name }) => name === 'own')!.parentSpanContext!.spanId).toBe(ids[1]);
    expect(attempts().map((span) => 'children' in span)).toEqual([false, true]);
  });

  it('marks each failed attempt once, without secrets', async () => {
    await publishTask({ id: 't1', capability: 'fails', retry: { max_attempts: 2, base_ms: 10 } });
    expect(await failures()).toEqual([
      'process fails: attempt_failed',
      'process fails: attempts_exhausted',
      'fails: attempts_exhausted',
    ]);
    expect(failed()[0]!.status.message).toBe('token=[redacted]');
  });

  it('shows each task that dies because its dependency failed', async () => {
    const tasks = [
      { key: 'a', capability: 'fails', retry: { max_attempts: 1 } },
      { key: 'b', capability: 'headers', after: ['a'] },
      { key: 'c', capability: 'asks', after: ['b'] },
    ];
    await publish('muster.submit', 'run', { id: 'r', tasks });
    expect((await failures()).sort()).toEqual([
      'a: attempts_exhausted',
      'b: dependency_failed',
      'c: dependency_failed',
      'process fails: attempts_exhausted',
      'run: failed',
    ]);
  });

  it('shows a task whose approval was refused', async () => {
    await publishTask({ id: 't1', capability: 'headers', constraints: { requires_approval: true } });
    await fleet.until(() => client.task('t1'));
    await fleet.until(client.refuse('t1', { reason: 'too late' }));
    expect(await failures()).toEqual(['headers: refused']);
  });

  it('shows a task that misses its deadline without an agent', async () => {
    await fleet.until(client.onBehalfOf({ traceparent }).submit('nobody', {}, { deadlineMs: 1000 }));
    expect(await failures()).toEqual(['nobody: deadline']);
  });

  it('gives a span to a task that is cancelled before its first attempt', async () => {
    const task = await fleet.until(client.onBehalfOf({ traceparent }).submit('nobody'));
    await fleet.until(client.cancel(task));
    expect(await failures()).toEqual([]);
    expect(spans().find(({ name }) => name === 'nobody')!.attributes['muster.task.status']).toBe('cancelled');
  });

  it('puts the attempts and steps of a workflow below its span', async () => {
    await publishTask({ id: 't1', capability: 'flow' });
    await resultOf('t1');
    await fleet.pass(1000);
    const whole = spans().find(({ name }) => name === 'flow')!;
    const below = spans().filter(({ parentSpanContext }) => parentSpanContext?.spanId === whole.spanContext().spanId);
    expect(new Set(below.map(({ name }) => name))).toEqual(new Set(['process flow', 'sleep rest', 'task child']));
    expect(whole.attributes).toMatchObject({ workflow_type: 'flow', 'muster.task.status': 'completed' });
  });

  it('has labels as tags, without secrets, and without a meaning for Jaeger', async () => {
    await publishTask({ id: 't1', capability: 'headers', labels: { repo: 'a', error: 'true', token: 'hunter2' } });
    await resultOf('t1');
    await fleet.pass(1000);
    expect(spans().map(({ name }) => name)).toEqual(['process headers', 'headers']);
    for (const { attributes } of spans())
      expect(attributes).toMatchObject({ repo: 'a', 'label.error': 'true', token: '[redacted]' });
  });

  it('records nothing for a task whose trace is not sampled', async () => {
    await publishTask({ id: 't1', capability: 'headers' }, { traceparent: traceparent.replace(/01$/, '00') });
    await resultOf('t1');
    await fleet.pass(1000);
    expect((await client.instance.ports.tasks.traceEnd('t1', 'task')).previous).toBeUndefined();
    expect(spans()).toEqual([]);
  });

  it('shows an attempt whose agent was lost', async () => {
    const { id } = await fleet.until(client.onBehalfOf({ traceparent }).submit('nobody'));
    const { ports, taskCommands, emitter } = client.instance;
    await ports.tasks.claim({ id, holder: 'gone-1', redelivered: false });
    await fleet.until(rescueAll({ tasks: ports.tasks, taskCommands, emitter }, 'gone-1', 'lease_expired'));
    expect(await failures()).toEqual(['fail nobody: lease_expired']);
  });

  it('shows a refused task, and a refused run that names its trace in the body', async () => {
    await publishTask({ id: 't1', capability: 'headers', priorty: 'P0' });
    await fleet.until(() => failed().length === 1);
    await publish('muster.submit', 'run', { traceparent, tasks: [] }, {});
    expect(await failures()).toEqual(['refuse task: INVALID_INPUT', 'refuse submit: INVALID_INPUT']);
  });

  it.each(['{"parameters": {"diagnosis": flu}}', '{"parameters": {"card": 41111111111111111111}}'])(
    'quotes nothing of the unreadable body %s',
    async (body) => {
      const message = { exchange: 'muster.task', routingKey: 'task.headers.p2', headers: { traceparent } };
      await fleet.until(client.instance.ports.bus.publish({ ...message, body: Buffer.from(body) }));
      expect(await failures()).toEqual(['refuse task: MALFORMED']);
      expect(failed()[0]!.status.message).toMatch(/cannot be read: line 1, column \d+\. See the dead letter\.$/);
    },
  );

  it('shows an event from which a trigger cannot make a task', async () => {
    const task = { capability: 'headers', labels: { text: '${event.data}' } };
    await fleet.until(client.triggers.set({ name: 'a', when: { topic: 'paid' }, task }));
    await fleet.until(client.onBehalfOf({ traceparent }).publish('paid', 'x'.repeat(300)));
    expect(await failures()).toEqual(['fail muster-trigger: not_retryable', 'muster-trigger: not_retryable']);
  });
});
