// Connections, transactions and tables. Uses a private PostgreSQL, because the tests kill it.
import { Postgres } from '../../../src/base/postgres/client.js';
import type { Version } from '../../../src/base/postgres/tables.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres, type PrivatePostgres, startPostgres } from '../../support/postgres.js';

describeWithPostgres('PostgreSQL', () => {
  let server: PrivatePostgres;
  const open: Postgres[] = [];
  let schemas = 0;
  const connect = (prefix: string, url = server.url): Postgres => {
    const postgres = new Postgres({ url, name: 'muster test', prefix });
    open.push(postgres);
    return postgres;
  };
  const freshPrefix = (): string => `t-${schemas++}`;

  beforeAll(async () => {
    server = await startPostgres();
  });
  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });
  afterAll(() => server.stop());

  const ONE: Version = (schema) => `CREATE TABLE ${schema}.notes (id text PRIMARY KEY, text text NOT NULL)`;
  const TWO: Version = (schema) =>
    `ALTER TABLE ${schema}.notes ADD color text; CREATE INDEX ON ${schema}.notes (color)`;
  const notesOf = (...versions: Version[]) => ({ name: 'notes', versions, agents: {} });

  it("creates a feature's tables once when ten processes start concurrently", async () => {
    const prefix = freshPrefix();
    const all = Array.from({ length: 10 }, () => connect(prefix).tables(notesOf(ONE, TWO)));
    await Promise.all(
      all.map((tables, i) => tables.query(`INSERT INTO ${tables.schema}.notes VALUES ($1, 'a', 'red')`, [`n${i}`])),
    );
    const [first] = all;
    expect(await first!.query(`SELECT count(*)::int AS n FROM ${first!.schema}.notes`)).toEqual([{ n: 10 }]);
  });

  it('discards a read-only connection, such as one to a former primary', async () => {
    const postgres = connect(freshPrefix());
    const write = () => postgres.query(`CREATE SCHEMA ${postgres.schema}`);
    await postgres.query('SET default_transaction_read_only = on');
    await expect(write()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await expect(write()).resolves.toEqual([]);
  });

  it('migrates tables while a process of the older version keeps running', async () => {
    const prefix = freshPrefix();
    const older = connect(prefix).tables(notesOf(ONE));
    const write = (id: string) => older.query(`INSERT INTO ${older.schema}.notes VALUES ($1, 'a')`, [id]);
    await write('before');
    const newer = connect(prefix).tables(notesOf(ONE, TWO));
    await newer.query(`UPDATE ${newer.schema}.notes SET color = 'red'`);
    await write('after');
    await connect(prefix).tables(notesOf(ONE)).query('SELECT 1');
    expect(await newer.query(`SELECT * FROM ${newer.schema}.notes ORDER BY id`)).toEqual([
      { id: 'after', text: 'a', color: null },
      { id: 'before', text: 'a', color: 'red' },
    ]);
  });

  it.each([
    ['a command that only reads', true, 'NOT_SUPPORTED'],
    ['a login that may not migrate', false, 'STORE_REFUSED'],
  ])('lets %s use what the tables of the older version have', async (_, onlyReads, code) => {
    const prefix = freshPrefix();
    const { schema, query } = connect(prefix).tables(notesOf(ONE));
    await query(`INSERT INTO ${schema}.notes VALUES ('one', 'a');
      CREATE ROLE ${schema} LOGIN PASSWORD 'secret' IN ROLE pg_read_all_data`);
    const url = Object.assign(new URL(server.url), { username: prefix, password: 'secret' }).href;
    const reader = new Postgres({ url, name: 'muster test', prefix, onlyReads });
    open.push(reader);
    const newer = reader.tables(notesOf(ONE, TWO));
    const read = (column: string) => newer.query(`SELECT ${column} FROM ${schema}.notes`);
    expect(await read('id')).toEqual([{ id: 'one' }]);
    await expect(read('color')).rejects.toMatchObject({ code });
    await connect(prefix).tables(notesOf(ONE, TWO)).query('SELECT 1');
    expect(await read('color')).toEqual([{ color: null }]);
  });

  it('isolates installations and features', async () => {
    const [a, b] = [connect(freshPrefix()), connect(freshPrefix())];
    await a.tables(notesOf(ONE)).query(`INSERT INTO ${a.schema}.notes VALUES ('1', 'of a')`);
    expect(await b.tables(notesOf(ONE)).query(`SELECT * FROM ${b.schema}.notes`)).toEqual([]);
    const votes = a.tables({
      name: 'votes',
      versions: [(schema) => `CREATE TABLE ${schema}.votes (id int)`],
      agents: {},
    });
    expect(await votes.query(`SELECT * FROM ${a.schema}.votes`)).toEqual([]);
  });

  it('rolls back a failed transaction, and the connection stays usable', async () => {
    const notes = connect(freshPrefix()).tables(notesOf(ONE));
    const insert = `INSERT INTO ${notes.schema}.notes VALUES ('1', 'a')`;
    const twice = notes.transaction(async (query) => {
      await query(insert);
      await query(insert);
    });
    await expect(twice).rejects.toMatchObject({ code: '23505' });
    expect(await notes.query(`SELECT * FROM ${notes.schema}.notes`)).toEqual([]);
  });

  it('retries a transaction that PostgreSQL aborted because of a conflict', async () => {
    const notes = connect(freshPrefix()).tables(notesOf(ONE));
    await notes.query(`INSERT INTO ${notes.schema}.notes VALUES ('1', ''), ('2', '')`);
    const add = `UPDATE ${notes.schema}.notes SET text = text || $2 WHERE id = $1`;
    let met = 0;
    let meet = (): void => undefined;
    const both = new Promise<void>((resolve) => {
      meet = resolve;
    });
    // Each transaction updates one row, waits for the other to do the same, and then updates the other's row.
    const change = (who: string, first: string, second: string) =>
      notes.transaction(async (query) => {
        await query(add, [first, who]);
        if (++met === 2) meet();
        await both;
        await query(add, [second, who]);
      });
    await Promise.all([change('a', '1', '2'), change('b', '2', '1')]);
    expect(met).toBeGreaterThan(2);
    const rows = await notes.query<{ text: string }>(`SELECT text FROM ${notes.schema}.notes ORDER BY id`);
    expect(rows.map(({ text }) => [...text].sort().join(''))).toEqual(['ab', 'ab']);
  });

  it('identifies the server that rejects the login or is not listening', async () => {
    const wrong = connect('a', server.url.replace(/:[0-9a-f]{24}@/, ':wrong@'));
    await expect(wrong.query('SELECT 1')).rejects.toMatchObject({
      code: 'STORE_REFUSED',
      message: expect.stringMatching(
        /^PostgreSQL at 127.0.0.1:\d+\/postgres refused this login: .* MUSTER_POSTGRES_URL/,
      ),
    });
    const none = connect('a', server.url.replace(/postgres$/, 'none'));
    await expect(none.query('SELECT 1')).rejects.toMatchObject({ code: 'STORE_REFUSED' });
  });

  it('reports an unavailable server, and recovers when it returns', async () => {
    const notes = connect(freshPrefix()).tables(notesOf(ONE));
    await notes.query(`INSERT INTO ${notes.schema}.notes VALUES ('1', 'a')`);
    const asleep = notes.query('SELECT pg_sleep(60)');
    const broken = expect(asleep).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringContaining('The change may or may not have been stored'),
    });
    await server.kill();
    await broken;
    // A query may still get the other pooled connection before it is found to be broken too.
    const refused = await eventually(
      () => notes.query('SELECT 1').catch((error: Error) => error),
      (answer) => String(answer).includes('Nothing is listening'),
    );
    expect(refused).toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringMatching(/^Nothing is listening at 127.0.0.1:\d+.*Next: start PostgreSQL there/),
    });
    await server.restart();
    expect(await notes.query(`SELECT text FROM ${notes.schema}.notes`)).toEqual([{ text: 'a' }]);
  });
});
