/**
 * The trace of a whole run from the real Jaeger exporters of a client, a manager and an agent, including an approval, a
 * retry, a death and a replay.
 *
 * @isolated It registers a global tracer.
 */

import { traceIdOf } from '../../../src/base/telemetry/tracing.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { startAmqpAgent } from '../../support/amqp-agent.js';
import { eventually } from '../../support/eventually.js';
import { JaegerCollector, NONE, type Span } from '../../support/jaeger-collector.js';
import { step, type World, world } from '../../support/world.js';

jest.setTimeout(180_000);

let collector: JaegerCollector;
let w: World;
beforeAll(async () => {
  collector = await JaegerCollector.start();
  // The spawned processes export immediately instead of batching.
  process.env.OTEL_BSP_SCHEDULE_DELAY = '50';
  w = await world({
    settings: { MUSTER_ASSIGN: 'off', MUSTER_TRACES: 'jaeger', MUSTER_JAEGER_ENDPOINT: collector.jaegerEndpoint },
  });
});
afterAll(async () => {
  await w.close();
  collector.stop();
});

/** The span tree: service, name, task and attempt, status and events of each span. */
function tree(spans: readonly Span[], parent = NONE, depth = 0): string[] {
  const told = (span: Span): string => {
    const key = String(span.tags['muster.task.id'] ?? '').split('.')[1];
    const attempt = span.tags['muster.task.attempt'];
    const which = key === undefined ? '' : ` ${key}#${attempt}`;
    const ended = span.tags.error === true ? ` failed(${span.tags['error.type']})` : '';
    const logs = span.logs.filter((log) => log !== 'exception');
    const name = span.name.replaceAll(w.prefix, 'muster');
    const service = span.service.replace('muster-', '');
    return `${service}: ${name}${which}${ended}${logs.length > 0 ? ` [${logs.join(' ')}]` : ''}`;
  };
  return spans
    .filter((span) => span.parent === parent)
    .map((span) => ({ line: told(span), span }))
    .sort((a, b) => (a.line < b.line ? -1 : 1))
    .flatMap(({ line, span }) => [`${'  '.repeat(depth)}${line}`, ...tree(spans, span.id, depth + 1)]);
}

it('is one trace, with retry, death and replay under the original submission', async () => {
  await w.spawnManager();
  await w.spawnAgent('ann');
  const retry = { max_attempts: 2, base_ms: 10 };
  const work = (key: string, does: object, after: string[] = []) => ({
    key,
    capability: 'work',
    parameters: does as never,
    after,
    retry,
  });
  const run = await w.client.run({
    labels: { workflow_type: 'release' },
    tasks: [
      work('build', {}),
      work('test', step({ failBefore: 3 }), ['build']),
      { ...work('deploy', {}, ['test']), constraints: { requires_approval: true } },
    ],
  });
  expect(await w.client.approve(`${run.id}.deploy`)).toBe(true);
  await w.until('letter.kept', {}, 60_000);
  await eventually(
    () => collector.jaegerSpans(),
    (spans) => spans.some(({ name }) => name === 'release'),
  );
  const desk = await DeadLetters.of(w.client.instance, 'ann@desk');
  const report = await desk.replay({ filter: {} });
  expect(report.redriven).toBe(1);
  await w.until('run.finished', { status: 'completed' }, 60_000);
  const expected = [
    'client: submit muster.task [task.ready]',
    '  manager-0: release',
    '  manager-0: release failed(failed)',
    '    ann: build build#1',
    '      ann: process work build#1 [task.started task.completed]',
    '    ann: deploy deploy#0 failed(dependency_failed)',
    '      ann: process work deploy#1 [task.started task.completed]',
    '      client: approve deploy#0 [task.approved]',
    '    ann: deploy deploy#1',
    '    ann: test test#2 failed(attempts_exhausted)',
    '      ann: process work test#1 failed(attempt_failed) [task.started task.retrying]',
    '      ann: process work test#2 failed(attempts_exhausted) [task.started task.dead]',
    '      ann: process work test#3 [task.started task.completed]',
    '      client: dead letter test#3',
    '    ann: test test#3',
  ];
  // The broker's confirm may arrive before the submission has ended.
  const linesOf = (spans: readonly Span[]) =>
    tree(spans).map((line) => line.replace(/^(client: submit .*) task\.dispatched\]$/, '$1]'));
  // Each process exports its own spans, so they arrive in any order.
  await eventually(
    () => linesOf(collector.jaegerSpans()),
    (lines) => expected.every((line) => lines.includes(line)),
  );
  const spans = collector.jaegerSpans();
  expect(linesOf(spans)).toEqual(expected);
  const replayed = spans.filter(({ tags }) => tags['muster.task.replay'] === true);
  expect(replayed.map(({ name }) => name).sort()).toEqual(['deploy', 'test']);
  // Every span belongs to one trace, the trace recorded in the stored tasks.
  const stored = traceIdOf((await w.client.task(`${run.id}.test`))?.traceparent);
  expect([...new Set(spans.map((span) => span.trace))]).toEqual([stored]);
  for (const span of spans) expect(span.tags).toMatchObject({ 'muster.run.id': run.id, workflow_type: 'release' });
});

it('of a standalone task names the run that the store assigned', async () => {
  const task = await w.client.submit('work', {});
  const submit = (seen: readonly Span[]) =>
    seen.find(({ name, tags }) => name.startsWith('submit ') && tags['muster.run.id'] === task.id);
  await eventually(
    () => collector.jaegerSpans(),
    (seen) => submit(seen) !== undefined,
    { withinMs: 60_000 },
  );
});

it("of a published task has a span for each attempt of a bus-only agent, in the publisher's trace", async () => {
  const { bus, clock } = w.client.instance.ports;
  await w.manager();
  const bob = await startAmqpAgent({
    bus,
    clock,
    prefix: w.prefix,
    id: 'bob',
    capability: { name: 'mail' },
    work: async ({ attempt }) =>
      attempt === 1 ? { type: 'task.failed', error: { code: 'BOUNCED', message: 'no' } } : {},
  });
  const [trace, parent] = ['1b'.repeat(16), '2c'.repeat(8)];
  await bus.publish({
    exchange: `${w.prefix}.task`,
    routingKey: 'task.mail.p2',
    headers: { traceparent: `00-${trace}-${parent}-01` },
    body: Buffer.from(JSON.stringify({ id: 'mail-1', capability: 'mail', order_key: 'k', retry: { base_ms: 1 } })),
  });
  const spans = await eventually(
    () => collector.jaegerSpans().filter(({ name }) => name === 'process mail'),
    (seen) => seen.length === 2,
  );
  const task = await eventually(
    () => collector.jaegerSpans().find(({ name }) => name === 'mail'),
    (found) => found !== undefined,
  );
  await bob.stop();
  expect(task).toMatchObject({ trace, parent });
  for (const span of spans)
    expect(span).toMatchObject({ trace, parent: task!.id, tags: { 'gen_ai.agent.name': 'Agent bob' } });
  expect(spans.map(({ tags }) => tags['error.type']).sort()).toEqual(['BOUNCED', undefined]);
});
