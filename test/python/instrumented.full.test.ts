// A Python application that traces sees its own statements, and its transactions are unharmed.
import { join } from 'node:path';
import { capability } from '../../src/core/worker/capability.js';
import { bodiesOf } from '../app/telemetry/hosts/run.js';
import { type Application, application } from '../modules/database/application.js';
import { type Caller, serving } from '../support/http.js';
import { JaegerCollector } from '../support/jaeger-collector.js';
import { describeWithPostgres } from '../support/postgres.js';
import { hostOptions } from '../support/tracing-hosts/hosts.js';
import { runPython } from './support.js';

const SECRET = 'a-private-diagnosis';

describeWithPostgres('an instrumented Python application', () => {
  let app: Application;
  let http: Caller;
  let collector: JaegerCollector;
  beforeAll(async () => {
    [app, collector] = await Promise.all([application(), JaegerCollector.start()]);
    await app.w.manager();
    await app.w.join(
      'worker',
      capability('echo').handle((input) => input),
    );
    http = await serving(await app.w.connect('api'));
  });
  afterAll(async () => {
    collector.stop();
    await http.stop();
    await app.close();
  });

  async function run(host: 'automatic' | 'sentry'): Promise<string> {
    const env = {
      ...hostOptions('none', collector.url).env,
      SHOP_URL: app.url,
      SHOP_INPUT: SECRET,
      MUSTER_PREFIX: app.w.prefix,
    };
    const printed = await runPython([join(__dirname, 'agents/instrumented.py'), host], {
      api: http.api.url,
      env,
    });
    expect(await app.entries(host)).toEqual([`${host} commit`, `${host} async`]);
    return printed.trim();
  }

  it("gives OpenTelemetry only the application's own statements", async () => {
    expect(await run('automatic')).toBe('INSERT INSERT SELECT INSERT request');
  });

  it('gives Sentry no input or result', async () => {
    await run('sentry');
    expect(bodiesOf(collector).join()).toContain('request');
    expect(bodiesOf(collector).join()).not.toContain(SECRET);
  });
});
