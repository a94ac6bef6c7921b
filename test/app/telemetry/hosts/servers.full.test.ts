// The instrumentation of an application sees the application's own calls, and none of Muster's.

import { type Application, application } from '../../../modules/database/application.js';
import { JaegerCollector } from '../../../support/jaeger-collector.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import { bodiesOf, type HostSpan, runProgram, sentrySpans } from './run.js';

const HOSTS = [
  ['automatic', 'pinned'],
  ['automatic', 'newest'],
  ['sentry', 'pinned'],
  ['sentry', 'newest'],
] as const;
const SECRET = 'a-private-diagnosis';
const statementOf = ({ tags }: HostSpan): string => String(tags['db.query.text'] ?? tags['db.statement'] ?? '');
const isOwnStatement = (span: HostSpan) => /own_|^(BEGIN|COMMIT|ROLLBACK)$/.test(statementOf(span));
const isMusters = ({ tags }: HostSpan): boolean => Object.keys(tags).some((name) => name.startsWith('muster.'));

describeWithPostgres('the instrumentation of an application', () => {
  describe.each(HOSTS)('%s, %s', (host, versions) => {
    let app: Application;
    let collector: JaegerCollector;
    let printed: unknown;
    let spans: HostSpan[];
    beforeAll(async () => {
      [app, collector] = await Promise.all([application(), JaegerCollector.start()]);
      const settings = { ...app.w.settings, MUSTER_TRACES: 'otlp', MUSTER_POSTGRES_URL: app.url };
      const env: Record<string, string> = host === 'sentry' ? { SENTRY_TRACES_SAMPLE_RATE: '1' } : {};
      const input = { settings, database: app.url, secret: SECRET };
      printed = JSON.parse((await runProgram('shop.ts', input, { host, versions, collector, env })).stdout);
      spans = host === 'sentry' ? sentrySpans(collector) : collector.otlpSpans();
    });
    afterAll(async () => {
      collector.stop();
      await app.close();
    });

    it('exports no input or result', () => {
      expect(bodiesOf(collector).filter((body) => body.includes(SECRET))).toEqual([]);
    });

    it("has no span for Muster's traffic", () => {
      const others = spans.filter((span) => !isMusters(span) && !isOwnStatement(span)).map(({ name }) => name);
      // The application opens one connection, and takes it from its pool.
      const rest = others.filter((name) => name !== 'pg-pool.connect').sort();
      expect(rest).toEqual(host === 'sentry' ? ['checkout'] : ['checkout', 'pg.connect', 'tcp.connect']);
    });

    it.each([
      ['handler', /^process /],
      ['commit', /^step book/],
      ['rollback', /^process /],
      ['durable', /^process /],
      ['transient', /^process /],
      ['caller', /^checkout/],
    ])("traces the statement '%s' below %s", (name, parent) => {
      const own = spans.filter((span) => statementOf(span).includes(`own_${name}`));
      expect(own.map((span) => spans.find(({ id }) => id === span.parent)?.name)).toEqual([
        expect.stringMatching(parent),
      ]);
    });

    it('lets transactions commit and roll back on a connection that stays usable', async () => {
      expect(printed).toEqual({ result: 'out of stock', isUnharmed: true });
      expect(await app.entries(app.w.prefix)).toEqual([`${app.w.prefix} own commit`]);
    });

    it("leaves the collector one copy of each of Muster's spans", () => {
      const ids = (all: readonly HostSpan[]) => all.filter(isMusters).map(({ id }) => id);
      expect(ids(collector.otlpSpans()).sort()).toEqual([...new Set(ids(spans))].sort());
    });
  });

  describe('the newest Sentry, which is no tracer provider by default', () => {
    const env = { SENTRY_TRACES_SAMPLE_RATE: '1', SENTRY_AS_PROVIDER: 'off' };
    let app: Application;
    let collector: JaegerCollector;
    const run = async (file: string, input: object) =>
      JSON.parse((await runProgram(file, input, { host: 'sentry', versions: 'newest', collector, env })).stdout);
    beforeAll(async () => {
      [app, collector] = await Promise.all([application(), JaegerCollector.start()]);
    });
    afterAll(async () => {
      collector.stop();
      await app.close();
    });

    it("receives only the application's own span and statements", async () => {
      const settings = { ...app.w.settings, MUSTER_POSTGRES_URL: app.url };
      await run('shop.ts', { settings, database: app.url, secret: SECRET });
      const spans = sentrySpans(collector);
      const others = spans.filter((span) => !isOwnStatement(span) && !/^(checkout|pg-pool.connect)$/.test(span.name));
      expect(others.map(({ name }) => name)).toEqual([]);
      expect(spans.map(statementOf)).toContain('SELECT ? AS own_caller');
      expect(bodiesOf(collector).filter((body) => body.includes(SECRET))).toEqual([]);
    });

    it('leaves the headers of a message as they are', async () => {
      const headers = { baggage: 'customer=acme' };
      expect(await run('publish.ts', { url: app.w.settings.AMQP_URL, headers })).toEqual({ ...headers, CC: ['copy'] });
    });
  });
});

describe.each(HOSTS)('the API in a process with the instrumentation %s, %s', (host, versions) => {
  it('exports no input or result of a request', async () => {
    const collector = await JaegerCollector.start();
    try {
      const env: Record<string, string> = host === 'sentry' ? { SENTRY_TRACES_SAMPLE_RATE: '1' } : {};
      const { stdout } = await runProgram('front.ts', { secret: SECRET }, { host, versions, collector, env });
      expect(JSON.parse(stdout)).toEqual({ submitted: 201, called: expect.stringContaining(SECRET) });
      const exported = bodiesOf(collector).join();
      expect(exported).toContain('/mcp');
      expect(exported.match(new RegExp(`.{0,120}${SECRET}`, 'g'))).toBeNull();
    } finally {
      collector.stop();
    }
  });
});
