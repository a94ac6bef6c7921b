// One process of a traced fleet, for the export tests. It creates the spans of a client or an agent, exports them and
// exits. It prints one JSON line with its traceparents and the number of lost spans.
import { setImmediate as tick } from 'node:timers/promises';
import { startTracing, type TracingOptions } from '../../src/app/telemetry/tracing-sdk.js';
import { Throttled } from '../../src/base/errors/errors.js';
import { addSpanEvent, currentTraceparent, withSpan } from '../../src/base/telemetry/tracing.js';
import { type Clock, systemRandom } from '../../src/base/time/clock.js';
import { processSpan, requestSpan, serveSpan, submitSpan } from '../../src/core/spans.js';

export interface TracedProcess {
  readonly role: 'client' | 'agent' | 'hurried';
  readonly tracing: TracingOptions;
  readonly traceparent?: string;
}

const agent = { id: 'scribe-1', name: 'scribe' };
const about = { run: 'run1', tasks: 1, exchange: 'muster.task', capability: 'summarise' } as const;

async function client(): Promise<object> {
  const submitted = await submitSpan(
    { ...about, priority: 'P1', workflowType: 'review' },
    systemRandom,
    async (own) => {
      await tick();
      return { own, active: currentTraceparent() };
    },
  );
  return submitted;
}

async function handle(traceparent: string | undefined): Promise<object> {
  const task = { id: 'run1', capability: 'summarise', priority: 1, traceparent } as const;
  await processSpan('muster', { ...task, attempt: 1 }, agent, async () => {
    throw Throttled('amqp://scribe:hunter2@broker:5672 is full');
  }).catch(() => {});
  return processSpan('muster', { ...task, attempt: 2 }, agent, async () => {
    addSpanEvent('task.progressed', { 'muster.progress': 0.5 });
    await tick();
    const nested = await withSpan('internal', 'think', undefined, {}, async () => {
      await tick();
      return submitSpan({ ...about, run: 'run2' }, systemRandom, (own) => own);
    });
    const request = { id: 'req1', action: 'review', target: 'critic', exchange: 'muster.request' };
    await requestSpan(request, undefined, async (own) =>
      serveSpan(request, { traceparent: own ?? '' }, agent, () => tick()),
    );
    return { nested };
  });
}

/**
 * A clock on which the timeout of shutdown() expires immediately, or never, since a collector on a busy machine may be
 * slow.
 */
const clockOf = (role: TracedProcess['role']): Clock => ({
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(_, callback) {
    if (role === 'hurried') setImmediate(callback);
    return () => {};
  },
});

async function main(): Promise<void> {
  const settings = JSON.parse(process.argv[2]!) as TracedProcess;
  const tracing = await startTracing({ ...settings.tracing, clock: clockOf(settings.role) });
  const made = settings.role === 'agent' ? await handle(settings.traceparent) : await client();
  await tracing.shutdown();
  await tracing.shutdown();
  process.stdout.write(`${JSON.stringify({ ...made, lost: tracing.lost() })}\n`);
}

void main();
