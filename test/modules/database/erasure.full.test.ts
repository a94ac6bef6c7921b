// The erasure of a tenant covers its rows in the application's database, and its waiting events.
import type { Client } from '../../../src/app/client/client.js';
import { startErasure } from '../../../src/modules/tenancy/tenants/data/erase.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { type Application, application } from './application.js';

const erase = async ({ instance }: Client, dryRun: boolean) =>
  (await startErasure(instance, 'acme', { dryRun, actor: 'test' })).ended;

describeWithPostgres('the erasure of a tenant', () => {
  let app: Application;
  beforeAll(async () => {
    app = await application();
    await app.w.manager();
  });
  afterAll(() => app.close());

  test("removes the tenant's rows, dead rows and waiting events, and no others", async () => {
    const { client } = app.w;
    const heard: unknown[] = [];
    const listen = () =>
      client.subscribe('order.paid', ({ data }) => void heard.push(data), { durable: 'crm', concurrency: 1 });
    await (await listen()).cancel();
    for (const tenant of ['acme', 'zeta']) {
      await client.publish('order.paid', tenant, { tenant });
      await app.sql('INSERT INTO muster.transactions (tenant, key) SELECT $1, generate_series(1, 250)', [tenant]);
      await app.sql(
        `INSERT INTO muster.outbox (id, capability, topic, options, origin, retry_at) VALUES
          ($1, 'mail', NULL, $2, NULL, 'infinity'),
          ($1 || '-child', 'mail', NULL, NULL, json_build_object('parent', $1::text), 'infinity'),
          ($1 || '-event', NULL, 'order.paid', NULL, $2, 'infinity'),
          ($1 || '-invalid', NULL, 'No topic', NULL, $2, NULL)`,
        [tenant, { tenant }],
      );
    }
    const rows = async () => (await app.sql('SELECT id FROM muster.outbox ORDER BY seq')).map(({ id }) => id);
    await eventually(rows, ({ length }) => length === 6);
    for (const dryRun of [true, false])
      expect(await erase(client, dryRun)).toMatchObject({
        status: 'completed',
        counts: { database_rows: 253, dead_letters: 1 },
      });
    expect(await rows()).toEqual(['zeta', 'zeta-child', 'zeta-event']);
    expect(await app.sql('SELECT DISTINCT tenant FROM muster.transactions')).toEqual([{ tenant: 'zeta' }]);
    await listen();
    await client.publish('order.paid', 'later', { tenant: 'acme' });
    await eventually(() => heard.includes('later'), Boolean);
    expect(heard).toEqual(['zeta', 'later']);
  });

  test('keeps a task that a compensation has submitted, and is incomplete until it is relayed', async () => {
    await app.sql(
      "INSERT INTO muster.outbox (id, capability, origin, retry_at) VALUES ('refund', 'pay', $1, now() + '1 hour')",
      [{ tenant: 'acme', parent: 'order.undo-1' }],
    );
    expect(await erase(app.w.client, false)).toMatchObject({
      problems: [{ what: expect.stringContaining('compensations') }],
    });
    expect(await app.sql("DELETE FROM muster.outbox WHERE id = 'refund' RETURNING id")).toHaveLength(1);
  });

  test('is incomplete in a process that cannot reach that database', async () => {
    const { problems } = await erase(await app.w.connect('other', { MUSTER_OUTBOX_URL: undefined }), true);
    expect(problems).toMatchObject([{ next: expect.stringContaining('MUSTER_OUTBOX_URL') }]);
  });

  test('of a tree removes its rows, and drops a later row with its id', async () => {
    const { client } = app.w;
    const insert = (id: string) => app.sql(`INSERT INTO muster.outbox (id, capability) VALUES ($1, 'post')`, [id]);
    const isRelayed = (id: string) =>
      eventually(
        () => app.sql('SELECT FROM muster.outbox WHERE id = $1', [id]),
        ({ length }) => length === 0,
      );
    await insert('order');
    await isRelayed('order');
    await client.cancel('order');
    await app.sql(`INSERT INTO muster.transactions (tenant, key, task) VALUES ('', 'a', 'order'), ('', 'b', 'other')`);
    await app.sql(
      `INSERT INTO muster.outbox (id, capability, origin, retry_at) VALUES ('child', 'post', '{"parent":"order"}', 'infinity')`,
    );
    expect(await client.erase('order')).toMatchObject({ status: 'completed', counts: { tasks: 1, database_rows: 2 } });
    expect(await app.sql(`SELECT task FROM muster.transactions WHERE tenant = ''`)).toEqual([{ task: 'other' }]);
    await insert('order');
    await isRelayed('order');
    expect(await client.task('order')).toBeUndefined();
    expect((await client.deadLetters.list({ capability: 'post' })).items).toEqual([]);
  });
});
