// Writers, relays and agents that are killed just before and after each of their commits.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { keysFor } from '../../../src/app/catalog.js';
import type { TopicEvent } from '../../../src/core/messaging/events/topics.js';
import { capability } from '../../../src/core/worker/capability.js';
import { killPythons, spawnPython, startAgent } from '../../python/support.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { type Application, application } from './application.js';
import { booking, type Victim } from './victim.js';

const WHEN = ['before', 'after'] as const;

describeWithPostgres('a killed process', () => {
  let app: Application;
  const ran: unknown[] = [];

  beforeAll(async () => {
    app = await application({
      MUSTER_LEASE_MS: 4000,
      MUSTER_POSTGRES_URL: await postgresUrl(),
      MUSTER_ARCHIVE_AFTER_MS: 1000,
    });
    await app.w.join(
      'worker',
      capability('note').handle((input) => void ran.push(input)),
    );
    // Creates the tables.
    await app.w.manager();
    await app.w.stopManagers();
  });
  afterEach(async () => {
    await app.w.stopManagers();
    ran.length = 0;
  });
  afterAll(() => app.close());

  /** Resolves to the pid of the victim, once it has killed itself. */
  async function kill(role: Victim['role'], when: Victim['when']): Promise<number | undefined> {
    const victim: Victim = { role, when, url: app.url, settings: app.w.settings };
    const execArgv = ['-r', join(__dirname, '../../support/register.cjs')];
    const child = fork(join(__dirname, 'victim.ts'), [JSON.stringify(victim)], { execArgv, env: process.env });
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    return child.pid;
  }

  async function expectToHaveRun(inputs: unknown[]): Promise<void> {
    const { client } = app.w;
    await app.drained();
    await Promise.all((await client.tasks({ capability: 'note' })).map(({ id }) => client.outcome(id)));
    expect(ran).toEqual(inputs);
  }

  test('a writer starts its task only if it has committed', async () => {
    await Promise.all(WHEN.map((when) => kill('writer', when)));
    await app.w.manager();
    await expectToHaveRun(['writer after']);
  });

  test.each(WHEN)('a relay that dies %s a submission leaves its tasks to run once, in order', async (when) => {
    const victim = await app.w.spawnManager({ crash: { at: 'script submit', when, how: 'kill', nth: 2 } });
    await app.sql(
      "INSERT INTO muster.outbox (capability, parameters, order_key) SELECT 'note', to_json(n), 'k' FROM generate_series(1, 4) AS n",
    );
    await victim.gone;
    expect(await app.sql('SELECT id FROM muster.outbox')).toHaveLength(4);
    await app.w.manager();
    await expectToHaveRun([1, 2, 3, 4]);
  });

  test('a row is not submitted again after its task has been archived', async () => {
    const { w } = app;
    const victim = await w.spawnManager({ crash: { at: 'script submit', when: 'after', how: 'kill' } });
    const task = await app.inTransaction((transaction) => w.client.submit('note', 'archived', { transaction }));
    await victim.gone;
    const isInRedis = () => w.redis.exists(keysFor(w.keyPrefix).task(task.id));
    expect(await isInRedis()).toBe(1);
    await w.manager({ MUSTER_OUTBOX_URL: '' });
    await w.client.result(task);
    await eventually(isInRedis, (count) => count === 0);
    expect(await app.sql('SELECT id FROM muster.outbox')).toEqual([{ id: task.id }]);
    await w.manager();
    await expectToHaveRun(['archived']);
    expect(w.seen('message.malformed')).toEqual([]);
  });

  test('a paused relay that resumes after another has taken over repeats nothing', async () => {
    const victim = await app.w.spawnManager({ crash: { at: 'script submit', when: 'before', how: 'pause', nth: 2 } });
    await app.sql(
      "INSERT INTO muster.outbox (capability, parameters, order_key) SELECT 'note', to_json(n), 'p' FROM generate_series(1, 4) AS n",
    );
    await eventually(
      () => app.sql('SELECT FROM muster.outbox WHERE claimed_by IS NOT NULL'),
      (rows) => rows.length > 0,
    );
    await app.w.manager();
    await app.drained();
    victim.signal('SIGCONT');
    await victim.stop();
    await expectToHaveRun([1, 2, 3, 4]);
  });

  test('a relay that dies after it has published an event leaves a copy with the same id', async () => {
    const { client } = app.w;
    const heard: TopicEvent[] = [];
    await client.subscribe('order.paid', (event) => void heard.push(event));
    await app.sql(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN OLD; END $$;
      CREATE TRIGGER hold BEFORE DELETE ON muster.outbox FOR EACH ROW EXECUTE FUNCTION hold()`);
    const victim = await app.w.spawnManager();
    await app.inTransaction(async (holder) => {
      await holder.query('SELECT pg_advisory_xact_lock(1)');
      await app.inTransaction((transaction) => client.publish('order.paid', 1, { transaction }));
      const deleting = "FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'";
      await eventually(
        () => app.sql(`SELECT ${deleting}`),
        (rows) => rows.length > 0,
      );
      await victim.kill();
      await app.sql(`SELECT pg_terminate_backend(pid, 5000) ${deleting}`);
    });
    await app.w.manager();
    await eventually(
      () => heard.length,
      (length) => length === 2,
    );
    expect(heard.map(({ id }) => id)).toEqual([expect.any(String), heard[0]!.id]);
  });

  test.each(WHEN)('an agent that dies %s the commit of a step leaves one write', async (when) => {
    const { w } = app;
    await w.manager();
    const task = await w.client.submit('enter', `step ${when}`);
    const pid = await kill('agent', when);
    const rescuer = await w.join(
      'rescuer',
      booking((work) => app.inTransaction(work)),
    );
    expect(await w.client.result(task)).toBe(when === 'after' ? pid : process.pid);
    expect(await app.entries(`step ${when}`)).toHaveLength(1);
    await rescuer.stop();
  });

  test.each(WHEN)('a Python agent that dies %s the commit of a step leaves one write', async (when) => {
    const { w } = app;
    await w.manager();
    const http = await serving(await w.connect('api'));
    const options = (env = {}) => ({ api: http.api.url, env: { SHOP_URL: app.url, MUSTER_PREFIX: w.prefix, ...env } });
    try {
      const task = await w.client.submit('book', { text: `python ${when}` });
      const victim = await spawnPython(['agents/bookings.py'], options({ DIES: when }));
      expect(await victim.exited).toBeNull();
      await startAgent('bookings.py', options());
      expect(await w.client.result(task)).toEqual(["Decimal('1.10')", when === 'after']);
      expect(await app.entries(`python ${when}`)).toHaveLength(1);
    } finally {
      await killPythons();
      await http.stop();
    }
  });
});
