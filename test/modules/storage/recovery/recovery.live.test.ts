// Redis is emptied, or returns to a random earlier moment. What has ended in PostgreSQL has ended, and no effect repeats.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { capability, NonRetryableError, workflow } from 'muster';
import { metricsOf } from '../../../../src/app/telemetry/metrics-endpoint.js';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { purge } from '../../../../src/modules/storage/retention/purge.js';
import { readProblems } from '../../../../src/modules/views/overview/problems.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';
import { TcpProxy } from '../../../support/tcp-proxy.js';
import { type Settings, type World, world } from '../../../support/world.js';
import { archiveAll } from '../archive/work.js';
import { loadSnapshot, type Snapshot, takeSnapshot } from './snapshots.js';

jest.setTimeout(90_000);

const FATES = ['completed', 'dead', 'cancelled', 'waiting'] as const;

describeWithPostgres('the recovery', () => {
  let w: World;
  let effects: Record<string, string[]>;
  let onEffect: (effect: string) => unknown;
  const record = async (name: string, effect: string): Promise<null> => {
    await onEffect(effect);
    effects[name] = [...(effects[name] ?? []), effect];
    return null;
  };
  const offers = [
    workflow('order', async ({ name }: { name: string }, flow) => {
      await flow.step('book', () => record(name, 'book'), { undo: () => record(name, 'unbook') });
      await flow.task('charge', 'charge', { name }, { undo: () => record(name, 'refund') });
      if ((await flow.event('fate')) === 'dead') throw new NonRetryableError('Sold out');
      await flow.step('ship', () => record(name, 'ship'));
      return `shipped ${name}`;
    }),
    workflow('append', (input, flow) => flow.step('append', () => record('log', String(Object(input).n)))),
    capability('charge').handle((input) => record(Object(input).name, 'charge')),
  ];

  async function open(settings: Settings = {}): Promise<void> {
    effects = {};
    onEffect = () => undefined;
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl(), ...settings } });
    await w.manager();
    await recovered();
  }
  afterEach(() => w.close());

  const recovered = () => eventually(() => w.client.instance.ports.recovery!.isComplete(), Boolean);
  const submit = (name: string) => w.client.submit('order', { name }, { idempotencyKey: name, tenant: 'acme' });
  const waitsForFate = (id: string) =>
    eventually(
      () => w.client.task(id),
      (task) => task?.waiting_for.includes('#event:fate') === true,
    );
  const checks = async () =>
    (await readProblems(w.client.instance.ports, w.client.instance.config)).map(({ check }) => check);

  const snapshot = () => takeSnapshot(w);
  const replaceRedis = (data: Snapshot = []) => loadSnapshot(w, data);

  it.each(testSeeds(caseCount(3)))('keeps every end, and repeats no effect (seed %i)', async (seed) => {
    const chance = new Chance(seed);
    await open();
    const snapshots: Snapshot[] = [];
    onEffect = async () => snapshots.push(await snapshot());
    const agent = await w.join('ann', offers, { concurrency: 8 });
    const place = async (fate: (typeof FATES)[number], name: string) => {
      const { id } = await submit(name);
      await waitsForFate(id);
      if (fate === 'cancelled') await w.client.cancel(id);
      else if (fate !== 'waiting') await w.client.workflows.send(id, 'fate', fate);
      if (fate !== 'waiting') await w.client.result(`${id}.undo-1`);
      return { id, name, fate };
    };
    const early = await Promise.all(FATES.map((fate) => place(fate, `early ${fate}`)));
    await archiveAll(w);
    const orders = [...early, ...(await Promise.all(FATES.map((fate) => place(fate, `late ${fate}`))))];
    await agent.stop();
    onEffect = () => undefined;

    const half = snapshots.length / 2;
    const losses = [[], chance.one(snapshots.slice(0, half)), chance.one(snapshots.slice(half))];
    for (const data of losses.flatMap((loss) => [loss, 'restart' as const])) {
      await replaceRedis(data === 'restart' ? await snapshot() : data);
      for (const { id, name, fate } of orders) {
        await submit(name);
        const end = fate === 'completed' ? { status: fate, result: `shipped ${name}` } : { status: fate };
        expect(await w.client.task(id)).toMatchObject({
          parameters: { name },
          tenant: 'acme',
          ...(fate !== 'waiting' && end),
        });
      }
      await recovered();
    }
    expect(await checks()).toEqual(['store loss']);

    await w.join('bob', offers);
    for (const { id } of orders.filter(({ fate }) => fate === 'waiting'))
      await w.client.workflows.send(id, 'fate', 'completed');
    await eventually(
      () => w.client.tasks({ limit: 100 }),
      (tasks) => tasks.every(({ finished_at }) => finished_at !== undefined),
    );
    const expected = orders.map(({ name, fate }) => [
      name,
      ['book', 'charge', ...(fate === 'dead' || fate === 'cancelled' ? ['refund', 'unbook'] : ['ship'])],
    ]);
    expect(effects).toEqual(Object.fromEntries(expected));
  });

  it('keeps an order key in order, although the first manager stops during the pass', async () => {
    await open();
    const numbers = Array.from({ length: 30 }, (_, n) => String(n));
    const { tasks } = await w.client.run({
      tasks: numbers.map((n) => ({ key: `n${n}`, capability: 'append', parameters: { n }, order_key: 'log' })),
    });
    await replaceRedis();
    await w.until('workflow.recovered');
    await w.stopManagers();
    await w.manager();
    await w.join('ann', offers);
    await Promise.all(tasks.map((id) => w.client.result(id)));
    expect(effects.log).toEqual(numbers);
  });

  it('keeps the order of workflows that were submitted separately with one order key', async () => {
    await open();
    const numbers = Array.from({ length: 8 }, (_, n) => String(n));
    const ids: string[] = [];
    // Ids that are derived from keys do not sort by time.
    for (const n of numbers)
      ids.push((await w.client.submit('append', { n }, { orderKey: 'log', idempotencyKey: n })).id);
    await replaceRedis();
    await w.until('workflow.recovered');
    await recovered();
    await w.join('ann', offers);
    await Promise.all(ids.map((id) => w.client.result(id)));
    expect(effects.log).toEqual(numbers);
  });

  it('exports a loss and an outage under the labels that the alerts select', async () => {
    const proxy = await TcpProxy.start(await postgresUrl());
    await open({ MUSTER_POSTGRES_URL: proxy.url });
    await replaceRedis();
    await w.until('store.recovered');
    await w.stopManagers();
    proxy.refuse(true);
    proxy.cut();
    const metrics = await metricsOf((await w.manager()).instance);
    const alerts = readFileSync(join(__dirname, '../../../../deploy/prometheus/rules/alerts.yml'), 'utf8');
    const selected = alerts.match(/muster_problems\{check="[^"]+"\}/g)!;
    expect(selected).toHaveLength(2);
    await eventually(metrics.metrics, (text) => selected.every((series) => text.includes(`${series} 1`)));
    await proxy.stop();
  });

  it('holds the work that a purge has deleted since the snapshot, and no other', async () => {
    await open();
    const ann = await w.join('ann', offers);
    const waiting = await submit('waiting');
    await waitsForFate(waiting.id);
    const gated = { requiresApproval: true };
    const plain = await w.client.submit('charge', { name: 'plain' }, gated);
    const queued = await w.client.submit('append', { n: 1 }, gated);
    await ann.stop();
    const bob = await w.join('bob', offers[0]!);
    const alive = await submit('alive');
    await w.until('task.suspended', { task: alive.id });
    const data = await snapshot();
    await bob.stop();

    await w.client.approve(plain);
    await w.client.approve(queued);
    await w.client.workflows.send(waiting, 'fate', 'completed');
    const cat = await w.join('cat', offers);
    await Promise.all([plain.id, queued.id, `${waiting.id}.undo-1`].map((id) => w.client.result(id)));
    await waitsForFate(alive.id);
    await cat.stop();
    const later = await w.client.submit('charge', { name: 'later' });
    await purge(w.client.instance, { before: { ageMs: 0 }, dryRun: false });
    await replaceRedis(await snapshot());
    await recovered();
    expect(await w.client.task(later)).not.toHaveProperty('finished_at');

    await replaceRedis(data);
    await recovered();
    for (const task of [waiting, plain, queued])
      expect(await w.client.task(task)).toMatchObject({ status: 'dead', error: { code: 'HISTORY_DELETED' } });
    await w.join('dan', offers);
    await w.client.workflows.send(alive, 'fate', 'completed');
    expect(await w.client.result(alive)).toBe('shipped alive');
    const shipped = ['book', 'charge', 'ship'];
    expect(effects).toMatchObject({ waiting: shipped, alive: shipped, plain: ['charge'], log: ['1'] });
  });

  it('holds a plain task of a snapshot that is older than the retention period', async () => {
    await open({ MUSTER_RETENTION_MS: 1000 });
    const task = await w.client.submit('charge', { name: 'plain' }, { requiresApproval: true });
    const data = await snapshot();
    const { ports } = w.client.instance;
    const savedAt = await ports.schedules.now();
    await eventually(
      () => ports.recoveries![0]!.forgottenUntil(),
      (until) => until > savedAt,
    );
    await w.stopManagers();
    await ports.workflows.delete(task.id);
    await replaceRedis(data);
    await w.manager();
    await recovered();
    expect(await w.client.task(task)).toMatchObject({ status: 'dead', error: { code: 'HISTORY_DELETED' } });
  });

  it.each(['a caller', 'the store'])('keeps a completion that a pass has missed, if %s cancels it', async (by) => {
    await open();
    const { instance } = w.client;
    await w.join('ann', offers);
    const { id } = await submit('one');
    await waitsForFate(id);
    const data = await snapshot();
    await w.client.workflows.send(id, 'fate', 'completed');
    await w.client.result(`${id}.undo-1`);
    await w.stopManagers();
    await replaceRedis(data);
    const store = instance.ports.recoveries![0]!;
    const done = { stage: 'done', cursor: '', checked: 0 } as const;
    await eventually(async () => store.hold((await store.check()).pass, 'test', 0, done), Boolean);
    if (by === 'a caller') {
      expect(await w.client.cancel(id)).toMatchObject({ cancelled: false, state: 'completed' });
      expect(await w.client.result(id)).toBe('shipped one');
    } else {
      const { released } = Object(await instance.ports.tasks.cancel(id, { state: 'cancelled', reason: 'refused' }));
      await instance.taskCommands.dispatchReleased(released);
    }
    await w.manager();
    await w.client.result(`${id}.undo-1`);
    expect(effects.one).toEqual(['book', 'charge', 'ship']);
  });

  it('compensates a workflow that was cancelled between storing its result and completing', async () => {
    await open();
    await replaceRedis();
    await recovered();
    const { instance } = w.client;
    await w.join('ann', offers);
    const { id } = await submit('one');
    await waitsForFate(id);
    const { workflows } = instance.ports;
    await workflows.submissions!.saveResult(id, (await workflows.find(id))!.token, '{"output":"shipped"}');
    const { released } = Object(await instance.ports.tasks.cancel(id, { state: 'cancelled', reason: 'refused' }));
    const ended = { as: 'completed', at: await instance.ports.schedules.now() } as const;
    await workflows.write(id, { set: { status: 'completed', ended } });
    await instance.taskCommands.dispatchReleased(released);
    await w.client.result(`${id}.undo-1`);
    expect(effects.one).toEqual(['book', 'charge', 'refund', 'unbook']);
  });

  it.each(['emptied', 'rewound'])('lets a healthy agent finish its undo if Redis is %s', async (loss) => {
    await open({ MUSTER_LEASE_MS: 3000 });
    await w.join('ann', offers, { concurrency: 4 });
    const { id } = await submit('one');
    await waitsForFate(id);
    const data = loss === 'emptied' ? [] : await snapshot();
    const resume = await new Promise<() => void>((resolve) => {
      onEffect = (effect) => effect === 'unbook' && new Promise<void>((resume) => resolve(resume));
      void w.client.workflows.send(id, 'fate', 'dead');
    });
    onEffect = () => undefined;
    await replaceRedis(data);
    await eventually(
      () => w.seen('task.started', { task: `${id}.undo-1` }),
      ({ length }) => length >= 2,
    );
    resume();
    await w.client.result(`${id}.undo-1`);
    expect(effects.one).toEqual(['book', 'charge', 'refund', 'unbook']);
  });

  it('begins if the same Redis process returns to older data', async () => {
    await open();
    await w.stopManagers();
    const recovery = w.client.instance.ports.recoveries![0]!;
    const readBeat = () => w.redis.hget(`${w.keyPrefix}:waiters:#recovery`, 'beat');
    const older = await snapshot();
    const olderBeat = await readBeat();
    await eventually(
      () => recovery.check().then(readBeat),
      (beat) => beat !== olderBeat,
    );
    expect(await recovery.check()).toMatchObject({ stage: 'done', loss: undefined });
    await loadSnapshot(w, older, { isFailover: false });
    expect(await recovery.check()).toMatchObject({ stage: 'configuration', loss: { cause: 'rewound' } });
  });

  it('keeps a dead letter discarded', async () => {
    await open();
    await w.join('ann', offers);
    const { id } = await submit('one');
    await w.client.workflows.send(id, 'fate', 'dead');
    await w.until('letter.kept');
    const data = await snapshot();
    const { instance } = w.client;
    const { discarded } = await (await DeadLetters.of(instance, 'test')).discard({ until: Date.now() }, 'obsolete');
    expect(discarded).toHaveLength(1);
    await instance.ports.journal.drain();
    await replaceRedis(data);
    await recovered();
    expect(await instance.ports.letters.find(discarded[0]!)).toBeUndefined();
  });

  it('lists the loss of commits in PostgreSQL as a problem', async () => {
    await open();
    await w.stopManagers();
    const { postgres, database, recoveries } = w.client.instance.ports;
    await recoveries![0]!.check();
    await database!.beat();
    await database!.beat();
    expect(await checks()).toEqual([]);
    await postgres!.query(`UPDATE ${postgres!.schema}.installation SET beat = 0`);
    await w.manager();
    await eventually(checks, (found) => found.includes('database loss'));
  });

  it('says that an approval has taken effect although PostgreSQL is down', async () => {
    const proxy = await TcpProxy.start(await postgresUrl());
    await open({ MUSTER_POSTGRES_URL: proxy.url });
    await w.join('ann', offers);
    const task = await w.client.submit('append', { n: 1 }, { requiresApproval: true });
    proxy.refuse(true);
    proxy.cut();
    await expect(w.client.approve(task)).rejects.toThrow('has taken effect');
    proxy.refuse(false);
    await w.client.result(task.id);
    await proxy.stop();
  });

  it('reads no API key after a restart until PostgreSQL can say which were revoked', async () => {
    const proxy = await TcpProxy.start(await postgresUrl());
    await open({ MUSTER_POSTGRES_URL: proxy.url });
    const { apiKeys } = w.client.instance.ports;
    proxy.refuse(true);
    proxy.cut();
    expect(await apiKeys.list()).toEqual([]);
    await replaceRedis(await snapshot());
    await expect(apiKeys.list()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    proxy.refuse(false);
    await recovered();
    expect(await apiKeys.list()).toEqual([]);
    await proxy.stop();
  });

  it('holds nothing after a long stop that has lost nothing', async () => {
    await open({ MUSTER_RETENTION_MS: 1000 });
    const task = await w.client.submit('charge', { name: 'plain' }, { requiresApproval: true });
    const { schedules, recoveries, workflows } = w.client.instance.ports;
    const isPast = (read: () => Promise<number>, time: number) => eventually(read, (now) => now > time);
    await isPast(() => recoveries![0]!.forgottenUntil(), await schedules.now());
    await w.stopManagers();
    await workflows.delete(task.id);
    const data = await snapshot();
    await isPast(() => schedules.now(), (await schedules.now()) + 1500);
    await replaceRedis(data);
    await w.manager();
    await recovered();
    expect(await w.client.task(task)).toMatchObject({ status: 'blocked' });
  });

  it('stores the journal while its tables are in a publication', async () => {
    await open();
    const { postgres, journal } = w.client.instance.ports;
    await journal.read({ limit: 1 });
    await postgres!.query(`CREATE PUBLICATION ${postgres!.schema} FOR TABLE ${postgres!.schema}.journal_head`);
    await journal.append({ actor: 'ann', action: 'letter.edit', object: 'one', outcome: 'done' });
    expect(await journal.read({ limit: 1, filter: { actor: 'ann' } })).toHaveLength(1);
  });

  it('ends if all work was archived', async () => {
    await open();
    await w.join('ann', offers);
    await w.client.result(await w.client.submit('append', { n: 1 }));
    await archiveAll(w);
    await replaceRedis();
    await recovered();
    expect(await w.client.tasks({ limit: 9 })).toMatchObject([{ status: 'completed' }]);
  });

  it('continues a compensation after its last finished step', async () => {
    await open({ MUSTER_DRAIN_MS: 0, MUSTER_LEASE_MS: 3000 });
    const agent = await w.join('ann', offers);
    const { id } = await submit('one');
    await new Promise<void>((resolve) => {
      onEffect = (effect) => effect === 'unbook' && new Promise(() => resolve());
      void w.client.workflows.send(id, 'fate', 'dead');
    });
    onEffect = () => undefined;
    void agent.stop();
    await replaceRedis();
    await recovered();
    await w.join('bob', offers);
    await w.client.result(`${id}.undo-1`);
    expect(effects.one).toEqual(['book', 'charge', 'refund', 'unbook']);
  });

  it('does not run the queued task of a workflow that was cancelled with its tree', async () => {
    await open();
    await w.join('ann', offers[0]!);
    await (await w.join('bob', offers[2]!)).stop();
    const { id } = await submit('one');
    const { waiting_for: charge } = await w.until('task.suspended', { task: id });
    await w.client.cancel(id, { tree: true });
    await w.client.result(`${id}.undo-1`);
    await replaceRedis();
    await w.join('bob', offers[2]!);
    expect(
      await eventually(
        () => w.client.task(charge),
        (task) => task?.finished_at !== undefined,
      ),
    ).toMatchObject({ status: 'cancelled' });
    expect(effects.one).toEqual(['book', 'unbook']);
  });

  it('leaves workflows queued on an agent with no database, or another one', async () => {
    await open();
    const { postgres } = w.client.instance.ports;
    await postgres!.query(`CREATE DATABASE ${postgres!.schema}`);
    const other = Object.assign(new URL(await postgresUrl()), { pathname: w.prefix }).href;
    await w.join('none', offers, {}, { MUSTER_POSTGRES_URL: undefined });
    await w.join('other', offers, {}, { MUSTER_POSTGRES_URL: other });
    const task = await w.client.submit('append', { n: 1 });
    for (const why of ['has no MUSTER_POSTGRES_URL', 'has none of its data'])
      await w.until('loop.failed', ({ loop, error }) => loop === 'take workflows' && error.includes(why));
    await eventually(checks, (found) => found.includes('PostgreSQL'));
    await w.client.result(await w.client.submit('charge', { name: 'plain' }));
    await w.join('right', offers);
    expect(await w.client.outcome(task)).toMatchObject({
      status: 'completed',
      agent: expect.stringMatching(/^right-/),
    });
  });

  it('refuses the events of a client without the database, unless the workflow began in Redis', async () => {
    effects = {};
    onEffect = () => undefined;
    w = await world({ settings: { MUSTER_POSTGRES_URL: undefined } });
    const earlier = await w.join('earlier', offers);
    const inRedis = await submit('redis');
    await waitsForFate(inRedis.id);
    await earlier.stop();
    const settings = { MUSTER_POSTGRES_URL: await postgresUrl() };
    await w.manager(settings);
    const right = await w.connect('right', settings);
    await eventually(() => right.instance.ports.recovery!.isComplete(), Boolean);
    await w.join('later', offers, {}, settings);
    const inPostgres = await right.submit('order', { name: 'postgres' });
    await waitsForFate(inPostgres.id);

    const refusal = { code: 'STORE_UNAVAILABLE', message: expect.stringContaining('has no MUSTER_POSTGRES_URL') };
    await expect(w.client.workflows.send(inPostgres.id, 'fate')).rejects.toMatchObject(refusal);
    await expect(w.client.workflows.post(inPostgres.id, 'notes')).rejects.toMatchObject(refusal);
    expect(await w.client.workflows.send(inRedis.id, 'fate')).toBe(true);
    expect(await right.workflows.send(inPostgres.id, 'fate')).toBe(true);
    expect(await right.result(inRedis)).toBe('shipped redis');
    expect(await right.result(inPostgres)).toBe('shipped postgres');
  });

  it('runs plain tasks in the slot of a workflow that waits for PostgreSQL, and fails no task', async () => {
    const proxy = await TcpProxy.start(await postgresUrl());
    await open({ MUSTER_POSTGRES_URL: proxy.url });
    const list = capability('list').handle(async (_, { client }) => {
      effects.list = [...(effects.list ?? []), 'list'];
      return (await client.workflows.list()).length;
    });
    await w.join('ann', [...offers, list], { concurrency: 1 });
    const once = { retry: { max_attempts: 1 } };
    const task = await w.client.submit('append', { n: 1 }, { ...once, requiresApproval: true });
    const isStarted = new Promise((resolve) => {
      onEffect = () => new Promise((resume) => resolve(resume));
    });
    await w.client.approve(task);
    const resume = (await isStarted) as () => void;
    onEffect = () => undefined;
    proxy.refuse(true);
    proxy.cut();
    resume();
    const listing = await w.client.submit('list', {}, { retry: { max_attempts: 2 } });
    await eventually(
      () => w.seen('task.put_off', { task: listing.id }),
      ({ length }) => length >= 2,
    );
    await w.client.result(await w.client.submit('charge', { name: 'plain' }));
    expect(await checks()).toEqual(['PostgreSQL']);
    proxy.refuse(false);
    await Promise.all([w.client.result(task), w.client.result(listing)]);
    expect(await w.client.task(listing)).toMatchObject({ failed_attempts: 0 });
    expect(effects).toEqual({ log: ['1'], plain: ['charge'], list: ['list', 'list'] });
    await proxy.stop();
  });
});
