// The outbox and keyed transactions with Drizzle and Prisma, which are installed into a temporary project.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { capability } from '../../../src/core/worker/capability.js';
import { aFolder, root } from '../../support/muster-program.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { type Application, application } from './application.js';

jest.setTimeout(600_000);

const PACKAGES =
  'drizzle-orm@0.45.4 postgres@3 pg@8.23.1 @types/pg@8.23.1 prisma@7.10.1 @prisma/client@7.10.1 @prisma/adapter-pg@7.10.1';
const SCHEMA = `generator client {
  provider = "prisma-client-js"
}
datasource db {
  provider = "postgresql"
}
model entries {
  seq  Int    @id @default(autoincrement())
  text String
}
`;
const TEXT = "it's $1 ? \\ 😀";

/** It is compiled with `strict`, so it also shows that each `tx` has the type of its library. */
const PROGRAM = `
import assert from 'node:assert/strict';
import { PrismaPg } from '@prisma/adapter-pg';
import { type Prisma, PrismaClient } from '@prisma/client';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, serial, text } from 'drizzle-orm/pg-core';
import { drizzle as drizzleJs } from 'drizzle-orm/postgres-js';
import { Pool } from 'pg';
import { connect, type Transaction } from '${join(root, 'dist/index.js')}';

const url = process.env.SHOP_URL!;
const entries = pgTable('entries', { seq: serial().primaryKey(), text: text().notNull() });
const pool = new Pool({ connectionString: url });
const db = drizzle(url);
const dbJs = drizzleJs(url);
const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
const serializable = (work: (tx: Prisma.TransactionClient) => Promise<unknown>) =>
  prisma.$transaction(work, { isolationLevel: 'Serializable' });

async function main() {
  const client = await connect();
  const elsewhere = await connect({ settings: { MUSTER_PREFIX: 'missing' }, memory: true });
  const begins: Record<string, [database: object, (work: (tx: Transaction) => Promise<unknown>) => Promise<unknown>]> = {
    drizzle: [db, (work) => db.transaction(work)],
    'drizzle with postgres.js': [dbJs, (work) => dbJs.transaction(work)],
    prisma: [prisma, (work) => prisma.$transaction((tx) => work(tx))],
  };
  for (const [name, [database, begin]] of Object.entries(begins)) {
    const submit = (transaction: Transaction, how: string) => client.submit('note', [name, how, process.env.TEXT], { transaction });
    await assert.rejects(begin((tx) => submit(tx, 'rolled back').then(() => Promise.reject(new Error('no')))), /no/);
    await begin((tx) => submit(tx, 'committed'));
    await assert.rejects(submit(database as never, 'outside'), { code: 'INVALID_INPUT' });
    await assert.rejects(begin((transaction) => elsewhere.submit('note', 1, { transaction })), /has no table/);
    await assert.rejects(elsewhere.transaction(database as Pool, 'key', () => 1), /has no table/);
    await begin((tx) => assert.rejects(client.transaction(tx as never as Pool, 'nested', () => 1), { code: 'INVALID_INPUT' }));
    await assert.rejects(client.transaction(database as Pool, name, () => Promise.reject(new Error('own'))), /^Error: own/);
  }
  const write = async (): Promise<number[]> => [
    await client.transaction(pool, 'pg', async (tx) => (await tx.query<{ seq: number }>("INSERT INTO entries (text) VALUES ('pg') RETURNING seq")).rows[0].seq),
    await client.transaction(db, 'drizzle', async (tx) => (await tx.insert(entries).values({ text: 'drizzle' }).returning())[0].seq),
    await client.transaction(dbJs, process.env.TEXT!, async (tx) => (await tx.insert(entries).values({ text: 'js' }).returning())[0].seq),
    await client.transaction(prisma, 'prisma', async (tx) => (await tx.entries.create({ data: { text: 'prisma' } })).seq),
    await client.transaction(serializable, 'own', async (tx) => (await tx.entries.create({ data: { text: 'own' } })).seq),
  ];
  assert.deepEqual([await write(), await write()], [[1, 2, 3, 4, 5], [1, 2, 3, 4, 5]]);
  process.exit(0);
}
void main();
`;

describeWithPostgres('the libraries of an application', () => {
  let app: Application;
  beforeAll(async () => {
    app = await application();
  });
  afterAll(() => app.close());

  test('each submits and writes in its own transactions, with its own types', async () => {
    const { w } = app;
    const cwd = aFolder();
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = w.settings as Record<string, string>;
    const env = {
      ...process.env,
      AMQP_URL,
      REDIS_URL,
      MUSTER_PREFIX,
      SHOP_URL: app.url,
      TEXT,
      CHECKPOINT_DISABLE: '1',
    };
    const run = (program: string, words: string): void => {
      try {
        execFileSync(program, words.split(' '), { cwd, env, encoding: 'utf8', stdio: 'pipe' });
      } catch (error) {
        throw new Error(`${Object(error).message}\n${Object(error).stdout}`);
      }
    };
    mkdirSync(join(cwd, 'prisma'));
    const files = { 'package.json': '{"private": true}', 'prisma/schema.prisma': SCHEMA, 'shop.ts': PROGRAM };
    for (const [name, content] of Object.entries(files)) writeFileSync(join(cwd, name), content);
    run('npm', `install --prefer-offline --no-audit --no-fund ${PACKAGES}`);
    run('npx', 'prisma generate');
    run(
      join(root, 'node_modules/.bin/tsc'),
      '--strict --skipLibCheck --module node16 --target es2023 --types node shop.ts',
    );
    // Its start creates the tables. This process is blocked while the program runs.
    await (await w.manager()).stop();
    run(process.execPath, 'shop.js');
    expect(await app.entries('')).toEqual(['pg', 'drizzle', 'js', 'prisma', 'own']);

    const ran: unknown[] = [];
    await w.join(
      'worker',
      capability('note').handle((input) => void ran.push(input)),
    );
    await w.manager();
    await app.drained();
    await Promise.all((await w.client.tasks()).map(({ id }) => w.client.outcome(id)));
    const names = ['drizzle', 'drizzle with postgres.js', 'prisma'];
    expect(ran.sort()).toEqual(names.map((name) => [name, 'committed', TEXT]).sort());
  });
});
