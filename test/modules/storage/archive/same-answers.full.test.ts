// Callers cannot tell whether a tree is in Redis or in the archive, whenever and wherever a manager stops moving it.

import { keysFor } from '../../../../src/app/catalog.js';
import { redisStores } from '../../../../src/app/stores.js';
import { Postgres } from '../../../../src/base/postgres/client.js';
import { openRedis } from '../../../../src/base/redis/client.js';
import { mergeSome } from '../../../../src/core/data/output/merger.js';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { archiveProblems } from '../../../../src/modules/views/overview/problems.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import { RedisProxy } from '../../../support/redis-proxy.js';
import { seedOr } from '../../../support/seeds.js';
import { TcpProxy } from '../../../support/tcp-proxy.js';
import type { World } from '../../../support/world.js';
import { answers, archiveAll, archiveWorld, finishedWork, keysOf } from './work.js';

describeWithPostgres('the archive', () => {
  let w: World;
  let roots: string[];
  let ids: string[];
  let expected: Record<string, unknown>;
  let stored: Record<string, unknown>;

  beforeAll(async () => {
    w = await archiveWorld();
    // More tasks than one step moves.
    const tasks = Array.from({ length: 230 }, (_, i) => ({ key: `t${i}`, capability: 'nobody' }));
    const { id } = await w.client.run({ tasks });
    await w.client.cancelRun(id);
    roots = [...(await finishedWork(w, new Chance(seedOr(52)))), id];
    // A manager would merge chunks at a time of its own, and thereby change the keys that the tests compare.
    await w.stopManagers();
    while (await mergeSome(w.client.instance.ports, 0));
    ids = [...new Set((await w.client.tasks({ limit: 1000 })).map(({ run }) => run))];
    expected = await answers(w.client, roots);
    stored = await keysOf(w, ids);
  });
  afterAll(() => w.close());

  /** A change that changes nothing. */
  const restore = (some = roots) =>
    Promise.all(some.map((root) => w.client.instance.ports.tasks.forget(root, ['none'])));
  /** As if every lease had ended a minute ago. */
  const endLeases = () => makeDue(Date.now() - 60_000);
  async function makeDue(since: number): Promise<void> {
    const due = `${w.keyPrefix}:once:#archive-due`;
    for (const root of await w.redis.zrange(due, 0, '-1')) await w.redis.zadd(due, 'XX', since, root);
  }

  it('gives the same answers as Redis, leaves nothing there, and restores every key', async () => {
    const errors = Object.entries(expected).filter(([, answer]) => typeof answer === 'string');
    expect(new Set(errors.map(([question, code]) => `${question.split(' ')[0]} ${code}`))).toEqual(new Set());
    expect(await archiveAll(w)).toBe(roots.length);
    expect(await answers(w.client, roots)).toEqual(expected);
    expect(await keysOf(w, ids)).toEqual({});

    await restore(roots.filter((_, i) => i % 2 === 0));
    expect(await answers(w.client, roots)).toEqual(expected);
    await restore();
    expect(await keysOf(w, ids)).toEqual(stored);
  });

  it('gives the same answers while trees move back and forth', async () => {
    let isReading = true;
    const moving = (async () => {
      for (let rounds = 0; isReading || rounds < 2; rounds++) {
        await archiveAll(w);
        // In use, a restored tree stays for MUSTER_ARCHIVE_AFTER_MS, which is longer than any one read.
        await w.client.tasks({ limit: 1000 });
        await restore();
        await w.client.tasks({ limit: 1000 });
      }
    })();
    try {
      for (let n = 0; n < 2; n++) expect(await answers(w.client, roots)).toEqual(expected);
    } finally {
      isReading = false;
      await moving;
    }
  });

  /** The archive of another manager, which reaches the servers at these addresses. */
  async function otherManager(redisUrl: string, postgresUrl: string) {
    const redis = await openRedis({ url: redisUrl, prefix: w.prefix, name: 'other' });
    const postgres = new Postgres({ url: postgresUrl, name: 'other', prefix: w.prefix });
    const stores = redisStores({ redis, subscriber: redis, keys: keysFor(w.keyPrefix), postgres });
    const close = async () => {
      redis.disconnect();
      await postgres.close();
    };
    const moveAll = async () => {
      while ((await stores.archives![0]!.moveDue(0)).more);
    };
    return { stores, moveAll, close };
  }

  /** The other manager stops before its n-th script, for each n. Others take over, and then it continues. */
  async function stopAtEachStep(
    prepare: () => Promise<unknown>,
    work: (other: Awaited<ReturnType<typeof otherManager>>) => Promise<unknown>,
  ) {
    const proxy = await RedisProxy.start(String(w.settings.REDIS_URL));
    const other = await otherManager(proxy.url, String(w.settings.MUSTER_POSTGRES_URL));
    const few = [roots[4]!, roots[5]!, roots.at(-1)!];
    const aboutFew = await answers(w.client, few);
    try {
      for (let n = 1; ; n++) {
        await prepare();
        let seen = 0;
        const stopped = new Promise((resolve) =>
          proxy.judge(({ command }, way) => {
            if (way !== 'to-server' || command !== 'evalsha' || ++seen !== n) return 'pass';
            proxy.hold('to-server');
            resolve(true);
            return 'pass';
          }),
        );
        const working = work(other).then(
          () => false,
          // A slow machine holds it for longer than its timeout.
          (error) => expect(error).toMatchObject({ code: 'STORE_UNAVAILABLE' }),
        );
        if (!(await Promise.race([stopped, working]))) return n - 1;
        expect(await answers(w.client, few)).toEqual(aboutFew);
        for (let round = 0; round < 2; round++) await endLeases().then(() => archiveAll(w));
        expect(await keysOf(w, ids)).toEqual({});
        if (n % 2 === 0) await restore();
        proxy.heal();
        await working;
        await restore();
        expect(await keysOf(w, ids)).toEqual(stored);
      }
    } finally {
      proxy.heal();
      await other.close();
      await proxy.stop();
    }
  }

  it('survives a manager that stops at any step of archiving', async () => {
    expect(
      await stopAtEachStep(
        () => restore().then(endLeases),
        (other) => other.moveAll(),
      ),
    ).toBeGreaterThan(6);
  }, 120_000);

  it('survives a process that stops at any step of restoring', async () => {
    const prepare = () => endLeases().then(() => archiveAll(w));
    expect(await stopAtEachStep(prepare, ({ stores }) => stores.tasks.forget(roots.at(-1)!, ['none']))).toBeGreaterThan(
      4,
    );
  }, 120_000);

  it('survives the loss of PostgreSQL at any step of archiving', async () => {
    let left = 0;
    const proxy: TcpProxy = await TcpProxy.start(String(w.settings.MUSTER_POSTGRES_URL), (chunk) => {
      // The server receives the message, but its response is lost.
      if (--left === 0) setImmediate(() => proxy.cut());
      return chunk;
    });
    const other = await otherManager(String(w.settings.REDIS_URL), proxy.url);
    let failures = 0;
    try {
      for (let n = 1; left <= 0; n++) {
        await restore().then(endLeases);
        left = n;
        await other.moveAll().catch((error) => {
          expect(error).toMatchObject({ code: 'STORE_UNAVAILABLE' });
          failures += 1;
        });
        await restore();
        expect(await keysOf(w, ids)).toEqual(stored);
      }
    } finally {
      await other.close();
      await proxy.stop();
    }
    expect(failures).toBeGreaterThan(3);
    await endLeases().then(() => archiveAll(w));
    expect(await answers(w.client, roots)).toEqual(expected);
  }, 120_000);

  it('tells an operator how many runs are overdue', async () => {
    const problems = () => archiveProblems(w.client.instance.ports);
    await restore();
    await makeDue(0);
    expect(await problems()).toMatchObject([{ cause: `${roots.length} finished runs are overdue for the archive` }]);
    await archiveAll(w);
    expect(await problems()).toEqual([]);
  });
});
