// The outbox, with two managers: a commit starts its work once and in order, and a rollback starts nothing.
import * as fc from 'fast-check';
import { connect } from '../../../src/app/client/connect.js';
import { storeReader } from '../../../src/app/stores.js';
import { metricsOf } from '../../../src/app/telemetry/metrics-endpoint.js';
import type { TopicEvent } from '../../../src/core/messaging/events/topics.js';
import { capability } from '../../../src/core/worker/capability.js';
import { OutboxStore } from '../../../src/modules/database/outbox/store.js';
import { openDatabase } from '../../../src/modules/database/tables.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { FleetReader } from '../../../src/modules/views/overview/read.js';
import { overviewOf } from '../../../src/modules/views/overview/rules.js';
import { eventually } from '../../support/eventually.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { seedOr } from '../../support/seeds.js';
import { type Application, application } from './application.js';

describeWithPostgres('the outbox', () => {
  let app: Application;
  let letters: DeadLetters;
  const ran: unknown[] = [];
  const heard: TopicEvent[] = [];
  const submit = (...args: Parameters<Application['w']['client']['submit']>) => app.w.client.submit(...args);
  const untilLetters = (count: number) =>
    eventually(
      () => letters.select({}),
      // The task of a rejected row has a dead letter too, for the moment until it is retired.
      (found) => found.length === count && found.every(({ task }) => task === undefined),
    );

  beforeAll(async () => {
    app = await application();
    const { w } = app;
    await Promise.all([1, 2].map(() => w.manager({ MUSTER_LEASE_MS: 1500 })));
    const note = capability('note', { untrusted: 'allow' }).handle((input) => {
      ran.push(input);
      return input;
    });
    const parent = capability('parent').handle(async (_, context) => {
      await context.markUntrusted('web');
      return app.inTransaction(async (transaction) => {
        await context.client.publish('order.placed', 'of a handler', { transaction });
        return (await context.client.submit('note', 'child', { transaction })).id;
      });
    });
    await w.join('worker', [note, parent], { concurrency: 8 });
    await w.client.subscribe('order.#', (event) => void heard.push(event));
    letters = await DeadLetters.of(w.client.instance, 'test');
  });
  beforeEach(() => {
    ran.length = 0;
    heard.length = 0;
  });
  afterEach(() => letters.discard({}, 'checked'));
  afterAll(() => app.close());

  test('only committed rows start, and those of an order key in the order of their commits', async () => {
    const transactions = fc.array(fc.record({ rows: fc.integer({ min: 1, max: 6 }), commits: fc.boolean() }), {
      minLength: 12,
      maxLength: 12,
    });
    const writers = await fc.sample(transactions, { seed: seedOr(1), numRuns: 4 });
    const committed = await Promise.all(
      writers.map(async (writes, writer) => {
        const inputs: object[] = [];
        for (const [i, { rows, commits }] of writes.entries()) {
          const own = Array.from({ length: rows }, (_, row) => ({ writer, i, row }));
          const write = async (transaction: never) => {
            for (const input of own) await submit('note', input, { transaction, orderKey: `writer ${writer}` });
          };
          await app.inTransaction(write as never, commits ? 'COMMIT' : 'ROLLBACK');
          if (commits) inputs.push(...own);
        }
        return inputs;
      }),
    );
    await app.drained();
    await Promise.all(
      writers.map(async (_, i) => app.w.client.result(await submit('note', 0, { orderKey: `writer ${i}` }))),
    );
    expect(writers.map((_, i) => ran.filter((input) => Object(input).writer === i))).toEqual(committed);
  });

  test('a row that commits after a later one is relayed, and its handle can be awaited before that', async () => {
    const input = { z: "it's $1 \\ \0 😀", a: 1 };
    let result: Promise<unknown> | undefined;
    await app.inTransaction(async (transaction) => {
      result = app.w.client.result(await submit('note', input, { transaction }));
      await app.w.client.result(await app.inTransaction((other) => submit('note', 'later', { transaction: other })));
      expect(ran).toEqual(['later']);
    });
    expect(JSON.stringify(await result)).toBe(JSON.stringify(input));
  });

  test('an idempotency key names the same task in a transaction and outside, and another for each tenant', async () => {
    const options = { idempotencyKey: 'order 1', priority: 'high', timeoutMs: 9000, delayMs: 1 } as const;
    const tenants = [undefined, undefined, 'acme', 'zeta'];
    const tasks = await app.inTransaction(async (transaction) => {
      const all = [];
      for (const tenant of tenants)
        all.push(await submit('note', tenant ?? 'none', { ...options, tenant, transaction }));
      return all;
    });
    await Promise.all(tasks.map((task) => app.w.client.result(task)));
    await app.drained();
    expect((await submit('note', 'none', options)).id).toBe(tasks[0]!.id);
    expect((await submit('note', 'acme', { ...options, tenant: 'acme' })).id).toBe(tasks[2]!.id);
    expect(ran.sort()).toEqual(['acme', 'none', 'zeta']);
    expect(app.w.seen('message.malformed')).toEqual([]);
  });

  test('the id of a row whose unique key is held leads to the holder', async () => {
    const unique = { key: 'report', for: 60 };
    await submit('note', 'first', { unique });
    const task = await app.inTransaction((transaction) => submit('note', 'second', { unique, transaction }));
    expect(await app.w.client.result(task)).toBe('first');
  });

  test("a handler's rows keep its tree, tenant, labels, priority, trace and mark", async () => {
    const { client } = app.w;
    const parent = await submit('parent', {}, { tenant: 'acme', labels: { team: 'a' }, priority: 'P1' });
    const id = String(await client.result(parent));
    await app.drained();
    const [above, child] = await Promise.all([client.task(parent), client.task(id)]);
    const passedOn = { root: parent.id, tenant: 'acme', untrusted: { source: 'web', via: [parent.id] } };
    expect(child).toMatchObject({ ...passedOn, parent: parent.id, labels: { team: 'a' }, priority: 'P1' });
    expect(child!.traceparent!.slice(0, 35)).toBe(above!.traceparent!.slice(0, 35));
    await eventually(() => heard.length, Boolean);
    expect(heard).toMatchObject([{ ...passedOn, data: 'of a handler' }]);
  });

  test('a row passes on tracestate and baggage, whether the SDK or a program wrote it', async () => {
    const { client } = app.w;
    const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
    const traceExtras = { tracestate: 'shop=eu1', baggage: 'plan=gold' };
    const traced = client.onBehalfOf({ traceparent, traceExtras });
    const written = await app.inTransaction((transaction) => traced.submit('note', 'sdk', { transaction }));
    const origin = JSON.stringify({ traceparent, ...traceExtras });
    await app.sql(`INSERT INTO muster.outbox (id, capability, origin) VALUES ('by-hand', 'note', '${origin}')`);
    for (const id of [written.id, 'by-hand']) {
      await app.drained();
      await client.result(id);
      const body = await client.instance.ports.tasks.body(id);
      expect(JSON.parse(body!)).toMatchObject({ traceparent, trace_extras: traceExtras });
    }
  });

  test('a relay that cannot delete its rows repeats no task and no trigger, and repeats an event with its id', async () => {
    const { client } = app.w;
    await client.triggers.set({
      name: 'paid',
      when: { topic: 'order.paid' },
      task: { capability: 'note', parameters: '${event.data}' },
    });
    await app.sql(`CREATE SEQUENCE deletions;
      CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN IF nextval('deletions') = 1 THEN RAISE 'lost'; END IF; RETURN OLD; END $$;
      CREATE TRIGGER fail_once BEFORE DELETE ON muster.outbox FOR EACH ROW EXECUTE FUNCTION fail_once()`);
    await app.inTransaction(async (transaction) => {
      await submit('note', 'task', { transaction });
      await client.publish('order.paid', 'trigger', { transaction });
    });
    await app.drained();
    await client.publish('order.paid', 'last');
    await eventually(() => ran.includes('last') && ran.includes('trigger') && heard.length === 3, Boolean);
    await Promise.all((await client.tasks({ capability: 'note' })).map(({ id }) => client.outcome(id)));
    expect(ran.sort()).toEqual(['last', 'task', 'trigger']);
    expect(heard.map(({ id }) => id)).toEqual([expect.any(String), heard[0]!.id, undefined]);
    await client.triggers.remove('paid');
  });

  test('bad rows become dead letters and block nothing, and an edited one can be replayed', async () => {
    await submit('note', 'taken', { idempotencyKey: 'taken' }).then((task) => app.w.client.result(task));
    await app.inTransaction((transaction) => submit('note', 'differs', { idempotencyKey: 'taken', transaction }));
    await app.sql(`INSERT INTO muster.outbox (id, capability, topic, parameters, order_key, options, origin) VALUES
      ('typo', 'Note', NULL, '"repaired"', 'k', NULL, NULL),
      ('no id', 'note', NULL, NULL, 'k', NULL, NULL),
      (DEFAULT, NULL, NULL, NULL, 'k', NULL, NULL),
      (DEFAULT, 'note', NULL, NULL, repeat('k', 9000), NULL, NULL),
      (DEFAULT, 'note', NULL, NULL, 'k', '{"priorty": "\\u0000"}', NULL),
      (DEFAULT, 'note', NULL, NULL, 'k', '[]', '{"untrusted": true}'),
      (DEFAULT, 'note', NULL, NULL, 'k', NULL, '{"parent": "nobody"}'),
      (DEFAULT, NULL, 'task.completed', NULL, NULL, NULL, NULL),
      ('good', 'note', NULL, '"good"', 'k', '{"priority": "P0"}', '{"traceparent": "invalid"}')`);
    await app.drained();
    expect(await app.w.client.result('good')).toBe('good');
    const found = await untilLetters(9);
    expect(new Set(found.map(({ source }) => source))).toEqual(new Set(['outbox']));
    expect(found.map(({ error }) => error.code).sort()).toEqual([
      'IDEMPOTENCY_CONFLICT',
      ...Array(7).fill('INVALID_INPUT'),
      'TASK_NOT_FOUND',
    ]);
    const opened = await letters.show(found.find(({ excerpt }) => excerpt.includes('typo'))!.id);
    await letters.edit(opened, { ...Object(opened.payload), capability: 'note' });
    await letters.replay({ filter: { ids: [opened.letter.id] } });
    expect(await app.w.client.result('typo')).toBe('repaired');
  });

  test('a bad row that is too large for a dead letter stays in the table', async () => {
    await app.sql(`INSERT INTO muster.outbox (id, topic, parameters) VALUES
      ('large', 'order.large', to_json(repeat('x', 1100000))), (DEFAULT, 'order.small', NULL)`);
    const [letter] = await untilLetters(1);
    expect(letter!.error.message).toMatch(/row with seq \d+ stays in the outbox/);
    await eventually(
      () => app.sql("DELETE FROM muster.outbox WHERE id = 'large' AND retry_at = 'infinity' RETURNING id"),
      (rows) => rows.length === 1,
    );
    await eventually(() => heard.length, Boolean);
    expect(heard).toMatchObject([{ event: 'order.small' }]);
  });

  test('a row whose task may have expired since an interrupted relay is not submitted again', async () => {
    await app.sql(`INSERT INTO muster.outbox (capability, parameters, unsure_since) VALUES
      ('note', '"old"', now() - interval '2 days'), ('note', '"recent"', now() - interval '2 hours')`);
    const [letter] = await untilLetters(1);
    expect(letter!.excerpt).toContain('old');
    expect(letter!.error.message).toContain('may have run');
    await eventually(() => ran.length, Boolean);
    expect(ran).toEqual(['recent']);
  });

  test('a row that must wait holds back its order key and nothing else', async () => {
    // The store reports an unknown partition as an outage.
    const waits = `${'a'.repeat(20)}-_9`;
    await app.sql(
      `INSERT INTO muster.outbox (id, capability, parameters, order_key) VALUES
        ($1, 'note', '1', 'slow'), ('second', 'note', '2', 'slow'), ('other', 'note', '"other"', 'fast')`,
      [waits],
    );
    await eventually(() => ran.length, Boolean);
    await app.w.client.result(await app.inTransaction((transaction) => submit('note', 'next batch', { transaction })));
    expect(ran).toEqual(['other', 'next batch']);
    await app.sql("UPDATE muster.outbox SET id = 'first' WHERE id = $1", [waits]);
    await eventually(
      () => ran.length,
      (length) => length === 4,
    );
    expect(ran.slice(2)).toEqual([1, 2]);
  });

  describe.each([
    ['capability:idle', `'idle', NULL`],
    ['tenant:acme', `'idle', '{"tenant": "acme"}'`],
  ])('at the cap %s', (cap, columns) => {
    const setCap = (max?: number) => app.w.client.instance.ports.tasks.setCap(cap, max);
    const insert = (rows: number, key: string) =>
      app.sql(`INSERT INTO muster.outbox (capability, options, order_key)
        SELECT ${columns}, ${key} FROM generate_series(1, ${rows}) AS n`);
    beforeAll(async () => {
      await submit('idle', null, { tenant: 'acme' });
    });
    beforeEach(() => setCap(1));
    afterEach(async () => {
      await app.sql('DELETE FROM muster.outbox');
      await setCap(undefined);
    });

    test('any number of rows hold up no other row', async () => {
      // The statistics of an outbox usually say that it is empty.
      await app.sql(`INSERT INTO muster.outbox (capability) VALUES ('idle'); DELETE FROM muster.outbox`);
      await app.sql('ANALYZE muster.outbox');
      await insert(20_000, `'key ' || n`);
      await app.sql(`INSERT INTO muster.outbox (capability, parameters, origin)
        VALUES ('note', '"beside"', '{"baggage": "\\u0000 \\ud800 \\\\u0000"}')`);
      await eventually(() => ran.length, Boolean);
      expect(await app.sql("SELECT FROM muster.outbox WHERE capability = 'idle'")).toHaveLength(20_000);
    });

    test('a row holds back later rows of its order key, until the cap is lifted', async () => {
      await insert(300, `'key ' || n`);
      await app.sql(`INSERT INTO muster.outbox (capability, parameters, order_key)
        VALUES ('note', '1', 'key 1'), ('note', '2', 'key 2'), ('note', '300', 'key 300'), ('note', '"free"', 'free')`);
      await eventually(() => ran.length, Boolean);
      expect(await app.sql("SELECT FROM muster.outbox WHERE order_key <> 'free'")).toHaveLength(303);
      await setCap(undefined);
      await app.drained();
    });
  });

  test('a row with a number that would be rounded becomes a dead letter', async () => {
    await app.sql(`INSERT INTO muster.outbox (capability, parameters) VALUES
      ('note', to_json(1234567890123456.78)), ('note', to_json(1 / 3.0)),
      ('note', json_build_array(19.900, 1e21, 0, 1 / 3::float8, '1234567890123456.78'::text))`);
    for (const letter of await untilLetters(2)) {
      expect(letter.error.message).toMatch(/more digits than a JSON number keeps/);
      // An edit of another field would round it.
      expect((await letters.show(letter.id)).payload).toBeUndefined();
    }
    await eventually(() => ran.length, Boolean);
    expect(ran).toEqual([[19.9, 1e21, 0, 1 / 3, '1234567890123456.78']]);
  });

  test('a call that would not be atomic, or could only fail later, is refused', async () => {
    const invalid = { code: 'INVALID_INPUT' };
    await expect(submit('note', 1, { transaction: app.pool })).rejects.toMatchObject(invalid);
    await expect(submit('note', 1, { transaction: null as never })).rejects.toMatchObject(invalid);
    await app.inTransaction(async (transaction) => {
      await expect(submit('note', 1, { transaction, after: ['a.b'] })).rejects.toMatchObject(invalid);
      await expect(submit('note', 1, { transaction, delayMs: 1, notBefore: new Date() })).rejects.toMatchObject(
        invalid,
      );
      await expect(app.w.client.publish('task.dead', 1, { transaction })).rejects.toMatchObject(invalid);
      const large = app.w.client.publish('order.large', 'x'.repeat(1_100_000), { transaction });
      await expect(large).rejects.toMatchObject({ code: 'PAYLOAD_TOO_LARGE' });
    });
  });

  test('a manager in memory relays a database that connect() names, but not one from the environment', async () => {
    const write = async (prefix: string, settings: object) => {
      const client = await connect({
        memory: true,
        settings: { MUSTER_PREFIX: prefix, MUSTER_LOG_LEVEL: 'silent', ...settings },
      });
      try {
        const task = await app.inTransaction((transaction) => client.submit('note', 1, { transaction }));
        return (await eventually(() => client.task(task), Boolean))!.capability;
      } finally {
        await client.close();
      }
    };
    expect(await write('named', { MUSTER_OUTBOX_URL: app.url })).toBe('note');
    process.env.MUSTER_OUTBOX_URL = app.url;
    const inherited = write('inherited', {}).finally(() => delete process.env.MUSTER_OUTBOX_URL);
    await expect(inherited).rejects.toThrow('This database has no table "inherited".outbox');
  });

  test('without a manager, the overview and the metrics show the lag', async () => {
    await app.w.stopManagers();
    await app.sql("INSERT INTO muster.outbox (capability, created_at) VALUES ('note', now() - interval '5 minutes')");
    const { instance } = app.w.client;
    const { outbox, needs } = overviewOf(await new FleetReader().read(storeReader(instance)));
    expect(outbox).toMatchObject({ rows: 1 });
    expect(outbox!.lag_ms).toBeGreaterThanOrEqual(300_000);
    expect(needs.map(({ title }) => title)).toContain('Rows have waited in the outbox for over 30 s');
    expect(await (await metricsOf(instance)).metrics()).toMatch(/^muster_outbox_lag_seconds 3\d\d/m);
  });

  test('a claim excludes others until it expires, and then cannot release their rows', async () => {
    await app.w.stopManagers();
    await app.sql("DELETE FROM muster.outbox; INSERT INTO muster.outbox (capability) VALUES ('note')");
    const { tables, close } = openDatabase(app.w.client.instance.config, app.url);
    const store = new OutboxStore(tables);
    const [expired] = await store.claim('expired', 0, 1000);
    expect(await store.claim('current', 60_000, 1000)).toHaveLength(1);
    await store.settle('expired', new Map([[expired!, { kind: 'release' }]]));
    await app.sql("INSERT INTO muster.outbox (capability) VALUES ('note')");
    expect(await store.claim('third', 60_000, 1000)).toEqual([]);
    await close();
  });
});
