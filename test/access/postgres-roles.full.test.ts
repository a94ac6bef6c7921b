// The roles of `muster access apply --postgres` on a real server: what they are denied, and how they are set up.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ALL_TABLES } from '../../src/app/tables.js';
import type { Feature } from '../../src/base/postgres/tables.js';
import { loadConfig } from '../../src/base/process/config.js';
import { WORKFLOW_TABLES } from '../../src/core/workflows/histories/postgres-store.js';
import { postgresLoginFindings } from '../../src/interfaces/cli/commands/doctor/postgres-login.js';
import { openDatabase } from '../../src/modules/database/tables.js';
import { postgresProblems } from '../../src/modules/views/overview/postgres.js';
import { describeWithPostgres } from '../support/postgres.js';
import { ROSTER, RoleDatabase } from './role-database.js';

const DECLARED = ALL_TABLES.flatMap(({ agents }) => Object.keys(agents));
const DENIED = { code: 'STORE_REFUSED', cause: { code: '42501' } };

it('every table in the source declares what agents may do', () => {
  const source = join(__dirname, '../../src');
  const created = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) => [
      ...readFileSync(join(source, file), 'utf8').matchAll(/CREATE (?:\w+ )?TABLE \$\{schema\}\.(\w+)/g),
    ])
    .map(([, table]) => table);
  expect(created.sort()).toEqual([...DECLARED, 'outbox', 'transactions'].sort());
});

describeWithPostgres('roles in PostgreSQL', () => {
  let db: RoleDatabase;
  let schema: string;
  beforeEach(async () => {
    db = await RoleDatabase.create();
    schema = `"${db.prefix}"`;
  });
  afterEach(() => db.drop());

  /** The next release, which adds a column, a table for agents, and one for managers. */
  const NEXT: Feature = {
    name: WORKFLOW_TABLES.name,
    versions: [
      ...WORKFLOW_TABLES.versions,
      (schema) =>
        `ALTER TABLE ${schema}.workflows ADD color text; CREATE TABLE ${schema}.open (); CREATE TABLE ${schema}.closed ()`,
    ],
    agents: { ...WORKFLOW_TABLES.agents, open: ['SELECT'], closed: [] },
  };

  it('an agent is denied the configuration, the journal and all DDL, whatever PUBLIC had', async () => {
    // The schema `public` is open before PostgreSQL 15.
    await db.login(db.admin).query(`GRANT CREATE ON SCHEMA public TO PUBLIC; GRANT ALL ON DATABASE ${db.name} TO PUBLIC;
      ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO PUBLIC; ALTER DEFAULT PRIVILEGES GRANT ALL ON SCHEMAS TO PUBLIC`);
    expect((await db.apply()).notes).toEqual([]);
    const statements = [
      ...['configuration', 'journal', 'journal_head', 'archived_pieces'].map(
        (table) => `SELECT FROM ${schema}.${table}`,
      ),
      ...[
        'configuration',
        'journal',
        'journal_head',
        'versions',
        'installation',
        'archived_trees',
        'archived_runs',
      ].flatMap((table) => [`INSERT INTO ${schema}.${table} DEFAULT VALUES`, `DELETE FROM ${schema}.${table}`]),
      ...Object.entries({
        configuration: 'value',
        journal: 'text',
        installation: 'id',
        versions: 'version',
        archived_trees: 'record',
        workflow_log: 'entry',
        charges: 'used',
      }).map(([table, column]) => `UPDATE ${schema}.${table} SET ${column} = NULL`),
      ...[...DECLARED, 'versions'].flatMap((table) => [
        `TRUNCATE ${schema}.${table} CASCADE`,
        `DROP TABLE ${schema}.${table} CASCADE`,
        `ALTER TABLE ${schema}.${table} ADD more text`,
        `CREATE TRIGGER more BEFORE UPDATE ON ${schema}.${table} FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`,
      ]),
      ...[schema, 'public', 'pg_temp'].flatMap((place) => [
        `CREATE TABLE ${place}.more ()`,
        `CREATE FUNCTION ${place}.more() RETURNS int RETURN 1`,
      ]),
      'CREATE SCHEMA more',
      'CREATE ROLE more',
      `SET ROLE "${db.prefix}:managers"`,
      `GRANT "${db.prefix}:managers" TO CURRENT_USER`,
      `ALTER ROLE "${db.prefix}.manager" PASSWORD 'more'`,
    ];
    const agent = db.as('pool.web');
    const allowed: string[] = [];
    for (const statement of statements) {
      const state = await agent.query(statement).then(
        () => 'done',
        (error) => error.cause?.code ?? error.message,
      );
      if (state !== '42501') allowed.push(`${statement}: ${state}`);
    }
    expect(allowed).toEqual([]);
    await expect(agent.query(`TABLE ${schema}.journal`)).rejects.toThrow(/denied for table journal.*operator's login/);
    expect(agent.failure).toBeUndefined();
    for (const user of ['pool.web', 'manager', 'operator']) expect(await postgresProblems(db.as(user))).toEqual([]);
  });

  it('a plan changes nothing, concurrent commands agree, and a repetition finds nothing to change', async () => {
    const { changes } = await db.plan();
    expect(changes.filter((what) => what.startsWith('+ user'))).toEqual(
      ['pool.web', 'agent.ops/cy', 'manager', 'operator', 'provisioner'].map((user) => `+ user P.${user}`),
    );
    const plans = await Promise.all([db.plan(), db.plan(), db.plan()]);
    for (const plan of plans) expect(plan.changes).toEqual(changes);
    await Promise.all(plans.map(({ make }) => make()));
    expect(await db.plan({ rotate: true, prune: true })).toMatchObject({ changes: [], notes: [], differing: [] });
    const tables = await db
      .login()
      .query<{ tablename: string }>('SELECT tablename FROM pg_tables WHERE schemaname = $1', [db.prefix]);
    expect(tables.map(({ tablename }) => tablename).sort()).toEqual([...DECLARED, 'versions'].sort());
  });

  it('sets up several installations in one database concurrently', async () => {
    await db.login(db.admin).query(`REVOKE CONNECT ON DATABASE ${db.name} FROM PUBLIC`);
    const prefixes = ['a', 'b', 'c', 'd'].map((name) => `${db.prefix}${name}`);
    const plans = await Promise.all(prefixes.map((prefix) => db.plan({ prefix })));
    await Promise.all(plans.map(({ make }) => make()));
    for (const prefix of prefixes) expect((await db.plan({ prefix })).changes).toEqual([]);
  });

  it('reports other passwords, and changes them only with rotate', async () => {
    await db.apply();
    const kept = await db.apply({ password: 'new' });
    expect([kept.changes, kept.differing.length]).toEqual([[], 5]);
    await expect(db.as('manager', 'new').query('SELECT')).rejects.toThrow(/password authentication failed.*PGPASSWORD/);
    expect((await db.apply({ password: 'new', rotate: true })).changes).toContain('~ password of P.manager');
    await db.as('manager', 'new').query('SELECT');
    await expect(db.as('pool.web').query('SELECT')).rejects.toMatchObject({ code: 'STORE_REFUSED' });
  });

  it('prunes the roles of removed agents, and ends their sessions', async () => {
    await db.apply();
    const [web, cy] = [db.as('pool.web'), db.as('agent.ops/cy')];
    await web.query(`SET ROLE "${db.prefix}:agents"`);
    await cy.query('SELECT lo_create(0)');
    const roster = { agents: [{ id: 'ann', capabilities: ['work'] }] };
    expect((await db.plan({ roster })).changes).toEqual(['+ user P.agent.ann']);
    expect((await db.plan({ roster, prune: true, keepsPools: true })).changes).not.toContain('- user P.pool.web');
    const { notes } = await db.apply({ roster, prune: true });
    expect(notes).toEqual([expect.stringMatching(/ops\/cy stays in PostgreSQL without a login/)]);
    for (const removed of [web, cy])
      await expect(removed.query(`TABLE ${schema}.workflows`)).rejects.toThrow(/PostgreSQL/);
    expect(await db.login().query('SELECT FROM pg_roles WHERE rolname = $1', [`${db.prefix}.pool.web`])).toEqual([]);
    await db.apply();
    await db.as('agent.ops/cy').query(`TABLE ${schema}.workflows`);
  });

  it('repairs privileges that were widened or lost, and names those that it did not grant', async () => {
    await db.apply();
    const web = `"${db.prefix}.pool.web"`;
    const root = db.login();
    const findings = () => postgresLoginFindings(root, loadConfig({ MUSTER_POSTGRES_URL: db.url() }, '/'));
    expect(await findings()).toEqual([]);
    await root.query(`GRANT SELECT ON ${schema}.journal TO ${web}; GRANT SELECT (value) ON ${schema}.configuration TO PUBLIC;
      ALTER TABLE ${schema}.workflows OWNER TO ${db.admin}; REVOKE ALL ON ${schema}.workflows FROM "${db.prefix}:agents";
      REVOKE CONNECT ON DATABASE ${db.name} FROM PUBLIC; ALTER ROLE ${web} CREATEDB`);
    await db.login(db.admin).query(`GRANT "${db.prefix}:managers" TO ${web}`);
    expect(await findings()).toMatchObject([
      { level: 'warning', cause: expect.stringContaining('pool.web can do more') },
    ]);
    expect((await db.apply()).notes).toContainEqual(expect.stringContaining('pool.web also has CREATEDB'));
    const agent = db.as('pool.web');
    await agent.query(`TABLE ${schema}.workflows`);
    for (const read of [`FROM ${schema}.journal`, `value FROM ${schema}.configuration`])
      await expect(agent.query(`SELECT ${read}`)).rejects.toMatchObject(DENIED);
    expect(await findings()).toEqual([]);
  });

  it('a user that stays in the roster loses a role that it no longer needs', async () => {
    const rosterWith = (user: object, kind: string) => ({
      agents: [{ id: 'ann', capabilities: ['page'], kind }],
      users: [{ name: 'shop', role: 'publisher', ...user }],
    });
    const read = (user: string) => db.as(user).query(`TABLE ${schema}.workflows`);
    await db.apply({ roster: rosterWith({ postgres: true }, 'full') });
    await Promise.all(['shop', 'agent.ann'].map(read));
    await db.apply({ roster: rosterWith({}, 'bus') });
    for (const user of ['shop', 'agent.ann']) await expect(read(user)).rejects.toMatchObject({ code: 'STORE_REFUSED' });
  });

  it('doctor warns about a privilege that agents have lost', async () => {
    await db.apply();
    await db.login().query(`REVOKE INSERT ON ${schema}.workflow_log FROM "${db.prefix}:agents"`);
    expect(
      await postgresLoginFindings(db.as('manager'), loadConfig({ MUSTER_POSTGRES_URL: db.url() }, '/')),
    ).toMatchObject([{ level: 'warning', cause: 'agents lack privileges on the tables workflow_log' }]);
  });

  it('doctor warns about a remote database without roles', async () => {
    const config = loadConfig({ MUSTER_POSTGRES_URL: 'postgres://db.example/muster?sslmode=verify-full' }, '/');
    expect(await postgresLoginFindings(db.login(), config)).toMatchObject([{ level: 'warning' }]);
  });

  it.each(['manager', 'single login', 'command'])(
    'tables of the next release get their privileges from the %s',
    async (by) => {
      const old = `${db.name}_old`;
      const admin = db.login(db.admin);
      await admin.query(`CREATE ROLE ${old} LOGIN PASSWORD 'secret'; GRANT CREATE ON DATABASE ${db.name} TO ${old}`);
      const single = db.login(old);
      await single.tables(WORKFLOW_TABLES).migrate();
      const next = `GRANT "${old}" TO "${db.admin}"`;
      await expect(db.plan()).rejects.toThrow(next);
      await admin.query(next);
      await db.apply();
      await single.query(`DELETE FROM ${schema}.workflows; DELETE FROM ${schema}.journal`);
      expect(await postgresProblems(single)).toEqual([]);

      const agent = db.as('pool.web').tables(NEXT);
      await agent.query(`TABLE ${schema}.workflows`);
      await expect(agent.query(`TABLE ${schema}.open`)).rejects.toThrow('run that again after an upgrade');
      const features = ALL_TABLES.map((one) => (one === WORKFLOW_TABLES ? NEXT : one));
      if (by === 'command') await db.apply({ features });
      else await (by === 'manager' ? db.as('manager') : single).tables(NEXT).query('SELECT');
      await agent.query(`SELECT color FROM ${schema}.workflows, ${schema}.open`);
      await expect(agent.query(`TABLE ${schema}.closed`)).rejects.toMatchObject(DENIED);
      for (const other of [db.as('operator'), single]) await other.query(`DELETE FROM ${schema}.closed`);
      expect((await db.plan({ features })).changes).toEqual([]);
    },
  );

  it("leaves an application's tables and privileges in the same database as they are", async () => {
    const shop = `${db.name}_shop`;
    await db.login(db.admin).query(`CREATE ROLE ${shop} LOGIN PASSWORD 'secret'; GRANT ${shop} TO CURRENT_USER;
      GRANT CREATE ON DATABASE ${db.name} TO ${shop}; GRANT CREATE ON SCHEMA public TO PUBLIC`);
    const useOutbox = async () => {
      const { tables, close } = openDatabase(loadConfig({ MUSTER_PREFIX: db.prefix }, '/'), db.url(shop));
      await tables.query(`INSERT INTO ${schema}.outbox (topic) VALUES ('a')`).finally(close);
    };
    await useOutbox();
    expect((await db.apply()).notes).toEqual([expect.stringMatching(/REVOKE CREATE ON SCHEMA "public" FROM PUBLIC/)]);
    await useOutbox();
    await db.login(shop).query('CREATE TEMP TABLE cart (); CREATE FUNCTION public.now_is() RETURNS int RETURN 1');
    await expect(db.login(shop).query(`TABLE ${schema}.journal`)).rejects.toMatchObject(DENIED);
    await expect(db.as('pool.web').query(`TABLE ${schema}.outbox`)).rejects.toMatchObject(DENIED);
    await expect(db.as('manager').query('SELECT now_is()')).rejects.toMatchObject({ code: '42883' });
    expect(await postgresProblems(db.as('manager'))).toEqual([]);
  });

  it('separates installations in one server', async () => {
    const prefix = `${db.prefix}-b`;
    await db.apply();
    await db.apply({ prefix });
    await db.apply({ roster: { agents: ROSTER.agents.slice(0, 1) }, prune: true });
    expect((await db.plan({ prefix })).changes).toEqual([]);
    for (const user of ['manager', 'pool.web'])
      await expect(db.as(user).query(`TABLE "${prefix}".workflows`)).rejects.toMatchObject(DENIED);
    const other = await RoleDatabase.create(db.prefix);
    await expect(other.plan().finally(() => other.drop())).rejects.toThrow('another MUSTER_PREFIX');
  });

  it('refuses a login that may not create roles, and a name that PostgreSQL would truncate', async () => {
    const roster = { agents: [{ id: 'a'.repeat(63), capabilities: ['work'] }] };
    await expect(db.plan({ roster })).rejects.toThrow('more than the 63 bytes');
    await db.apply({ server: { url: db.url() } });
    await expect(db.plan({ server: { url: db.urlOf('manager') } })).rejects.toThrow('a login that has CREATEROLE');
  });
});
