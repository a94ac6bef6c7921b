// Transactions of the application commit once per key, whatever fails around their commit.
import * as fc from 'fast-check';
import { Pool, type PoolClient } from 'pg';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { openDatabase } from '../../../src/modules/database/tables.js';
import { sweepTransactions } from '../../../src/modules/database/transactions/sweeper.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { seedOr } from '../../support/seeds.js';
import { type Application, application, ENTER } from './application.js';

const FAULTS = ['none', 'connect', 'work', 'before commit', 'after commit'] as const;
type Fault = (typeof FAULTS)[number];

describeWithPostgres('a transaction with a key', () => {
  let app: Application;
  beforeAll(async () => {
    app = await application();
    await app.w.manager();
  });
  afterAll(() => app.close());

  /** Each transaction meets the next fault of the list. */
  const faulty = (faults: Fault[]) => async (work: (client: PoolClient & { fails?: boolean }) => Promise<unknown>) => {
    const fault = faults.shift();
    if (fault === 'connect') throw new Error(fault);
    const client = await app.pool.connect();
    try {
      await client.query('BEGIN');
      await work(Object.assign(client, { fails: fault === 'work' }));
      if (fault === 'before commit') throw new Error(fault);
      await client.query('COMMIT');
      if (fault === 'after commit') throw new Error(fault);
    } finally {
      await client.query('ROLLBACK');
      client.release();
    }
  };

  test('it writes once, and reports a failure only if it has not written', async () => {
    const cases = await fc.sample(fc.array(fc.constantFrom(...FAULTS), { maxLength: 5 }), {
      seed: seedOr(1),
      numRuns: 60,
    });
    for (const [i, faults] of cases.entries()) {
      const key = `faults ${i}:`;
      const begin = faulty(faults);
      const results: unknown[] = [];
      for (let call = 0; results.length < 2; call++) {
        try {
          const result = await app.w.client.transaction(begin, key, async (client) => {
            await client.query(ENTER, [`${key} ${call}`]);
            if (client.fails) throw new Error('work');
            return `${key} ${call}`;
          });
          results.push(result);
        } catch (error) {
          if (Object(error).code !== 'STORE_UNAVAILABLE') expect(await app.entries(key)).toEqual([]);
        }
      }
      expect(await app.entries(key)).toEqual([results[0]]);
      expect(results[1]).toBe(results[0]);
    }
  });

  test('concurrent calls wait for the first, and get its result with the types of a step', async () => {
    const call = (n: number) =>
      app.w.client.transaction(app.pool, 'race', async (client) => {
        await client.query(ENTER, ['race']);
        return { n: BigInt(n), tags: new Set(['\0']) };
      });
    const results = await Promise.all([1, 2, 3, 4].map(call));
    expect(await app.entries('race')).toEqual(['race']);
    expect(results).toEqual(Array(4).fill({ n: results[0]!.n, tags: new Set(['\0']) }));
  });

  test.each<[string, (client: PoolClient) => unknown, RegExp]>([
    ['ignores a failed statement', (client) => client.query('SELECT 1/0').catch(String), /aborted/],
    ['rolls back', (client) => client.query('ROLLBACK').then(String), /has ended the transaction itself/],
    ['returns what cannot be stored', (client) => ((a: unknown[]) => a.push(a) && a)([client.escapeLiteral]), /JSON/],
    ['loses its connection', (client) => client.query('SELECT pg_terminate_backend(pg_backend_pid())'), /terminat/],
  ])('work that %s fails and writes nothing', async (key, then, message) => {
    const work = (client: PoolClient) => client.query(ENTER, [key]).then(() => then(client));
    await expect(app.w.client.transaction(app.pool, key, work)).rejects.toThrow(message);
    expect(await app.entries(key)).toEqual([]);
    expect(await app.w.client.transaction(app.pool, key, () => 'again')).toBe('again');
  });

  const inTransaction = (begin: string) => async (work: (client: PoolClient) => Promise<unknown>) => {
    const client = await app.pool.connect();
    try {
      await client.query(begin);
      await work(client);
      await client.query('COMMIT');
    } finally {
      await client.query('ROLLBACK');
      client.release();
    }
  };

  test.each(['returns', 'throws'])('after its work %s, the handle refuses statements and submissions', async (end) => {
    const { client } = app.w;
    const late: (() => unknown)[] = [];
    const keep = (transaction: PoolClient): void => {
      const bound = transaction.query.bind(transaction);
      late.push(
        () => transaction.query(ENTER, ['late']),
        () => bound(ENTER, ['late']),
        () => client.submit('late', 1, { transaction }),
        () => client.publish('late', 1, { transaction }),
        () => client.workflows.send('order', 'late', 1, { transaction }),
      );
      if (end === 'throws') throw new Error('sold out');
    };
    const adapted = (work: (adapter: { own: PoolClient; query: PoolClient['query'] }) => Promise<unknown>) =>
      inTransaction('BEGIN')((own) => work({ own, query: own.query.bind(own) }));
    await Promise.allSettled([
      client.transaction(app.pool, `pool ${end}`, keep),
      client.transaction(adapted, `adapter ${end}`, ({ own }) => keep(own)),
    ]);
    expect(late).toHaveLength(10);
    for (const call of late) await expect(async () => call()).rejects.toThrow('has ended');
    expect(await app.entries('late')).toEqual([]);
  });

  test.each<[string, (tx: PoolClient, value: unknown) => unknown]>([
    ['assigns', (tx, value) => Object.assign(tx, { query: value })],
    ['defines', (tx, value) => Object.defineProperty(tx, 'query', { value, configurable: true, writable: true })],
  ])('work that %s a wrapper of query() leaves its connection intact', async (how, replace) => {
    const connection = await app.pool.connect();
    const database = async (work: (client: PoolClient) => Promise<unknown>) => {
      await connection.query('BEGIN');
      await work(connection);
      await connection.query('COMMIT');
    };
    let counted = 0;
    for (const isRestored of [true, false])
      await app.w.client.transaction(database, `${how} ${isRestored}`, async (tx) => {
        const { query } = tx;
        replace(tx, (...args: unknown[]) => ++counted && Reflect.apply(query, tx, args));
        await tx.query(ENTER, [how]);
        if (isRestored) replace(tx, query);
      });
    expect([counted, Object.hasOwn(connection, 'query')]).toEqual([2, false]);
    connection.release();
    expect(await app.entries(how)).toHaveLength(2);
  });

  test('work that releases its connection keeps it until the transaction has ended', async () => {
    const borrowed = () => app.pool.totalCount - app.pool.idleCount;
    const before = borrowed();
    await app.w.client.transaction(app.pool, 'released', async (tx: PoolClient) => {
      await tx.query(ENTER, ['released']);
      tx.release();
      expect(borrowed()).toBe(before + 1);
    });
    expect([borrowed(), (await app.entries('released')).length]).toEqual([before, 1]);
  });

  test('a late query with a callback gets its error there', async () => {
    let kept: PoolClient;
    await app.w.client.transaction(app.pool, 'late callback', async (tx: PoolClient) => {
      kept = tx;
    });
    const error = await new Promise((resolve) => kept.query('SELECT 1', resolve));
    expect(error).toMatchObject({ code: 'NOT_SUPPORTED' });
  });

  test('an adapter commits a key once, or is refused and leaves it unused', async () => {
    const forms = {
      rows: (rows: object[]) => rows,
      tuple: (rows: object[]) => [rows, rows.length],
      arrays: (rows: object[]) => rows.map(Object.values),
      first: (rows: object[]) => rows[0],
      nothing: () => undefined,
    };
    const bindings = {
      ordered: (values: unknown[]) => values,
      reversed: (values: unknown[]) => values.toReversed(),
      none: () => [],
    };
    for (const [form, shape] of Object.entries(forms))
      for (const [binding, bind] of Object.entries(bindings))
        for (const mistake of ['none', 'no BEGIN', 'the pool', 'no await']) {
          const key = `${form}, ${binding}, ${mistake}.`;
          const database = (work: (adapter: { own: PoolClient; query: unknown }) => Promise<unknown>) =>
            inTransaction(mistake === 'no BEGIN' ? 'SELECT' : 'BEGIN')(async (own) => {
              const on = mistake === 'the pool' ? app.pool : own;
              const query = async (text: string, values: unknown[]) => shape((await on.query(text, bind(values))).rows);
              const working = work({ own, query });
              if (mistake !== 'no await') await working;
            });
          const write = (own: PoolClient) => own.query(ENTER, [key]).then(() => 'written');
          const call = () => app.w.client.transaction(database, key, ({ own }) => write(own)).catch(({ code }) => code);
          const expected = key === 'rows, ordered, none.' ? 'written' : 'INVALID_INPUT';
          expect([key, await call(), await call()]).toEqual([key, expected, expected]);
          await app.w.client.transaction(app.pool, key, write);
          expect(await app.entries(key)).toEqual([key]);
        }
  });

  test('the outbox refuses an adapter that is not in a transaction', async () => {
    const transaction = { query: (text: string, values: unknown[]) => app.pool.query(text, values) };
    await expect(app.w.client.submit('mail', {}, { transaction })).rejects.toThrow('one open transaction');
  });

  test('a database that does not exist, or a bug in its function, is no outage', async () => {
    const pool = new Pool({ connectionString: `${app.url}_typo` });
    for (const database of [pool, () => Object(undefined).begin()])
      await expect(app.w.client.transaction(database as Pool, 'key', () => 1)).rejects.toMatchObject({
        code: 'NOT_SUPPORTED',
        retryable: false,
      });
    await pool.end();
  });

  test.each([
    ['do not conflict in the table of keys', 'SELECT', false],
    ['run again after a conflict of their own', 'SELECT count(*) FROM entries', true],
  ])('serializable transactions %s', async (title, read, conflicts) => {
    // Without an index scan, every search of the table locks all of it.
    const serializable = inTransaction('BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL random_page_cost = 10000');
    let runs = 0;
    const work = async (client: PoolClient): Promise<void> => {
      await client.query(read);
      runs += 1;
      await eventually(() => runs >= 3, Boolean);
      await client.query(ENTER, [title]);
    };
    await Promise.all([1, 2, 3].map((n) => app.w.client.transaction(serializable, `${title} ${n}`, work)));
    expect([(await app.entries(title)).length, runs > 3]).toEqual([3, conflicts]);
  });

  test('a step outlasts a restart of the database', async () => {
    let runs = 0;
    const work = (tx: PoolClient) =>
      tx.query(runs++ === 0 ? 'SELECT pg_terminate_backend(pg_backend_pid())' : 'SELECT');
    const restarted = workflow('restarted', (_, flow) =>
      flow.transaction('write', app.pool, (tx) => work(tx).then(() => runs)),
    );
    await app.w.join('restarted', restarted);
    const { client } = app.w;
    expect(await client.result(await client.submit('restarted', {}, { retry: { max_attempts: 1 } }))).toBe(2);
  });

  test('a workflow can wait for the task that its step has submitted', async () => {
    const delegate = workflow('delegate', async (_, flow) => {
      const { client } = flow.context;
      const id = await flow.transaction('write', app.pool, (transaction) => client.submit('echo', 7, { transaction }));
      return flow.step('wait', () => client.result(String(id)));
    });
    await app.w.join('delegate', [delegate, capability('echo').handle((input) => input)], { concurrency: 2 });
    expect(await app.w.client.result(await app.w.client.submit('delegate', {}))).toBe(7);
  });

  test('a committed child of a cancelled tree is cancelled, unless it is detached', async () => {
    const { client } = app.w;
    await app.w.join(
      'mail',
      capability('mail').handle(() => 'sent'),
    );
    const { id: parent } = await client.submit('mail', {}, { requiresApproval: true });
    const children = await app.inTransaction(async (transaction) => {
      const submit = (detached: boolean) => client.submit('mail', {}, { parent, detached, transaction });
      const written = [await submit(true), await submit(false)];
      await client.cancel(parent, { tree: true });
      return written;
    });
    const outcomes = await Promise.all(children.map((child) => client.outcome(child)));
    expect(outcomes.map(({ status }) => status)).toEqual(['completed', 'cancelled']);
  });

  test('a client of pg without BEGIN is refused', async () => {
    const transaction = await app.pool.connect();
    const submitted = app.w.client.submit('mail', {}, { transaction }).finally(() => transaction.release());
    await expect(submitted).rejects.toThrow('after BEGIN');
  });

  test('each tenant has its own keys', async () => {
    const own = workflow('own', (input, flow) =>
      flow.step('read', () => flow.context.client.transaction(app.pool, 'shared key', () => input)),
    );
    await app.w.join('tenants', own);
    const { client } = app.w;
    for (const tenant of ['acme', 'zeta'])
      expect(await client.result(await client.submit('own', tenant, { tenant }))).toBe(tenant);
  });

  test('a step outlasts a lost commit, is undone once, and writes again in a replay', async () => {
    const { client } = app.w;
    let declines = true;
    const begin = faulty(['after commit', 'connect']);
    const order = workflow('order', async (_, flow) => {
      await flow.transaction('reserve', begin, async (tx) => void (await tx.query(ENTER, ['order reserved'])), {
        undo: (_, context) =>
          context.once('release', (key) =>
            context.client.transaction(app.pool, key, async (tx) => void (await tx.query(ENTER, ['order released']))),
          ),
      });
      await flow.step('charge', () => (declines ? Promise.reject(new Error('declined')) : undefined));
    });
    await app.w.join('orders', order);
    const task = await client.submit('order', {}, { retry: { max_attempts: 1 } });
    const letters = await DeadLetters.of(client.instance, 'test');
    for (const undo of [1, 2]) {
      await eventually(
        () => client.task(`${task.id}.undo-${undo}`),
        (found) => found?.status === 'completed',
      );
      await eventually(
        () => letters.select({ ids: [`${task.id}:${undo}`] }),
        (found) => found.length === 1,
      );
      declines = undo === 1;
      await letters.replay({ filter: { ids: [`${task.id}:${undo}`] } });
    }
    await eventually(
      () => client.task(task),
      (found) => found?.status === 'completed',
    );
    expect((await app.entries('order')).join()).toBe(
      'order reserved,order released,order reserved,order released,order reserved',
    );
  });

  test('a row is deleted once neither the retention period nor its task needs it', async () => {
    const { client } = app.w;
    const { ports, config } = client.instance;
    const waiting = await client.submit('own', 1, { delayMs: 3_600_000 });
    const letter = { id: 'lettered:1', task: 'lettered', capability: 'own', died_at: new Date().toISOString() };
    await ports.letters.keep([{ ...letter, death: 1, queue: 'q', fingerprint: 'f', error: {}, history: [] } as never]);
    await app.sql(
      `INSERT INTO muster.transactions (tenant, key, task, created_at, checked_at)
       SELECT 'sweep', key, task, now() - age::interval, now() - age::interval FROM (VALUES
         ('waiting', $1, '9 days'), ('dead letter', 'lettered', '9 days'), ('recent', 'gone', '23 hours'),
         ('recent event', NULL, '6 days'), ('gone', 'gone', '25 hours'), ('old event', NULL, '8 days')
       ) AS given (key, task, age)`,
      [waiting.id],
    );
    const { tables, close } = openDatabase(config, app.url);
    await sweepTransactions(ports, tables).finally(close);
    const due = "checked_at < now() - interval '1 day'";
    expect(
      await app.sql(`SELECT key, ${due} AS due FROM muster.transactions WHERE tenant = 'sweep' ORDER BY key`),
    ).toEqual(['dead letter', 'recent', 'recent event', 'waiting'].map((key) => ({ key, due: false })));
  });
});
