// With their roles in PostgreSQL, agents and managers do what they do with a single login.
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { PostgresWorkflowStore } from '../../src/core/workflows/histories/postgres-store.js';
import { type Client, workflow } from '../../src/index.js';
import { PostgresConversationStore } from '../../src/integrations/chat/conversations/postgres-store.js';
import { PostgresGraphStore } from '../../src/integrations/langgraph/graphs/postgres-store.js';
import { DeadLetters } from '../../src/modules/dead-letters/dead-letters.js';
import { testWorkflowStore } from '../core/workflows/histories/store.suite.js';
import { addAnswered, named } from '../integrations/chat/conversations/stored.js';
import { RETENTION_MS, testGraphStore } from '../integrations/langgraph/graphs/store.suite.js';
import { failing, offers } from '../modules/storage/archive/work.js';
import { loadSnapshot } from '../modules/storage/recovery/snapshots.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres } from '../support/postgres.js';
import { type World, world } from '../support/world.js';
import { RoleDatabase } from './role-database.js';

describeWithPostgres("the stores with an agent's role", () => {
  let db: RoleDatabase;
  beforeAll(async () => {
    db = await RoleDatabase.create();
    await db.apply();
  });
  afterAll(() => db.drop());

  /** Closing it empties `table`, and what refers to it. */
  function open(table: string, column: string) {
    const [postgres, clock] = [db.as('pool.web'), new ManualClock()];
    const from = `FROM ${postgres.schema}.${table}`;
    return {
      postgres,
      now: () => clock.now(),
      pass: (ms: number) => clock.advance(ms),
      stored: async () => (await postgres.query<{ id: string }>(`SELECT ${column} AS id ${from}`)).map(({ id }) => id),
      close: () => postgres.query(`DELETE ${from}`).then(() => postgres.close()),
    };
  }

  describe('workflows', () =>
    testWorkflowStore(async () => {
      const opened = open('workflows', 'id');
      return { ...opened, store: new PostgresWorkflowStore(opened.postgres, { now: opened.now }) };
    }));

  describe('graphs', () =>
    testGraphStore(async () => {
      const opened = open('graph_threads', 'thread');
      return {
        ...opened,
        store: new PostgresGraphStore(opened.postgres, { retentionMs: RETENTION_MS, now: opened.now }),
      };
    }));

  it('stores, reads and deletes a conversation', async () => {
    const store = new PostgresConversationStore(db.as('pool.web'), () => undefined);
    const name = named('one');
    await addAnswered(store, name, 'a');
    await addAnswered(store, name, 'b');
    expect(await store.turns(name.id, { limit: 10 })).toHaveLength(2);
    expect(await store.delete(name.id)).toBe(true);
  });
});

describeWithPostgres('a fleet with roles', () => {
  let db: RoleDatabase;
  let w: World;
  let client: Client;
  let steps = 0;
  const waits = workflow('waits', async (_, flow) => {
    await flow.step('count', () => ++steps);
    return flow.event('go');
  });
  const startManager = () => w.manager({ MUSTER_POSTGRES_URL: db.urlOf('manager'), MUSTER_ARCHIVE_AFTER_MS: 1000 });
  const rows = (from: string) => db.as('operator').query(`SELECT FROM "${w.prefix}".${from}`);

  beforeAll(async () => {
    db = await RoleDatabase.create();
    await db.apply();
    w = await world({ prefix: db.prefix, settings: { MUSTER_POSTGRES_URL: db.urlOf('pool.web') } });
    client = w.client;
    await startManager();
    await w.join('web-1', [...offers, waits]);
  });
  afterAll(async () => {
    await w.close();
    await db.drop();
  });
  afterEach(() => expect(w.seen('loop.failed', ({ error }) => error.includes('denied'))).toEqual([]));

  it('runs a workflow with a budget, and reads it from the archive', async () => {
    const task = await client.submit('parent', { children: 1, text: 'a' }, { budget: { usd: 5 } });
    expect(await client.result(task)).toEqual([{ text: 'a' }]);
    expect(await rows('charges')).toHaveLength(2);
    await eventually(
      () => w.redis.exists(`${w.keyPrefix}:task:${task.id}`),
      (count) => count === 0,
    );
    expect(await client.result(task)).toEqual([{ text: 'a' }]);
    expect((await client.budgets.get(task)).spent).toEqual({ usd: 0.75 });
  });

  it('runs an archived dead task again', async () => {
    failing.add('broken');
    const task = await client.submit('flaky', { name: 'broken' }, { retry: { max_attempts: 1 } });
    await eventually(
      () => w.redis.exists(`${w.keyPrefix}:task:${task.id}`),
      (count) => count === 0,
    );
    failing.clear();
    await (await DeadLetters.of(client.instance)).replay({ filter: {} });
    expect(await client.result(task)).toBe('broken');
  });

  it("keeps an agent's change of a limit and its workflow through a loss of Redis, once a manager runs", async () => {
    const task = await client.submit('waits', {});
    await w.until('task.suspended', { task: task.id });
    await client.limits.set('provider', { concurrency: 3 });
    expect(await rows("configuration WHERE name = 'provider'")).toHaveLength(1);
    await w.stopManagers();
    await loadSnapshot(w, []);
    const sent = client.workflows.send(task.id, 'go', 'done');
    await startManager();
    await sent;
    expect(await client.result(task)).toBe('done');
    expect(steps).toBe(1);
    expect(await client.limits.get('provider')).toMatchObject({ concurrency: 3 });
  });
});
