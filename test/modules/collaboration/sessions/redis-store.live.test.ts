// Runs the SessionStore contract tests on Redis, and checks that every key expires.
import { pendingActions } from '../../../../src/modules/collaboration/sessions/pending.js';
import { SessionStore } from '../../../../src/modules/collaboration/sessions/redis-store.js';
import { liveTasks } from '../../../support/live-tasks.js';
import { aFinding, RETENTION_MS, testSessionStore } from './store.suite.js';

async function world() {
  const live = await liveTasks();
  const options = { retentionMs: RETENTION_MS, now: () => live.clock.now() };
  return {
    redis: live.redis,
    keys: live.keys,
    close: live.close,
    store: new SessionStore(live.redis, live.keys, options),
    another: async () => new SessionStore(await live.connect('sessions'), live.keys, options),
    pass: (ms: number) => live.clock.advance(ms),
    register: async (agent: string, instance: string, ms: number) => {
      await live.redis.hset(live.keys.agents, agent, JSON.stringify({ agent_id: agent, instance }));
      await live.redis.zadd(live.keys.instances, live.clock.now() + ms, instance);
    },
  };
}

testSessionStore(world);

it('every key of a session expires one retention period after its last change', async () => {
  const { store, redis, keys, pass, close } = await world();
  const indexes = [keys.sessions, keys.decidedSessions];
  const left = async () => (await redis.keys(`${keys.prefix}:*`)).filter((key) => !indexes.includes(key)).sort();
  await store.start('s', 'ann', { topic: 't', context: {}, digest: 'd' });
  await store.ask('s', 'ann', { digest: 'q', text: 'q' }, 1000, 'c');
  for (const category of ['observation', 'hypothesis', 'conclusion'] as const)
    await store.post('s', 'ann', { finding: aFinding({ category }), digest: category });
  const action = { by: 'ann', type: 'query', target: 't', parameters: {}, requires_approval: false } as const;
  await store.propose('s', 'ann', action, 'd');
  for (const key of await left()) await redis.pexpire(key, 1000);
  await store.complete('s', 'ann', { outcome: 'x', digest: 'd', right: ['1'] });
  const kept = await left();
  expect(kept).toHaveLength(10);
  for (const key of kept) expect([key, await redis.pttl(key)]).toEqual([key, expect.any(Number)]);
  for (const key of kept) expect(await redis.pttl(key)).toBeGreaterThan(RETENTION_MS - 60_000);
  pass(RETENTION_MS + 1);
  for await (const _ of store.review());
  expect(await store.list(9)).toEqual([]);
  await store.start('next', 'ann', { topic: 't', context: {}, digest: 'd' });
  for (const index of indexes) expect(await redis.zrange(index, 0, '-1')).toEqual(['next']);
  await close();
});

it('reads only the sessions whose actions may await approval, including those of an earlier version', async () => {
  const { store, redis, keys, pass, close } = await world();
  const action = { by: 'ann', type: 'modify', target: 't', parameters: {}, requires_approval: false } as const;
  for (const id of ['idle', 'decided', 'asking', 'old'])
    await store.start(id, 'ann', { topic: id, context: {}, digest: 'd' });
  const startedAt = await redis.zscore(keys.decidedSessions, 'old');
  pass(1);
  for (const id of ['decided', 'asking', 'old']) await store.propose(id, 'ann', action, 'first');
  await store.propose('asking', 'ann', action, 'second');
  for (const id of ['decided', 'asking'])
    await store.move(id, '1', { from: 'proposed', to: 'approved', details: { decided_by: 'eve' } });
  // An earlier version proposes without updating the index.
  await redis.zadd(keys.decidedSessions, startedAt!, 'old');
  expect((await store.undecided(9)).map(({ id }) => id)).toEqual(['old', 'asking']);
  const pending = (await pendingActions(store)).map(({ session, action: { id } }) => `${session} ${id}`);
  expect(pending).toEqual(['old 1', 'asking 2']);
  await close();
});

it('judges findings without reading them, except those of an earlier version', async () => {
  const { store, redis, keys, close } = await world();
  await store.start('s', 'ann', { topic: 't', context: {}, digest: 'd' });
  for (let n = 1; n <= 300; n++)
    await store.post('s', 'ann', { finding: aFinding({ content: `part ${n}` }), digest: String(n) });
  await redis.hdel(keys.sessionFindings('s'), 'o1');
  for (let n = 2; n <= 300; n++) await redis.hset(keys.sessionFindings('s'), String(n), 'no JSON');
  const right = Array.from({ length: 300 }, (_, n) => String(n + 1));
  expect(await store.complete('s', 'ann', { outcome: 'x', digest: 'd', right })).toMatchObject({ findings: 300 });
  expect(await redis.hgetall(keys.expertise('ann'))).toEqual({
    'observation:judged': '300',
    'observation:right': '300',
  });
  await close();
});
