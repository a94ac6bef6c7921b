// Runs the ConversationStore contract tests on PostgreSQL, and moves conversations there from Redis.
import { randomBytes } from 'node:crypto';
import { Postgres } from '../../../../src/base/postgres/client.js';
import { remainderIn } from '../../../../src/base/redis/remainder.js';
import { joinConversationStores } from '../../../../src/integrations/chat/conversations/joined-store.js';
import { PostgresConversationStore } from '../../../../src/integrations/chat/conversations/postgres-store.js';
import { RedisConversationStore } from '../../../../src/integrations/chat/conversations/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { testSeeds } from '../../../support/seeds.js';
import { compareWithModel } from './model.js';
import { testConversationStore } from './store.suite.js';
import { addAnswered, completed, KEPT, named, newTurn } from './stored.js';

async function open() {
  const { keys, clock, connect, storedKeys, close } = await liveTasks();
  const database = { url: await postgresUrl(), name: 'muster test', prefix: `t-${randomBytes(6).toString('hex')}` };
  const options = { now: () => clock.now() };
  const start = async () => {
    const [redis, postgres] = [await connect('commands'), new Postgres(database)];
    const inRedis = new RedisConversationStore(redis, await connect('notices'), keys, options);
    const remainder = remainderIn(redis, keys.conversations('all'), keys.conversation, 'conversations');
    const inPostgres = new PostgresConversationStore(postgres, inRedis.notify, options);
    return { postgres, inRedis, inPostgres, store: joinConversationStores(inPostgres, inRedis, remainder) };
  };
  const [first, second] = [await start(), await start()];
  const { postgres } = first;
  const rows = (table: string) => postgres.query(`SELECT FROM ${postgres.schema}.${table}`);
  return {
    ...first,
    other: second.store,
    clock,
    storedKeys,
    stored: async () => [
      ...(await storedKeys()),
      ...(await rows('conversations')),
      ...(await rows('conversation_turns')),
    ],
    async close() {
      await Promise.all([postgres.close(), second.postgres.close()]);
      await close();
    },
  };
}

describeWithPostgres('on PostgreSQL', () => testConversationStore(open));

describeWithPostgres('when PostgreSQL is added', () => {
  let s: Awaited<ReturnType<typeof open>>;
  const ALL = { limit: 1000, withReplaced: true };
  beforeEach(async () => {
    s = await open();
  });
  afterEach(() => s.close());

  it.each(testSeeds(4))('nothing changes for callers, seed %d', (seed) =>
    compareWithModel(seed, s.clock, (step) => (step < 200 ? s.inRedis : s.store)),
  );

  it('a conversation stays whole while several processes move and continue it', async () => {
    for (let i = 1; i <= 120; i++)
      await addAnswered(s.inRedis, named('c'), `t${i}`, 'x\0', i === 90 ? { replaces: 40 } : {});
    const before = await s.inRedis.turns('c', ALL);
    await Promise.all(
      [s.store, s.other, s.store, s.other].map((store, i) => addAnswered(store, named('c'), `new${i}`)),
    );
    const after = await s.inPostgres.turns('c', ALL);
    expect([after.slice(0, 120), after.length, await s.storedKeys()]).toEqual([before, 124, []]);
  });

  it('sweeps move the conversations that nobody uses', async () => {
    for (const id of ['a', 'b', 'c']) await addAnswered(s.inRedis, named(id), 't');
    const before = await s.inRedis.list({ limit: 5 });
    expect([await s.store.sweep(2), await s.store.sweep(2)]).toEqual([0, 0]);
    expect([await s.inPostgres.list({ limit: 5 }), await s.storedKeys()]).toEqual([before, []]);
  });

  it('a slow move does not bring back a deleted conversation', async () => {
    await addAnswered(s.inRedis, named('c'), 't');
    const [found, turns] = [await s.inRedis.find('c'), await s.inRedis.turns('c', ALL)];
    expect(await s.other.delete('c')).toBe(true);
    await s.inPostgres.adopt(found!, s.inRedis, async function* () {
      yield turns;
    });
    expect(await s.stored()).toEqual([]);
  });

  it('a move that was interrupted after its commit loses no later change', async () => {
    await s.inRedis.append(named('c'), newTurn('t1'), KEPT);
    await s.inPostgres.adopt((await s.inRedis.find('c'))!, s.inRedis, async function* () {
      yield await s.inRedis.turns('c', ALL);
    });
    await s.inRedis.change('c', 1, 'open', completed('t1'));
    await s.inRedis.append(named('c'), newTurn('t2'), KEPT);
    const expected = await s.inRedis.turns('c', ALL);
    expect(await s.store.turns('c', ALL)).toEqual(expected);
  });

  it('the turns of a process without PostgreSQL follow the others', async () => {
    await addAnswered(s.inPostgres, named('c'), 'first');
    await s.inRedis.append(named('c'), newTurn('second'), KEPT);
    expect(await s.store.turns('c', ALL)).toMatchObject([
      { number: 1, task: 'first', state: 'completed' },
      { number: 2, task: 'second', state: 'open' },
    ]);
    expect(await s.store.find('c')).toMatchObject({ turns: 2, revision: 3 });
  });
});
