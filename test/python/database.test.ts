// The outbox and transactional steps in Python, with psycopg.
import { join } from 'node:path';
import type { TopicEvent } from '../../src/core/queue/events/topics.js';
import { capability } from '../../src/core/runtime/agent/capability.js';
import { type Application, application } from '../modules/database/application.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { describeWithPostgres } from '../support/postgres.js';
import { killPythons, runPython, startAgent } from './support.js';

describeWithPostgres("Python and the application's database", () => {
  let app: Application;
  let http: Caller;
  const ran: unknown[] = [];
  const options = () => ({
    api: http.api.url,
    env: { SHOP_URL: app.url, MUSTER_PREFIX: app.w.prefix },
  });

  beforeAll(async () => {
    app = await application();
    app.w.note('shop', ['book', 'decline', 'delegate']);
    await app.w.manager();
    await app.w.join(
      'worker',
      capability('note').handle((input) => {
        ran.push(input);
        return input;
      }),
    );
    http = await serving(await app.w.connect('api'));
    await startAgent('shop.py', options());
  });
  afterAll(async () => {
    await killPythons();
    await http.stop();
    await app.close();
  });

  test('a client starts only what it commits, under the ids of the SDK', async () => {
    const { client } = app.w;
    const keyed = (await runPython([join(__dirname, 'agents/shop_client.py')], options())).trim();
    await app.drained();
    expect((await client.submit('note', 'keyed', { idempotencyKey: 'order 1', tenant: 'acme' })).id).toBe(keyed);
    await Promise.all((await client.tasks()).map(({ id }) => client.outcome(id)));
    expect(ran.sort()).toEqual(['100% \0', 'async', 'keyed']);
    expect(await app.entries('client')).toEqual(['client']);
  });

  test('a step is undone in a transaction', async () => {
    await app.w.client.submit('decline', { text: 'seat' });
    const entries = await eventually(
      () => app.entries('seat'),
      ({ length }) => length > 1,
    );
    expect(entries).toEqual(['seat', 'seat released']);
  });

  test("a handler's rows keep its tree, tenant, trace and mark", async () => {
    const { client } = app.w;
    const heard: TopicEvent[] = [];
    await client.subscribe('order.placed', (event) => void heard.push(event));
    const parent = await client.submit('delegate', { text: 'child' }, { tenant: 'acme' });
    const id = String(await client.result(parent));
    await app.drained();
    const [above, child] = await Promise.all([client.task(parent), client.task(id)]);
    const passedOn = { root: parent.id, tenant: 'acme', untrusted: { source: 'web', via: [parent.id] } };
    expect(child).toMatchObject({ ...passedOn, parent: parent.id });
    expect(child!.traceparent!.slice(0, 35)).toBe(above!.traceparent!.slice(0, 35));
    await eventually(() => heard.length, Boolean);
    expect(heard).toMatchObject([passedOn]);
  });
});
