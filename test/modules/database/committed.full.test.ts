// A committed task exists for every process and method, before and without the relay.
import { types } from 'node:util';
import type { PoolClient } from 'pg';
import type { Client } from '../../../src/app/client/client.js';
import { storeReader } from '../../../src/app/stores.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { createClient, type HttpClient } from '../../../src/interfaces/client/index.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { explain } from '../../../src/modules/views/why/read.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { describeWithPostgres } from '../../support/postgres.js';
import { type Application, application } from './application.js';

/** Each resolves to a truthy value for a task that awaits approval. */
const OF_BOTH_CLIENTS: Record<string, (client: HttpClient, id: string) => Promise<unknown>> = {
  task: (client, id) => client.task(id),
  runState: (client, id) => client.runState(id),
  cancel: (client, id) => client.cancel(id),
  cancelTree: (client, id) => client.cancel(id, { tree: true }),
  cancelRun: (client, id) => client.cancelRun(id),
  setPriority: (client, id) => client.setPriority(id, 'P0'),
  approve: (client, id) => client.approve(id),
  refuse: (client, id) => client.refuse(id, { reason: 'no' }),
  streamToken: (client, id) => client.streamToken(id),
  send: (client, id) => client.workflows.send(id, 'paid'),
  post: (client, id) => client.workflows.post(id, 'notes'),
  parent: (client, parent) => client.submit('echo', 1, { parent }),
  after: (client, id) => client.submit('echo', 1, { after: [id] }),
  outcome: (client, id) => Promise.all([client.outcome(id), client.cancel(id)]),
  runOutcome: (client, id) => Promise.all([client.runOutcome(id), client.cancel(id)]),
  stream: (client, id) => Promise.all([client.stream(id).next(), client.cancel(id)]),
};
const OF_THE_SDK: Record<string, (client: Client, id: string) => Promise<unknown>> = {
  tree: (client, id) => client.tree(id),
  logs: (client, id) => client.logs(id).next(),
  costs: (client, root) => client.costs({ root }),
  tasks: async (client, run) => (await client.tasks({ run }))[0],
  budget: (client, id) => client.budgets.get(id),
  artifacts: (client, id) => client.artifacts.list(id),
};

describeWithPostgres('a committed task', () => {
  let app: Application;
  /** It cannot read the application's database, and neither can the API. */
  let other: Client;
  let http: Caller;
  let light: HttpClient;
  let letters: DeadLetters;
  const letterOf = async (id: string) =>
    (await eventually(
      async () => (await letters.select({})).find((one) => one.source === 'outbox' && one.message_id === id),
      Boolean,
    ))!;
  /** The relay leaves the row alone for `wait`. */
  const commit = (id: string, wait: string, options: object = {}, name = 'echo') =>
    app.sql(
      `INSERT INTO muster.outbox (id, capability, parameters, options, retry_at)
       VALUES ($1, $2, '"input"', $3, now() + $4::interval)`,
      [id, name, options, wait],
    );

  beforeAll(async () => {
    app = await application();
    const { w } = app;
    await w.manager();
    other = await w.connect('other', { MUSTER_OUTBOX_URL: undefined });
    http = await serving(other);
    light = createClient({ url: http.api.url });
    letters = await DeadLetters.of(w.client.instance, 'test');
    const collect = workflow('collect', async (_, flow) => {
      const notes = flow.inbox('notes');
      return [await flow.event('paid'), await notes.receive(), await notes.receive()];
    });
    const pay = capability('pay').handle(async (_, { id, client }) => {
      await app.sql(`INSERT INTO muster.outbox (id, capability, options, origin) VALUES ('card', 'echo', '[]', $1)`, [
        { parent: id },
      ]);
      return client.result('card').catch(() => 'paid by debit');
    });
    await w.join('worker', [capability('echo').handle((input) => input), collect, pay], { concurrency: 4 });
  });
  afterAll(async () => {
    await http.stop();
    await app.close();
  });

  test.each(['sdk', 'light'])('is found by every method of the %s client', async (kind) => {
    const calls = Object.entries({ ...OF_BOTH_CLIENTS, ...(kind === 'sdk' && OF_THE_SDK) });
    const found = await Promise.all(
      calls.map(async ([name, call]) => {
        await commit(`${kind}-${name}`, '300 ms', { constraints: { requires_approval: true } });
        return [name, await call((kind === 'sdk' ? other : light) as never, `${kind}-${name}`).then(Boolean, String)];
      }),
    );
    expect(found).toEqual(calls.map(([name]) => [name, true]));
  });

  test('is told from an unknown id while it waits, and is hidden from other tenants', async () => {
    await commit('waits', '1 hour', { tenant: 'acme' });
    await expect(other.result('unknown')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
    await expect(light.result('unknown')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
    expect(await other.task('unknown')).toBeUndefined();
    const locate = (tenant: string) =>
      eventually(
        () => other.instance.pendingTasks.locate('waits', { tenants: [tenant] }),
        (where) => where !== 'undecided',
      );
    expect([await locate('acme'), await locate('zeta')]).toEqual(['outbox', 'nowhere']);
    await app.sql("DELETE FROM muster.outbox WHERE id = 'waits'");
  });

  test.each([
    ['long-number', '{"order": 1234567890123456789}', '{"tenant": "acme"}', 'more digits'],
    ['repeated-field', '{"order": 1, "order": 2}', '{"tenant": "acme"}', 'twice'],
    ['wrong-label', '{}', '{"tenant": "acme", "labels": {"order": 42}}', 'labels'],
  ])('is dead if its row is rejected (%s), until a valid row replaces it', async (id, parameters, options, problem) => {
    await app.sql("INSERT INTO muster.outbox (id, capability, parameters, options) VALUES ($1, 'echo', $2, $3)", [
      id,
      parameters,
      options,
    ]);
    expect(await light.outcome(id)).toMatchObject({
      status: 'dead',
      error: { message: expect.stringContaining(problem) },
    });
    const letter = await letterOf(id);
    expect(letter.capability).toBe('echo');
    expect(await other.task(id)).toMatchObject({ capability: 'echo', tenant: 'acme' });
    expect(app.w.seen('task.dead')).toContainEqual(expect.objectContaining({ task: id }));
    for (const filter of [{ task: id }, { ids: [letter.id] }])
      expect(await letters.replay({ filter })).toMatchObject({ redriven: 0 });
    await commit(id, '0 s', { tenant: 'acme' });
    await app.drained();
    expect(await other.result(id)).toBe('input');
  });

  test('leaves the key of a rejected row to a corrected submission', async () => {
    const options = { idempotencyKey: 'corrected' };
    const { id } = await app.inTransaction((transaction) =>
      other.submit('echo', 1, { ...options, transaction, parent: 'gone' }),
    );
    await letterOf(id);
    expect(await other.result(await other.submit('echo', 2, options))).toBe(2);
  });

  test("may have a field '__proto__' in its input", async () => {
    const input = JSON.parse('{"headers":{"__proto__":1}}');
    const task = await app.inTransaction((transaction) => other.submit('echo', input, { transaction }));
    expect(await other.outcome(task)).toMatchObject({ status: 'completed' });
  });

  test('keeps the values that an adapter holds', async () => {
    const database = (work: (tx: { query: PoolClient['query']; at: Date }) => Promise<unknown>) =>
      app.inTransaction((client) => work({ query: client.query.bind(client), at: new Date(0) }));
    expect(await other.transaction(database, 'values', async ({ at }) => types.isDate(at))).toBe(true);
  });

  test('is not replayed from a rejected row once its handler has continued without it', async () => {
    expect(await other.result(await other.submit('pay'))).toBe('paid by debit');
    const { refused } = await letters.replay({ filter: { ids: [(await letterOf('card')).id] } });
    expect(refused).toMatchObject([{ code: 'SUPERSEDED' }]);
  });

  test('receives the committed events and messages, in order, even if they reach the relay first', async () => {
    await commit('order', '300 ms', {}, 'collect');
    for (const end of ['ROLLBACK', 'COMMIT'] as const)
      await app.inTransaction(async (transaction) => {
        await other.workflows.send('order', 'paid', end, { transaction });
        for (const n of [1, 2]) await other.workflows.post('order', 'notes', `${end} ${n}`, { transaction });
      }, end);
    expect(await other.result('order')).toEqual(['COMMIT', 'COMMIT 1', 'COMMIT 2']);
  });

  test.each(['TABLE muster.outbox', 'TABLE muster.transactions', 'SCHEMA "PREFIX" CASCADE'])(
    'starts after DROP %s',
    async (what) => {
      await app.drained();
      // The relay may win a deadlock with the DROP.
      await eventually(
        () => app.sql(`DROP ${what.replace('PREFIX', app.w.prefix)}`).then(() => true, String),
        (done) => done === true,
      );
      await eventually(
        () =>
          app.sql(
            "SELECT WHERE to_regclass('muster.outbox') IS NOT NULL AND to_regclass('muster.transactions') IS NOT NULL",
          ),
        (rows) => rows.length > 0,
      );
      const id = await other.transaction(
        app.pool,
        what,
        async (transaction) => (await other.submit('echo', 7, { transaction })).id,
      );
      expect(await other.result(id)).toBe(7);
    },
  );

  test('can be awaited while no relay runs', async () => {
    await app.drained();
    await app.w.stopManagers();
    await commit('stopped', '0 s');
    const results = Promise.all([other.result('stopped'), light.result('stopped')]);
    const { client } = app.w;
    const [why, response, unknown] = await Promise.all([
      explain(storeReader(client.instance), 'stopped'),
      fetch(`${http.api.url}/api/v1/tasks/stopped/result`),
      client.task('unknown'),
      expect(other.cancel('stopped')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' }),
      expect(client.task('stopped')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' }),
    ]);
    expect([why.sentence, response.status, unknown]).toEqual([expect.stringContaining('Committed'), 202, undefined]);
    await app.w.manager({ MUSTER_OUTBOX_URL: app.url.replace('127.0.0.1', 'localhost') });
    expect(await results).toEqual(['input', 'input']);
    // The new address leads to the same outbox.
    await expect(other.result('unknown')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
  });
});
