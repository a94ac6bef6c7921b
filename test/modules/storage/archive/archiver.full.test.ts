// Managers archive automatically, apply the retention policy to the archive, and outlast the loss of either server.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { capability } from 'muster';
import { startServices } from '../../../../src/interfaces/local/services.js';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { purge } from '../../../../src/modules/storage/retention/purge.js';
import { deleteKeys } from '../../../support/delete-keys.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, startPostgres } from '../../../support/postgres.js';
import { seedOr } from '../../../support/seeds.js';
import type { World } from '../../../support/world.js';
import { answers, archiveAll, archiveWorld, failing, finishedWork, keysOf, runs, settled } from './work.js';

const SOON = { MUSTER_ARCHIVE_AFTER_MS: 1000 };

describeWithPostgres('the archiver', () => {
  let w: World;
  const closing: (() => unknown)[] = [];
  afterEach(async () => {
    await w.close();
    for (const close of closing.splice(0)) await close();
  });

  const haveLeft = (ids: readonly string[]) =>
    eventually(
      () => keysOf(w, ids),
      (keys) => Object.keys(keys).length === 0,
    );
  const rows = async (table: string): Promise<number> => {
    const { postgres } = w.client.instance.ports;
    return (await postgres!.query(`SELECT FROM ${postgres!.schema}.${table}`)).length;
  };

  it('waits while a process cannot read the archive, and then finds what ended meanwhile', async () => {
    w = await archiveWorld(SOON);
    const other = await w.connect('other', { MUSTER_POSTGRES_URL: undefined });
    await eventually(
      () => w.redis.hget(`${w.keyPrefix}:once:#archived`, '#until'),
      (until) => until === null,
    );
    const { id } = await other.submit('leaf', { text: 'kept' });
    expect(await other.result(id)).toEqual({ text: 'kept' });
    expect(await w.redis.exists(`${w.keyPrefix}:once:#archive-due`)).toBe(0);
    await other.close();
    await haveLeft([id]);
    expect(await w.client.result(id)).toEqual({ text: 'kept' });
  });

  it('leaves a dead task in Redis until it has a dead letter, from which it can be replayed', async () => {
    w = await archiveWorld();
    // Only managers publish dead letters.
    await w.stopManagers();
    failing.add('unpublished');
    const dead = await w.client.submit('flaky', { name: 'unpublished' }, { retry: { max_attempts: 1 } });
    const completed = await w.client.submit('leaf', {});
    await Promise.all([w.client.outcome(dead), w.client.result(completed)]);
    const archived = await archiveAll(w);

    await w.manager();
    await settled(w.client);
    failing.delete('unpublished');
    await (await DeadLetters.of(w.client.instance)).replay({ filter: { task: dead.id } });
    expect(await w.client.result(dead)).toBe('unpublished');
    expect(archived).toBe(1);
  });

  it('lets chunks expire first, and a purge delete the rest, after which the id is free', async () => {
    w = await archiveWorld();
    const submit = () => w.client.submit('parent', { children: 1, text: 'secret' }, { idempotencyKey: 'k' });
    const { id } = await submit();
    await w.client.result(id);
    await archiveAll(w);
    const archive = w.client.instance.ports.archives![0]!;
    await archive.expireChunks(Date.now() + 1000);
    const chunks = (tree: boolean) => w.client.stream(id, { tree }).next();
    for (const tree of [true, false]) await expect(chunks(tree)).rejects.toMatchObject({ code: 'OUTPUT_GONE' });
    expect((await w.client.logs(id, { tree: true }).next()).value).toMatchObject({ message: 'got secret' });
    await submit();
    for (const tree of [true, false]) await expect(chunks(tree)).rejects.toMatchObject({ code: 'OUTPUT_GONE' });
    await archiveAll(w);

    const purged = async (ageMs: number, dryRun = false) =>
      (await purge(w.client.instance, { before: { ageMs }, dryRun })).deleted;
    const size = { runs: 2, tasks: (await w.client.tasks({ root: id })).length };
    expect(await purged(60_000)).toMatchObject({ runs: 0 });
    expect(await purged(0, true)).toMatchObject(size);
    expect(await purged(0)).toMatchObject(size);
    expect(await rows('workflow_log')).toBe(0);
    for (const table of ['trees', 'runs', 'terms', 'chunks']) expect(await rows(`archived_${table}`)).toBe(0);
    expect(
      Object.keys(await w.redis.hgetall(`${w.keyPrefix}:once:#archived`)).filter((field) => field[0] !== '#'),
    ).toEqual([]);
    expect(await w.client.task(id)).toBeUndefined();
  });

  it("keeps a stream with a model's answer as long as its task", async () => {
    w = await archiveWorld(SOON);
    await w.join('writer', [capability('answer').handle((_, { emit }) => emit({ type: 'start-step' }))]);
    const { id } = await w.client.submit('answer', {});
    await w.client.result(id);
    await haveLeft([id]);
    await w.client.instance.ports.archives![0]!.expireChunks(Date.now() + 1000);
    expect((await w.client.stream(id).next()).value).toMatchObject({ data: { type: 'start-step' } });
  });

  it('applies the retention period', async () => {
    w = await archiveWorld({ ...SOON, MUSTER_RETENTION_MS: 5000 });
    const { id } = await w.client.submit('leaf', {});
    await w.until('archive.stored');
    await eventually(
      () => w.client.task(id),
      (task) => task === undefined,
    );
    await eventually(
      () => rows('archived_trees'),
      (count) => count === 0,
    );
  });

  it('keeps plain tasks running while PostgreSQL is down, and archives them afterwards', async () => {
    const postgres = await startPostgres();
    closing.push(() => postgres.stop());
    w = await archiveWorld({ ...SOON, MUSTER_POSTGRES_URL: postgres.url });
    const old = await w.client.submit('leaf', { name: 'old' }, { idempotencyKey: 'old' });
    // Its overlap policy asks whether the previous task has ended.
    await w.client.schedules.add({ name: 'often', cron: '* * * * * *', overlap: 'skip', task: { capability: 'leaf' } });
    await w.until('schedule.fired');
    await w.client.schedules.pause('often');
    await haveLeft([old.id]);
    await postgres.kill();
    const fired = w.seen('schedule.fired').length;
    await w.client.schedules.resume('often');
    await eventually(
      () => w.seen('schedule.fired').length,
      (count) => count > fired,
    );
    await w.client.schedules.remove('often');
    const ids = [];
    for (const options of [{}, { idempotencyKey: 'new' }, { budget: { usd: 1 } }]) {
      const { id } = await w.client.submit('leaf', { text: 'down', usd: 0.5 }, options);
      expect(await w.client.result(id)).toEqual({ text: 'down' });
      ids.push(id);
    }
    expect(await w.client.task('unknown')).toBeUndefined();
    await expect(w.client.task(old)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await expect(w.client.submit('leaf', { name: 'old' }, { idempotencyKey: 'old' })).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
    });
    await w.until('loop.failed', { loop: 'archive' });
    await postgres.restart();
    await haveLeft(ids);
    for (const id of ids) expect(await w.client.result(id)).toEqual({ text: 'down' });
    expect(runs.get('old')).toBe(1);
  });

  it('loses nothing when Redis is killed while trees move, or loses all of its data', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'muster-archive-'));
    const server = await startServices({ directory, rabbitmq: false });
    closing.push(
      () => server.stop(),
      () => rmSync(directory, { recursive: true, force: true }),
    );
    w = await archiveWorld({}, { redisUrl: server.redisUrl });
    const roots = await finishedWork(w, new Chance(seedOr(7)), 2);
    await w.client.result(await w.client.submit('leaf', { name: 'lasting' }, { idempotencyKey: 'lasting' }));
    const expected = await answers(w.client, roots);
    const moving = archiveAll(w).catch((error) => expect(error.code).toBe('STORE_UNAVAILABLE'));
    await server.redis!.kill();
    await server.redis!.restart();
    await moving;
    await eventually(
      () => archiveAll(w).then(() => keysOf(w, roots)),
      (keys) => Object.keys(keys).length === 0,
    );
    expect(await answers(w.client, roots)).toEqual(expected);

    await deleteKeys(w.redis, `${w.keyPrefix}:`);
    expect(await w.client.task(roots[0]!)).toEqual(expected[`task ${roots[0]}`]);
    await eventually(() => w.client.instance.ports.archives![0]!.checkMarks(), Boolean);
    expect(await answers(w.client, roots)).toEqual(expected);
    await w.client.submit('leaf', { name: 'lasting' }, { idempotencyKey: 'lasting' });
    expect(runs.get('lasting')).toBe(1);
  }, 90_000);
});
