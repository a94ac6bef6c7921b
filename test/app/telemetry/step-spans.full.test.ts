/**
 * The spans of steps and the services of agents, as the real OTLP exporter sends them to a local collector.
 *
 * @isolated It registers a global tracer.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { agent } from '../../../src/app/agent/define.js';
import { startTracing } from '../../../src/app/telemetry/tracing-sdk.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { eventually } from '../../support/eventually.js';
import { JaegerCollector, type Span } from '../../support/jaeger-collector.js';
import { type World, world } from '../../support/world.js';

let collector: JaegerCollector;
let w: World;
const environment = { ...process.env };
beforeAll(async () => {
  collector = await JaegerCollector.start();
  w = await world();
  await w.manager();
});
beforeEach(() => {
  collector.forget();
  process.env.OTEL_EXPORTER_OTLP_ENDPOINT = collector.url;
});
afterEach(async () => {
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  await w.endMembers();
});
afterAll(async () => {
  await w.close();
  collector.stop();
});

/** Resolves once all spans of `work` are exported. */
async function traced(work: () => Promise<unknown>): Promise<void> {
  const tracing = await startTracing({ mode: 'otlp', serviceName: 'test' });
  try {
    await work();
    // An agent that stops waits for the spans of the tasks that it has ended.
    await w.endMembers();
  } finally {
    await tracing.shutdown();
  }
}

const stepSpans = (): Span[] => collector.otlpSpans().filter(({ tags }) => 'muster.step.kind' in tags);
const described = ({ name, tags }: Span): string => ('error.type' in tags ? `${name} (failed)` : name);
const double = capability('double').handle((input) => (input as number) * 2);

it('has one span for each step, agent call and approval, however often the workflow is replayed', async () => {
  let runs = 0;
  let tries = 0;
  const broken = capability('broken').handle(() => {
    throw Object.assign(new Error('out of order'), { retryable: false });
  });
  const ship = workflow('ship', async (_, flow) => {
    runs += 1;
    await flow.step('read', () => flow.context.client.submit('double', 1).then(() => undefined));
    const flaky = () => {
      tries += 1;
      if (tries === 1) throw new Error('busy');
    };
    await flow.step('fetch', flaky, { retry: { max_attempts: 2, base_ms: 1 } });
    await flow.task('rate', 'double', 21);
    await flow.task('notify', 'broken').catch(() => undefined);
    await flow.approval('release');
    await flow.step('deploy', () => undefined);
  });
  let id = '';
  let [suspendedAt, approvedAt] = [0, 0];
  await traced(async () => {
    await w.join('calc', [double, broken]);
    const first = await w.join('ops-1', [ship]);
    const task = await w.client.submit(ship, {});
    id = task.id;
    await eventually(
      () => w.client.workflows.getState(id),
      (state) => state?.current_step === 'release' && state.status === 'paused',
    );
    suspendedAt = Date.now();
    await first.stop();
    await w.join('ops-2', [ship]);
    approvedAt = Date.now();
    await w.client.approve(task);
    await w.client.result(task);
  });

  expect(runs).toBeGreaterThan(1);
  expect(stepSpans().map(described).sort()).toEqual([
    'approval release',
    'step deploy',
    'step fetch',
    'step fetch (failed)',
    'step read',
    'task notify (failed)',
    'task rate',
  ]);
  const spans = collector.otlpSpans();
  const named = (name: string): Span => spans.find((span) => span.name === name)!;
  const root = spans.find(({ name, tags }) => name.startsWith('submit ') && tags['muster.run.id'] === id)!;
  const whole = spans.find(({ tags }) => tags['muster.task.id'] === id && 'muster.task.status' in tags)!;
  expect(whole.parent).toBe(root.id);
  for (const span of stepSpans()) expect(span).toMatchObject({ trace: root.trace, parent: whole.id });
  expect(spans.filter(({ parent }) => parent === named('step read').id)).toMatchObject([
    { name: expect.stringMatching(/^submit /) },
  ]);
  expect(named('task rate').tags).toMatchObject({ 'gen_ai.agent.id': 'calc', 'muster.task.id': id });
  expect(named('approval release').tags).toMatchObject({ 'muster.approval.outcome': 'approved' });
  expect(spans.find(({ name }) => name.startsWith('approve'))!.tags.workflow_type).toBe(root.tags.workflow_type);
  expect(named('approval release').from).toBeLessThanOrEqual(suspendedAt);
  expect(named('approval release').to).toBeGreaterThanOrEqual(approvedAt);
});

it('names the steps of a plain handler after their keys', async () => {
  const sum = capability('sum').handle(async (_, context) => {
    await context.sleep('pause', 1);
    return context.subtask('twice', 'double', 2);
  });
  await traced(async () => {
    await w.join('calc', [double, sum], { concurrency: 2 });
    expect(await w.client.result(await w.client.submit('sum', {}))).toBe(4);
  });
  expect(stepSpans().map(described).sort()).toEqual(['sleep pause', 'task twice']);
});

it("sends spans with LangSmith's documented settings", async () => {
  const manual = readFileSync(join(__dirname, '../../../docs/operations/tracing.md'), 'utf8');
  for (const [, name, value] of manual.split('### LangSmith')[1]!.matchAll(/^export (\w+)='?(.*?)'?$/gm))
    process.env[name!] = value!.replace(/^https:\/\/[^/]+/, collector.url);
  expect(process.env.OTEL_EXPORTER_OTLP_ENDPOINT).toBe(`${collector.url}/otel`);
  const greet = workflow('greet', (_, flow) => flow.step('say hello', () => 'hello'));
  const settings = { ...w.settings, MUSTER_TRACES: 'otlp' };
  const running = await agent('greeter', greet).start({ settings, signals: false });
  await w.client.result(await w.client.submit(greet, {})).finally(() => running.stop());

  expect(collector.posts.some(({ body }) => body.includes('step say hello'))).toBe(true);
  for (const post of collector.posts)
    expect(post).toMatchObject({
      path: '/otel/v1/traces',
      type: 'application/x-protobuf',
      headers: { 'x-api-key': 'YOUR_KEY', 'langsmith-project': 'muster' },
    });
});

it('copies of an agent share the service of their name', async () => {
  for (const id of ['calc-a1', 'calc-b2']) {
    const settings = { ...w.settings, MUSTER_TRACES: 'otlp' };
    const running = await agent(id, double, { name: 'calc' }).start({ settings, signals: false });
    await w.client.result(await w.client.submit('double', 1)).finally(() => running.stop());
  }
  const attempts = collector.otlpSpans().filter(({ name }) => name.startsWith('process '));
  expect(attempts.map(({ service, tags }) => [service, tags['gen_ai.agent.id']])).toEqual([
    ['muster-calc', 'calc-a1'],
    ['muster-calc', 'calc-b2'],
  ]);
});
