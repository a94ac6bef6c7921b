// The instrumentation of an application sees the application's own calls, and none of Muster's.

import { type Application, application } from '../../../modules/database/application.js';
import { JaegerCollector } from '../../../support/jaeger-collector.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import { bodiesOf, type HostSpan, runProgram, sentrySpans } from './run.js';

const SECRET = 'a-private-diagnosis';
const statementOf = ({ tags }: HostSpan): string => String(tags['db.query.text'] ?? tags['db.statement'] ?? '');
const isMusters = ({ tags }: HostSpan): boolean => Object.keys(tags).some((name) => name.startsWith('muster.'));

describeWithPostgres('the instrumentation of an application', () => {
  describe.each(['automatic', 'sentry'] as const)('%s', (host) => {
    let app: Application;
    let collector: JaegerCollector;
    let printed: unknown;
    let spans: HostSpan[];
    beforeAll(async () => {
      [app, collector] = await Promise.all([application(), JaegerCollector.start()]);
      app.w.note('shop', ['pack', 'order']);
      app.w.noteDurable('ledger');
      const settings = { ...app.w.settings, MUSTER_TRACES: 'otlp', MUSTER_POSTGRES_URL: app.url };
      const env: Record<string, string> = host === 'sentry' ? { SENTRY_TRACES_SAMPLE_RATE: '1' } : {};
      const input = { settings, database: app.url, secret: SECRET };
      printed = JSON.parse((await runProgram('shop.ts', input, { host, collector, env })).stdout);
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
      const isOwnStatement = (span: HostSpan) => /own |^(BEGIN|COMMIT|ROLLBACK)$/.test(statementOf(span));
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
      const own = spans.filter((span) => statementOf(span).includes(`own ${name}`));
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
});
