/** @isolated It registers a global tracer. */
import { context, trace } from '@opentelemetry/api';
import { NodeSDK } from '@opentelemetry/sdk-node';
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor } from '@opentelemetry/sdk-trace';
import type { EventRecord } from '../../../src/app/catalog.js';
import { startTracing } from '../../../src/app/telemetry/tracing-sdk.js';
import {
  addSpanEvent,
  currentTraceparent,
  failSpan,
  isTracing,
  newTraceparent,
  parseTraceparent,
  sampledByIdAlone,
  traceIdOf,
  withSpan,
} from '../../../src/base/telemetry/tracing.js';
import { addTaskEvent, approveSpan, processSpan, requestSpan, serveSpan, submitSpan } from '../../../src/core/spans.js';

const parent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
const traceId = '0af7651916cd43dd8448eb211c80319c';
const random = () => 0.5;
const about = { run: 'r1', tasks: 2, exchange: 'muster.task' };
const task = { id: 'r1.a', capability: 'summarise', priority: 0, attempt: 1, traceparent: parent, body: '{}' } as const;
const agent = { id: 'a1', name: 'scribe' };
const request = { id: 'q1', action: 'review', target: 'critic', exchange: 'muster.request' };

describe('a traceparent', () => {
  it('is built from the given random source, and is never all zeros', () => {
    expect(newTraceparent(random, true)).toBe('00-80000000800000008000000080000000-8000000080000000-01');
    expect(newTraceparent(() => 0, false)).toBe('00-00000000000000000000000000000001-0000000000000001-00');
  });

  it.each([
    [undefined],
    [''],
    ['nonsense'],
    ['ff-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'],
    ['00-00000000000000000000000000000000-b7ad6b7169203331-01'],
    ['00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01'],
    ['00-0AF7651916CD43DD8448EB211C80319C-b7ad6b7169203331-01'],
  ])('is not %s', (text) => {
    expect(parseTraceparent(text)).toBeUndefined();
    expect(traceIdOf(text)).toBeUndefined();
  });

  it('is parsed in future versions too', () => {
    expect(parseTraceparent(`${parent.replace(/^00/, '42')}-more`)).toMatchObject({ traceId, traceFlags: 1 });
    expect(traceIdOf(parent)).toBe(traceId);
  });
});

describe('without an SDK', () => {
  it('just calls the function, and passes traceparents through unchanged', async () => {
    expect(isTracing()).toBe(false);
    expect(currentTraceparent()).toBeUndefined();
    expect(withSpan('internal', 'x', parent, {}, (own) => own)).toBe(parent);
    expect(submitSpan({ ...about, parent }, random, (own) => own)).toBe(parent);
    expect(requestSpan(request, parent, (own) => own)).toBe(parent);
    expect(requestSpan(request, undefined, (own) => own)).toBeUndefined();
    expect(await processSpan('muster', task, agent, async () => 'done')).toBe('done');
    expect(serveSpan(request, { traceparent: parent }, agent, () => 'served')).toBe('served');
    expect(() =>
      processSpan('muster', task, agent, () => {
        throw new Error('x');
      }),
    ).toThrow('x');
    failSpan(new Error('x'));
    addSpanEvent('x', {});
  });

  it('starts a trace at each submission, for downstream processes that trace', () => {
    const made = newTraceparent(random, true);
    expect(submitSpan(about, random, (own) => own)).toBe(made);
  });

  it('can shut down without having started', async () => {
    const tracing = await startTracing({ mode: 'none', serviceName: 'x' });
    await tracing.shutdown();
    expect(tracing.lost()).toBe(0);
  });
});

describe("with the host program's SDK", () => {
  const exporter = new InMemorySpanExporter();
  let sdk: NodeSDK;
  beforeAll(() => {
    sdk = new NodeSDK({
      spanProcessors: [new SimpleSpanProcessor({ exporter })],
      autoDetectResources: false,
      metricReaders: [],
      logRecordProcessors: [],
    });
    sdk.start();
  });
  beforeEach(() => exporter.reset());
  afterAll(async () => {
    await sdk.shutdown();
    trace.disable();
    context.disable();
    expect(isTracing()).toBe(false);
  });
  const spans = (): ReadableSpan[] => exporter.getFinishedSpans();
  const only = (): ReadableSpan => {
    expect(spans()).toHaveLength(1);
    return spans()[0]!;
  };

  it('does not start a second SDK', async () => {
    const tracing = await startTracing({ mode: 'otlp', serviceName: 'x' });
    await tracing.shutdown();
    expect(isTracing()).toBe(true);
  });

  it('continues the traceparent, and provides its own for propagation', () => {
    const own = withSpan('client', 'ask', parent, { 'muster.x': 1 }, (given) => {
      expect(currentTraceparent()).toBe(given);
      return given;
    });
    expect(only().spanContext().traceId).toBe(traceId);
    expect(only().parentSpanContext?.spanId).toBe('b7ad6b7169203331');
    expect(own).toBe(`00-${traceId}-${only().spanContext().spanId}-01`);
    expect(currentTraceparent()).toBeUndefined();
  });

  it('isolates the traces of concurrent tasks across awaits', async () => {
    const other = newTraceparent(random, true);
    const handle = (traceparent: string) =>
      processSpan('muster', { ...task, traceparent }, agent, async () => {
        await new Promise(setImmediate);
        return submitSpan(about, random, (own) => own);
      });
    const [first, second] = await Promise.all([handle(parent), handle(other)]);
    expect([traceIdOf(first), traceIdOf(second)]).toEqual([traceId, traceIdOf(other)]);
  });

  it("uses the message's context, not the span that was active when the consumer started", () => {
    withSpan('internal', 'connect', undefined, {}, () => {
      processSpan('muster', task, agent, () => {});
      processSpan('muster', { ...task, traceparent: undefined }, agent, () => {});
    });
    const [followed, detached, connect] = spans();
    expect(followed!.spanContext().traceId).toBe(traceId);
    expect(detached!.parentSpanContext).toBeUndefined();
    expect(detached!.spanContext().traceId).not.toBe(connect!.spanContext().traceId);
  });

  it('prefers the active span to the parent passed to a submission', () => {
    const own = withSpan('internal', 'handler', undefined, {}, () =>
      submitSpan({ ...about, parent }, random, (given) => given),
    );
    expect(traceIdOf(own)).toBe(spans()[1]!.spanContext().traceId);
    submitSpan({ ...about, parent }, random, (given) => expect(traceIdOf(given)).toBe(traceId));
  });

  it("records an approval in its task's trace, linked to the approver", () => {
    const other = newTraceparent(random, true);
    withSpan('server', 'POST approve', undefined, {}, () => approveSpan(task, other, () => {}));
    approveSpan(task, other, () => {});
    approveSpan(task, undefined, () => {});
    const [inside, visit, outside, alone] = spans();
    for (const span of [inside, outside, alone]) expect(span!.spanContext().traceId).toBe(traceId);
    const linked = (span?: ReadableSpan) => span!.links.map((link) => link.context.traceId);
    expect(linked(inside)).toEqual([visit!.spanContext().traceId]);
    expect([linked(outside), linked(alone)]).toEqual([[traceIdOf(other)], []]);
  });

  it('records synchronous and asynchronous errors without their secrets', async () => {
    const error = Object.assign(new Error('amqp://u:hunter2@h refused'), { code: 'BROKER_REFUSED' });
    const boom = () => {
      throw error;
    };
    expect(() => serveSpan(request, {}, agent, boom)).toThrow(error);
    await expect(processSpan('muster', task, agent, async () => boom())).rejects.toBe(error);
    for (const span of spans()) {
      expect(span.attributes['error.type']).toBe('BROKER_REFUSED');
      expect(span.status).toEqual({ code: 2, message: 'amqp://[redacted]@h refused' });
      expect(JSON.stringify(span.events)).not.toContain('hunter2');
    }
    expect(spans()).toHaveLength(2);
  });

  it('computes attributes only for recorded spans, once the sampler is known to ignore them', () => {
    const told = jest.fn(() => ({ 'muster.x': 1 }));
    const unsampled = parent.replace(/01$/, '00');
    const own = (given: string | undefined) => given;
    // The host's sampler may decide by attributes.
    withSpan('internal', 'seen', unsampled, told, own);
    expect(told).toHaveBeenCalledTimes(1);
    sampledByIdAlone(true);
    try {
      const given = withSpan('internal', 'unseen', unsampled, told, (passed) => [passed, currentTraceparent()]);
      expect(given[0]).toBe(unsampled);
      // Spans created by a handler must not start new traces.
      expect(given[1]).toBe(given[0]);
      expect(withSpan('internal', 'leaf', unsampled, told, () => currentTraceparent(), { leaf: true })).toBeUndefined();
      expect(told).toHaveBeenCalledTimes(1);
      withSpan('internal', 'recorded', parent, told, own);
    } finally {
      sampledByIdAlone(false);
    }
    expect(only()).toMatchObject({ name: 'recorded', attributes: { 'muster.x': 1 } });
  });

  it('marks a failure that was handled', () => {
    processSpan('muster', task, agent, () => failSpan('not even an error'));
    expect(only().status).toEqual({ code: 2, message: 'not even an error' });
  });

  it('records task transitions on the span in which they happen', () => {
    const retrying = { event: 'task.retrying', at: '', source: 'a1', task: 'r1.a', capability: 'c', attempt: 1 };
    processSpan('muster', task, agent, () =>
      addTaskEvent({ ...retrying, after_ms: 5, error: 'token=hunter2' } as EventRecord),
    );
    expect(only().events).toMatchObject([
      { name: 'task.retrying', attributes: { 'muster.attempt': 1, 'muster.error': 'token=[redacted]' } },
    ]);
  });
});
