// The journal and the charges through outages, repeated drains, trimming and the loss of Redis.
import * as fc from 'fast-check';
import { redisStores } from '../../../src/app/stores.js';
import { Postgres } from '../../../src/base/postgres/client.js';
import type { PendingDecision } from '../../../src/core/journal/decisions.js';
import { PostgresJournal } from '../../../src/core/journal/postgres-store.js';
import { RedisJournal } from '../../../src/core/journal/redis-store.js';
import type { Journal } from '../../../src/core/journal/store.js';
import { RedisBudgetStore } from '../../../src/core/policies/budgets/redis-store.js';
import { restoreBudget } from '../../../src/core/policies/budgets/restore.js';
import { readCosts } from '../../../src/core/policies/costs/read.js';
import { asEstimated, DAY_MS } from '../../../src/core/policies/costs/rules.js';
import { deleteKeys } from '../../support/delete-keys.js';
import { type LiveTasks, liveTasks } from '../../support/live-tasks.js';
import { describeWithPostgres, postgresUrl } from '../../support/postgres.js';
import { TcpProxy } from '../../support/tcp-proxy.js';
import { aCharge, anyCharge, KEYS, sumOf } from '../policies/costs/store.suite.js';

jest.setTimeout(60_000);

let live: LiveTasks;
beforeEach(async () => {
  live = await liveTasks();
});
afterEach(() => live.close());

const loseRedis = () => deleteKeys(live.redis, `${live.keys.prefix}:`);
const decision = (object: string): PendingDecision => ({
  decision: {
    id: object,
    actor: 'ann',
    action: 'task.approve',
    object,
    details: { labels: { customer: 'A\0\ud800' } },
  },
});
async function traffic(journal: Journal, count: number): Promise<void> {
  for (let n = 0; n < count; n++)
    await journal.append({ actor: 'x', action: 'agent.join', object: 'x', outcome: 'done' });
}
const objects = async (journal: Journal): Promise<string> =>
  (await journal.read({ limit: 100 })).map(({ object }) => object).join('');

describe('on Redis alone', () => {
  it('other entries do not displace decisions, which expire by age', async () => {
    const journal = new RedisJournal(live.redis, live.keys, 3);
    await journal.append({ actor: 'ann', action: 'task.refuse', object: 'a', outcome: 'done' });
    await traffic(journal, 2);
    await journal.decide(decision('b'));
    await journal.drain();
    const anchor = (await journal.head())!;
    await traffic(journal, 10);
    expect(await objects(journal)).toBe('abxxx');
    expect(await journal.verify([anchor])).toMatchObject({ whole: true, entries: 5, anchored: 1, forgotten: 0 });
    await journal.expire(Date.now() - DAY_MS);
    expect(await objects(journal)).toBe('abxxx');
    await journal.expire(Date.now() + DAY_MS);
    expect([await objects(journal), (await journal.verify()).whole]).toEqual(['', true]);
    await traffic(journal, 1);
    expect(await journal.verify()).toMatchObject({ whole: true, first: 15 });
  });

  it('appends a decision once although several processes drain it, and discards what is not a decision', async () => {
    const journals = [1, 2, 3].map(() => new RedisJournal(live.redis, live.keys));
    for (const object of 'abc') await journals[0]!.decide(decision(object));
    await Promise.all(journals.map((journal) => journal.drain()));
    await live.redis.zadd(
      live.keys.outbox('decisions'),
      0,
      JSON.stringify(decision('z')).replace('task.approve', 'key.revoke'),
    );
    await journals[0]!.decide(decision('d'));
    await expect(journals[0]!.drain()).rejects.toThrow('discarded');
    expect(await objects(journals[0]!)).toBe('abcd');
  });
});

describeWithPostgres('with PostgreSQL', () => {
  let proxy: TcpProxy;
  let postgres: Postgres;
  beforeEach(async () => {
    proxy = await TcpProxy.start(await postgresUrl());
    postgres = new Postgres({ url: proxy.url, name: 'test', prefix: live.keys.prefix });
  });
  afterEach(async () => {
    await postgres.close();
    await proxy.stop();
  });
  const setDown = (isDown: boolean): void => {
    proxy.refuse(isDown);
    if (isDown) proxy.cut();
  };
  const journalOf = () => new PostgresJournal(postgres, new RedisJournal(live.redis, live.keys, 3, { isCopied: true }));
  const storesOf = () => redisStores({ redis: live.redis, subscriber: live.redis, keys: live.keys, postgres });

  it('the journal takes over the entries in Redis, and its chain continues through an outage and losses', async () => {
    const before = new RedisJournal(live.redis, live.keys, 3);
    await before.decide(decision('a'));
    await before.drain();
    await traffic(before, 5);
    const anchor = (await before.head())!;
    const journal = journalOf();
    expect(await objects(journal)).toBe('axxx');

    setDown(true);
    await journal.decide(decision('b'));
    await journal.flush();
    await traffic(journal, 5);
    await expect(objects(journal)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    setDown(false);
    await Promise.all([journal, journalOf(), journalOf()].map((one) => one.drain()));

    for (const object of 'cd') {
      await loseRedis();
      // As in a Redis that was restored from a backup.
      await journal.decide(decision('b'));
      await journal.decide(decision(object));
      await journal.drain();
    }
    expect(await objects(journalOf())).toBe('axxxbxxxxxcd');
    expect(await journal.verify([anchor])).toMatchObject({ whole: true, entries: 12, anchored: 1 });
    const filter = { labels: { customer: 'A\0\ud800' } };
    expect(await journal.read({ limit: 9, filter })).toHaveLength(4);
  });

  it.each([
    ["SET content = replace(content, 'customer', 'other')", /digest/],
    ['SET content = NULL', /digest/],
    ["SET text = replace(text, 'ann', 'bob')", /hash/],
  ])('verification detects an UPDATE with %s', async (change, why) => {
    const journal = journalOf();
    for (const object of 'abc') await journal.decide(decision(object));
    await journal.drain();
    await postgres.query(`UPDATE ${postgres.schema}.journal ${change} WHERE n = 2`);
    expect((await journal.verify()).broken).toMatchObject({ n: 2, why: expect.stringMatching(why) });
  });

  it('journal entries expire by age, and the chain remains whole', async () => {
    const journal = journalOf();
    await traffic(journal, 5);
    await journal.expire(Date.now() + DAY_MS);
    await traffic(journal, 1);
    expect(await journal.verify()).toMatchObject({ whole: true, entries: 1, first: 6 });
  });

  it('reports equal the sum of the charges, after an outage, concurrent drains and the loss of Redis', async () => {
    const [stores, other] = [storesOf(), storesOf()];
    let round = 0;
    const property = fc.property(fc.array(anyCharge, { minLength: 1, maxLength: 20 }), async (drawn) => {
      const start = Date.UTC(2026, 0) + 2 * DAY_MS * round++;
      const root = `r${round}`;
      const charges = drawn.map(({ key, at, ...rest }, i) => ({
        ...rest,
        root,
        task: `${root}.${key}`,
        id: `${i}`,
        at: start + at,
      }));
      setDown(true);
      for (const charge of charges)
        for (const _ of charge.isSentTwice ? [1, 2] : [1]) await stores.budgets.spend(charge);
      await expect(stores.charges!.drain()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
      setDown(false);
      await Promise.all([stores, other].map(({ charges }) => charges!.drain()));
      await loseRedis();
      const from = new Date(start).toISOString().slice(0, 10);
      for (const [by, keyOf] of Object.entries(KEYS)) {
        for (const scope of by === 'task' ? [{ root }] : [{ root }, { from }]) {
          for (const isFiltered of [false, true]) {
            const some = charges.filter(
              (one) => !isFiltered || (one.tenant === 'acme' && one.labels?.customer !== undefined),
            );
            const query = { by, limit: 100, ...scope, ...(isFiltered && { tenant: 'acme' }) };
            const report = await readCosts(stores, query, isFiltered ? { customer: null } : {}, start + DAY_MS);
            expect(report.saved ?? {}).toEqual(sumOf(some.map((one) => ({ ...one, used: one.saved ?? {} }))));
            expect(new Map(report.items.map(({ key, cost }) => [key, cost]))).toEqual(
              new Map(some.map(keyOf).map((key) => [key, sumOf(some.filter((one) => keyOf(one) === key))])),
            );
          }
        }
      }
    });
    await fc.assert(property, { numRuns: 6 });
  });

  it('reports estimated usage apart, from Redis and from PostgreSQL', async () => {
    const stores = storesOf();
    for (const [i, budgets] of [stores.budgets, new RedisBudgetStore(live.redis, live.keys)].entries()) {
      await budgets.spend(aCharge({ id: `reported ${i}`, used: { usd: 1 } }));
      await budgets.spend(asEstimated(aCharge({ id: `estimated ${i}`, used: { usd: 2 } })));
    }
    const report = await readCosts(stores, { by: 'model', limit: 9 }, {}, aCharge().at);
    expect(report).toMatchObject({ total: { usd: 6 }, estimated: { usd: 4 }, items: [{ estimated: { usd: 4 } }] });
  });

  it('a restored budget has its raises, refusal and usage, including that from before PostgreSQL and after the loss', async () => {
    const stores = storesOf();
    const { budgets, charges, costs } = stores;
    await budgets.open('r', { usd: 5 }, 'ask');
    await new RedisBudgetStore(live.redis, live.keys).spend(aCharge({ id: 'old', used: { tokens: 7 } }));
    await budgets.spend(aCharge({ used: { usd: 0.1 }, labels: { customer: '\0' } }));
    await budgets.raise('r', { usd: 9 });
    await budgets.refuse('r', 1, 'Enough.');
    const before = await budgets.find('r');
    await charges!.drain();
    await loseRedis();
    await budgets.spend(aCharge({ used: { usd: 0.2 }, at: aCharge().at + 1 }));
    for (const _ of [1, 2]) await restoreBudget(stores, 'r', undefined);
    expect(await budgets.find('r')).toEqual({ ...before, spent: { usd: 0.3, tokens: 7 } });
    expect((await costs.ofTasks('r', ['r'])).get('r')).toEqual({ usd: 0.3 });
    // A later root with the same id.
    expect(await charges!.record('r', Date.now() + DAY_MS)).toBeUndefined();
  });

  it('old charges are deleted, unless their budget is in use', async () => {
    const { budgets, charges } = storesOf();
    await budgets.open('kept', { usd: 5 });
    for (const root of ['kept', 'gone'])
      await budgets.spend(aCharge({ root, task: root, at: Date.now() - 92 * DAY_MS }));
    await charges!.drain();
    const left = async (now: number) => {
      await charges!.expire(now);
      return Promise.all(['kept', 'gone'].map(async (root) => (await charges!.record(root))?.charges.length));
    };
    expect(await left(Date.now() - 2 * DAY_MS)).toEqual([1, 1]);
    expect(await left(Date.now())).toEqual([1, undefined]);
    expect(await left(Date.now() + 93 * DAY_MS)).toEqual([undefined, undefined]);
  });
});
