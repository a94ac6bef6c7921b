// The adapters of the manual, as printed, with their real libraries. Those are installed into a temporary project.
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { PACKAGE, pythonPath } from '../../python/support.js';
import { aFolder, root } from '../../support/muster-program.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { type Application, application } from './application.js';

jest.setTimeout(600_000);

const NPM = 'kysely@0.28.21 knex@3.3.0 postgres@4.4.0 typeorm@1.1.4 sequelize@6.37.8 pg@8.23.1 @types/pg@8.23.1';
const PYPI = 'sqlalchemy[asyncio]==2.1.10 django==5.2.20 asyncpg==0.32.0';
const TEXT = "it's $1 ? %s :name \\ 😀";

/** By library: the code that opens `db`, and an expression that writes `name` in `tx`. */
const TYPESCRIPT: Record<string, [setup: string, write: string]> = {
  Kysely: [
    `import { CompiledQuery, Kysely, PostgresDialect, type Transaction } from 'kysely';
     import { Pool } from 'pg';
     type Tables = { entries: { text: string } };
     const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool: new Pool({ connectionString: url }) }) });`,
    "tx.insertInto('entries').values({ text: name }).execute()",
  ],
  Knex: [
    "import knex, { type Knex } from 'knex'; const db = knex({ client: 'pg', connection: url });",
    "tx('entries').insert({ text: name })",
  ],
  'postgres.js': [
    "import postgres from 'postgres'; const db = postgres(url);",
    'tx`INSERT INTO entries (text) VALUES (${name})`',
  ],
  TypeORM: [
    "import { DataSource, type EntityManager } from 'typeorm'; const db = await new DataSource({ type: 'postgres', url }).initialize();",
    "tx.createQueryBuilder().insert().into('entries', ['text']).values({ text: name }).execute()",
  ],
  Sequelize: [
    "import { QueryTypes, Sequelize, type Transaction } from 'sequelize'; const db = new Sequelize(url, { logging: false });",
    "db.getQueryInterface().bulkInsert('entries', [{ text: name }], { transaction: tx })",
  ],
};
const PYTHON = ['SQLAlchemy', 'SQLAlchemy with asyncpg', 'Django', 'asyncpg'];

function recipe(comment: string): string {
  const blocks = ['guides', 'reference'].flatMap((folder) =>
    readFileSync(join(root, `docs/${folder}/database.md`), 'utf8').split(/^```.*\n/m),
  );
  return blocks.find((block) => block.startsWith(`${comment}\n`))!;
}

/** It is compiled with `strict`, so it also shows that `tx` has the type of its library. */
const program = (name: string, [setup, write]: [string, string]): string => `
import assert from 'node:assert/strict';
import { type BeginTransaction, connect } from '${join(root, 'dist/index.js')}';
const url = process.env.SHOP_URL!;
const name = '${name}';
${setup}
${recipe(`// ${name}`)}
const client = await connect();
const submit = (transaction: unknown) => client.submit('note', process.env.TEXT, { transaction: transaction as never });
const write = async ({ tx }: ReturnType<typeof adapt>) => void (await ${write});
let last: ReturnType<typeof adapt>;
const step = (fails: boolean) =>
  client.transaction(database, name + process.env.TEXT, async (adapter) => {
    last = { ...adapter };
    await write(adapter);
    const { id } = await submit(adapter);
    if (fails) throw new Error('sold out');
    return id;
  });
await assert.rejects(step(true), /sold out/);
await assert.rejects(write(last!), /has ended|has been called/);
assert.equal(await step(false), await step(false));
await assert.rejects(submit(db), /#adapters/);
await assert.rejects(client.transaction(db as never, 'refused', () => 1), /#adapters/);
const elsewhere = await connect({ settings: { MUSTER_PREFIX: 'missing' }, memory: true });
await assert.rejects(elsewhere.transaction(database, 'key', () => 1), /has no table/);
process.exit(0);
`;

describeWithPostgres('the adapter of the manual', () => {
  let app: Application;
  let cwd: string;
  async function run(command: string, args: readonly string[]): Promise<void> {
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = app.w.settings as Record<string, string>;
    const PYTHONPATH = [join(PACKAGE, 'src'), join(cwd, 'python')].join(delimiter);
    const env = { ...process.env, AMQP_URL, REDIS_URL, MUSTER_PREFIX, PYTHONPATH, SHOP_URL: app.url, TEXT };
    await promisify(execFile)(command, args, { cwd, env }).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    });
  }
  async function expectOneCommit(name: string): Promise<void> {
    expect(await app.entries('')).toEqual([name]);
    expect(await app.sql('SELECT parameters FROM muster.outbox')).toEqual([{ parameters: TEXT }]);
  }

  beforeAll(async () => {
    app = await application();
    cwd = aFolder();
    // Its start creates the tables.
    await (await app.w.manager()).stop();
    writeFileSync(join(cwd, 'package.json'), '{"private": true}');
    for (const [name, parts] of Object.entries(TYPESCRIPT))
      writeFileSync(join(cwd, `${name}.mts`), program(name, parts));
    await run('npm', `install --prefer-offline --no-audit --no-fund ${NPM}`.split(' '));
    await run(await pythonPath(), `-m pip install --no-compile --target python ${PYPI}`.split(' '));
    const options = '--strict --skipLibCheck --module node16 --target es2023 --types node'.split(' ');
    await run(join(root, 'node_modules/.bin/tsc'), [
      ...options,
      ...Object.keys(TYPESCRIPT).map((name) => `${name}.mts`),
    ]);
  });
  beforeEach(() => app.sql('TRUNCATE entries, muster.outbox'));
  afterAll(() => app.close());

  test.each(Object.keys(TYPESCRIPT))('for %s commits a step and its task once', async (name) => {
    await run(process.execPath, [`${name}.mjs`]);
    await expectOneCommit(name);
  });

  test.each(PYTHON)('for %s commits a step and its task once', async (name) => {
    await run(await pythonPath(), [join(root, 'test/python/agents/adapters.py'), name, recipe(`# ${name}`)]);
    await expectOneCommit(name);
  });
});
