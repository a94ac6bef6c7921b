// The examples of docs/guides/database.md in TypeScript and SQL, on PostgreSQL and with the real libraries.
import { randomBytes } from 'node:crypto';
import { capability, deliveryOf, NonRetryableError, workflow } from 'muster';
import { Pool, type PoolClient } from 'pg';
import { type Application, application, ENTER } from '../modules/database/application.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres } from '../support/postgres.js';
import { example } from './blocks.js';
import { evaluate, type Untyped } from './evaluate.js';

const { requireLibrary } = require('./libraries/install.cjs');

describeWithPostgres('the guide to your own database', () => {
  let app: Application;
  const placed: unknown[] = [];
  const echo = (name: string) => capability(name).handle((input) => input);
  const enter = (word: string) => async (tx: PoolClient, value: unknown) => {
    await tx.query(ENTER, [`${word} ${JSON.stringify(value)}`]);
    return 7;
  };

  beforeAll(async () => {
    app = await application();
    await app.w.manager({ MUSTER_DESTINATIONS: 'amq.gen-*' });
    const paid = workflow('await-payment', (_, flow) => flow.event('paid'));
    await app.w.join('shop', [echo('fulfil'), echo('refund'), echo('book'), paid]);
    await app.w.client.subscribe('order.placed', ({ data }) => void placed.push(data));
  });
  beforeEach(async () => {
    placed.length = 0;
    await app.sql('TRUNCATE entries');
  });
  afterAll(() => app.close());

  it("Drizzle's transaction starts a task and publishes an event", async () => {
    const { pgTable, serial, text } = requireLibrary('drizzle-orm/pg-core');
    const orders = pgTable('entries', { id: serial('seq').primaryKey(), item: text('text').notNull() });
    const db = requireLibrary('drizzle-orm/node-postgres').drizzle(app.pool);
    const { client } = app.w;
    const task = await evaluate(example('guides/database', '// Drizzle'), {
      given: { client, db, orders, item: 'lamp' },
      returns: 'task',
    });
    const [{ seq }] = await app.sql<Untyped>('SELECT seq FROM entries');
    expect(await client.result(task)).toEqual({ order: seq });
    expect(
      await eventually(
        () => placed,
        ({ length }) => length > 0,
      ),
    ).toEqual([{ order: seq }]);
  });

  it('a user with the listed grants starts work with SQL', async () => {
    const { client, prefix } = app.w;
    const [user, password] = [`shop_${randomBytes(6).toString('hex')}`, randomBytes(12).toString('hex')];
    await app.sql(`CREATE ROLE ${user} LOGIN PASSWORD '${password}'`);
    const pool = new Pool({ connectionString: Object.assign(new URL(app.url), { username: user, password }).href });
    try {
      const [schema, ...grants] = example('guides/database', 'CREATE SCHEMA').split('\n');
      await app.sql(schema!.replace('AUTHORIZATION muster', `AUTHORIZATION ${user}`));
      await app.sql(
        grants.join('\n').replace('SCHEMA muster', `SCHEMA "${prefix}"`).replaceAll('TO shop', `TO ${user}`),
      );
      const waiting = await client.submit('await-payment');
      const rows = example('guides/database', "'refund-42'").replace('order-42', waiting.id);
      await pool.query(rows.replaceAll('muster.', `"${prefix}".`));
      await app.drained();
      expect(await client.result('refund-42')).toEqual({ order: 42 });
      expect(await client.task('refund-42')).toMatchObject({ priority: 'P1', tenant: 'acme' });
      expect(await client.result(waiting)).toEqual({ cents: 500 });
      expect(
        await eventually(
          () => placed,
          ({ length }) => length > 0,
        ),
      ).toEqual([{ order: 42 }]);
    } finally {
      await pool.end();
      await app.sql(`DROP OWNED BY ${user}; DROP ROLE ${user}`);
    }
  });

  it('a row names the queue for its outcome', async () => {
    const channel = await (await app.w.amqp()).createChannel();
    const { queue } = await channel.assertQueue('', { exclusive: true });
    const reply = Promise.withResolvers<Untyped>();
    await channel.consume(queue, reply.resolve);
    await app.sql(example('guides/database', "'invoice-7'").replace('billing.results', queue));
    expect((await reply.promise).properties).toMatchObject({
      correlationId: 'invoice-7',
      headers: { 'x-muster-status': 'completed' },
    });
  });

  it('a transactional step is undone if the charge fails', async () => {
    const given = { workflow, pool: app.pool, reserve: enter('reserve'), release: enter('release') };
    const order = await evaluate(example('guides/database', "workflow('order'"), { given, returns: 'order' });
    await app.w.join('orders', [
      order,
      capability('charge').handle(() => Promise.reject(new NonRetryableError('declined'))),
    ]);
    await app.w.client.submit('order', { item: 'lamp' });
    expect(
      await eventually(
        () => app.entries(''),
        ({ length }) => length === 2,
      ),
    ).toEqual(['reserve "lamp"', 'release 7']);
  });

  it('a handler and a listener write under their keys', async () => {
    const { client } = app.w;
    const given = { capability, client, deliveryOf, pool: app.pool, credit: enter('credit'), book: enter('book') };
    const code = `const handler = ${example('guides/database', "capability('credit')")}`;
    await app.w.join('bank', await evaluate(code, { given, returns: 'handler' }));
    expect(await client.result(await client.submit('credit', 5))).toBe(7);
    await client.publish('order.paid', { order: 42 });
    expect(
      await eventually(
        () => app.entries(''),
        ({ length }) => length === 2,
      ),
    ).toEqual(['credit 5', 'book {"order":42}']);
  });

  it("Kysely's adapter commits a write once", async () => {
    const { CompiledQuery, Kysely, PostgresDialect } = requireLibrary('kysely');
    const db = new Kysely({ dialect: new PostgresDialect({ pool: app.pool }) });
    const database = await evaluate(example('guides/database', '// Kysely'), {
      given: { CompiledQuery, db },
      returns: 'database',
    });
    const write = async ({ tx }: Untyped) => void (await tx.insertInto('entries').values({ text: 'once' }).execute());
    for (const _ of [1, 2]) await app.w.client.transaction(database, 'key', write);
    expect(await app.entries('')).toEqual(['once']);
  });
});
