/**
 * The exported trace of a run with agents in two languages, a death and a replay.
 *
 * @isolated It registers a global tracer.
 */
import { agent, capability, connect } from '../../../src/index.js';
import { killPythons, startAgent } from '../../python/support.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { JaegerCollector, NONE, type Span } from '../../support/jaeger-collector.js';

const INPUT = 'a-private-input';
let spans: Span[];
let ofRefused: Span[];
let inPython: unknown;

beforeAll(async () => {
  process.env.OTEL_BSP_SCHEDULE_DELAY = '20';
  const collector = await JaegerCollector.start();
  const settings = { MUSTER_LOG_LEVEL: 'silent', OTEL_EXPORTER_OTLP_ENDPOINT: collector.url } as const;
  const client = await connect({ memory: true, settings });
  const http = await serving(client);
  const pr = capability('open-pr', { retry: { max_attempts: 2, base_ms: 1 } }).handle((_, { attempt }) => {
    if (attempt < 3) throw new Error('No such branch');
  });
  const scan = capability('scan').handle((_, context) => context.progress(0.5, INPUT));
  const agents = await Promise.all([agent('scanner', scan).start(client), agent('forge', pr).start(client)]);
  const runEnds = (count: number) =>
    eventually(
      () => collector.otlpSpans().filter(({ tags }) => 'muster.run.status' in tags),
      (ends) => ends.length === count,
    );
  try {
    await startAgent('traced.py', { api: http.api.url });
    await client.run({
      id: 'r',
      name: 'Upgrade ledger',
      labels: { repo: 'ledger' },
      tasks: [
        { key: 'scan', capability: 'scan', parameters: { input: INPUT } },
        { key: 'upgrade', capability: 'upgrade', after: ['scan'] },
        { key: 'pr', capability: 'open-pr', after: ['scan', 'upgrade'] },
      ],
    });
    await runEnds(1);
    await eventually(
      () => client.deadLetters.replay({ capability: 'open-pr' }),
      ({ redriven }) => redriven === 1,
    );
    await runEnds(2);
    inPython = await client.result('r.upgrade');
    const body = Buffer.from(JSON.stringify({ id: 'typo', unknown: 1, tasks: [{ key: 'scan', capability: 'scan' }] }));
    const { ports, config } = client.instance;
    await ports.bus.publish({ exchange: `${config.MUSTER_PREFIX}.submit`, routingKey: 'run', body });
    await eventually(
      () => ports.letters.count(),
      (count) => count === 1,
    );
    await http.ask('PATCH /api/v1/dead-letters/typo', { body: { patch: [{ op: 'remove', path: '/unknown' }] } });
    await client.deadLetters.replay({ ids: ['typo'] });
    await runEnds(3);
  } finally {
    await killPythons();
    await Promise.all(agents.map((one) => one.stop()));
    await http.stop();
    await client.close();
    collector.stop();
  }
  spans = collector.otlpSpans().filter(({ tags }) => tags['muster.run.id'] === 'r');
  ofRefused = collector.otlpSpans().filter(({ tags }) => tags['muster.run.id'] === 'typo');
});

const first = (name: string): Span => spans.find((span) => span.name === name)!;

function tree(parent: string): string[] {
  const lineOf = ({ name, tags }: Span): string =>
    [name, tags['muster.run.status'] ?? tags['muster.task.status'] ?? tags['error.type']].filter(Boolean).join(': ');
  const branches = spans
    .filter((span) => span.parent === parent)
    .map((span) => [lineOf(span), ...tree(span.id).map((line) => `  ${line}`)]);
  return branches.sort().flat();
}

it('has a span for the run and for each task, and one more for each later end', () => {
  expect(tree(NONE)).toEqual([
    'submit Upgrade ledger',
    '  Upgrade ledger: completed',
    '  Upgrade ledger: failed',
    '    pr: completed',
    '    pr: dead',
    '      dead letter',
    '      process open-pr',
    '      process open-pr: attempt_failed',
    '      process open-pr: attempts_exhausted',
    '    scan: completed',
    '      process scan',
    '    upgrade: completed',
  ]);
  expect(new Set(spans.map(({ id }) => id)).size).toBe(spans.length);
});

it('gives the trace of a refused run a root when it is replayed', () => {
  const ids = ofRefused.map(({ id }) => id);
  expect(ofRefused.filter(({ parent }) => !ids.includes(parent)).map(({ parent }) => parent)).toEqual([NONE]);
});

it('begins the dead letter where its task ended', () => {
  expect(first('dead letter').from).toBe(first('pr').to);
});

it('names an attempt in Python like any other, below its task', () => {
  expect(inPython).toEqual({ name: 'process upgrade', parent: first('upgrade').id });
});

it('links dependencies to and from Python', () => {
  expect(first('upgrade').links).toEqual([first('scan').id]);
  expect(first('pr').links).toEqual([first('scan').id, first('upgrade').id]);
});

it('has the label on every span, and the input on none', () => {
  expect(spans.filter(({ tags }) => tags.repo !== 'ledger')).toEqual([]);
  expect(JSON.stringify(spans)).not.toContain(INPUT);
});

it('names each agent of one client as a service', () => {
  const services = ['process scan', 'process open-pr', 'submit Upgrade ledger'].map((name) => first(name).service);
  expect(services).toEqual(['muster-scanner', 'muster-forge', 'muster-client']);
});
