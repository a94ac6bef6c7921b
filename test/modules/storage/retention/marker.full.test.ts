// Retention and a purge delete every copy. Seeded work carries a marker, and every Redis key is searched for it.
import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/index.js';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { purge } from '../../../../src/modules/storage/retention/purge.js';
import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

const MARKER = 'PRIVATE-DIAGNOSIS';
const SEED = 52;
const DAY_MS = 86_400_000;

const offers = [
  capability('advise').handle(async (input, context) => {
    context.log.info(`read ${MARKER}`);
    await context.emit({ text: MARKER });
    await context.once('note', () => MARKER);
    return { answer: MARKER, input };
  }),
  workflow('consult', async (_, flow) => [
    await flow.step('think', () => MARKER),
    await flow.task('ask', 'advise', { prompt: MARKER }),
  ]),
  workflow('refund', async (_, flow) => {
    const advice = await flow.task('ask', 'echo', 'needed');
    await flow.approval('pay');
    return advice;
  }),
  capability('echo').handle((input) => input),
];

let w: World;
afterEach(() => w.close());

/** Finishes each kind of work at least once, through processes with these settings. */
async function plant(settings: Record<string, number>): Promise<void> {
  await w.join('ann', offers, { concurrency: 4 }, settings);
  const client = await w.connect('customer', settings);
  const { feed, graphs } = client.instance.ports;
  const kinds = [
    async () => client.result(await client.submit('advise', { prompt: MARKER }, { labels: { about: MARKER } })),
    async () => client.result(await client.submit('consult', { prompt: MARKER })),
    async () =>
      client.cancel(await client.submit('advise', { prompt: MARKER }, { notBefore: new Date(Date.now() + DAY_MS) })),
    async () => {
      const task = await client.submit('echo', MARKER);
      await client.result(task);
      await graphs.open(task.id, 'review 1', 1);
      await graphs.put({ thread: task.id, namespace: '', id: '1' }, { text: MARKER, uses: [], values: {} }, 1);
    },
    async () => (await client.sessions.start(MARKER)).complete({ outcome: MARKER }),
    async () => {
      const thread = await client.threads.open(MARKER, { with: ['ann'] });
      await client.threads.close(thread.id);
    },
    async () => {
      const vote = await client.votes.open(MARKER, { voters: [client.identity] });
      await client.votes.cast(vote.id, { choice: 'yes', reason: MARKER });
    },
    () => feed.append([{ event: 'task.completed', text: JSON.stringify({ output: MARKER }), redelivered: false }]),
  ];
  const chance = new Chance(SEED);
  for (const finish of [...kinds, ...kinds.map(() => chance.one(kinds))]) await finish();
}

async function keysWithMarker(): Promise<string[]> {
  const { redis } = w;
  const readers: Record<string, (key: string) => Promise<unknown>> = {
    string: (key) => redis.get(key),
    hash: (key) => redis.hgetall(key),
    list: (key) => redis.lrange(key, 0, -1),
    set: (key) => redis.smembers(key),
    zset: (key) => redis.zrange(key, 0, '-1'),
    stream: (key) => redis.xrange(key, '-', '+'),
    none: async () => '',
  };
  const found: string[] = [];
  for (const key of await redis.keys(`${w.keyPrefix}:*`))
    if (JSON.stringify([key, await readers[await redis.type(key)]!(key)]).includes(MARKER)) found.push(key);
  return found;
}

const families = (keys: readonly string[]): string[] => [...new Set(keys.map((key) => key.split(':')[1]!))].sort();
const COPIES = ['body', 'outcome', 'once', 'workflow-log', 'graph', 'session', 'thread', 'vote', 'feed'];

it("deletes every copy after the managers' period, although the other processes would keep it for a day", async () => {
  w = await world({ settings: { MUSTER_RETENTION_MS: 1000 } });
  await plant({ MUSTER_RETENTION_MS: DAY_MS });
  expect(families(await keysWithMarker())).toEqual(expect.arrayContaining(COPIES));
  await w.manager();
  await eventually(keysWithMarker, (keys) => keys.length === 0);
});

it("keeps everything for the managers' period, although it was stamped with a shorter one", async () => {
  w = await world({ settings: { MUSTER_RETENTION_MS: DAY_MS } });
  await plant({ MUSTER_RETENTION_MS: 60_000 });
  const { graphs, syncs, tasks, votes, threads } = w.client.instance.ports;
  await graphs.put({ thread: 'talk', namespace: '', id: '1' }, { text: MARKER, uses: [], values: {} });
  const early = await w.connect('early', { MUSTER_RETENTION_MS: 60_000 });
  const arrival = { id: 'gate', party: 'a', parties: ['a', 'b'], atLeast: 2, timeoutMs: 1000 };
  await early.instance.ports.syncs.arrive(arrival);
  const planted = await keysWithMarker();
  await w.manager();
  // Makes every check due, as if those 60 s had passed.
  for (const index of ['retention', 'vote-times', 'thread-times'].map((name) => `${w.keyPrefix}:${name}`))
    for (const id of await w.redis.zrange(index, 0, '-1')) await w.redis.zadd(index, 1, id);
  await Promise.all([tasks.expire(1000), votes.sweep(1000), threads.sweep(1000), syncs.review()]);
  const expiring = (await w.redis.keys(`${w.keyPrefix}:s*`)).filter((key) => /:(session|sync)[a-z-]*:[^#]/.test(key));
  expect(families(expiring)).toEqual(['session', 'session-members', 'sync', 'sync-round']);
  await eventually(
    () => Promise.all(expiring.map((key) => w.redis.pttl(key))),
    (left) => left.every((ms) => ms > DAY_MS / 2),
  );
  expect(await keysWithMarker()).toEqual(expect.arrayContaining(planted));
});

it('purges every copy without a manager, as the dry run said, and leaves unfinished work able to finish', async () => {
  w = await world();
  await plant({});
  const { client } = w;
  const refund = await client.submit('refund');
  await eventually(
    () => client.task(refund.id),
    (task) => task?.waiting_for.some((target) => target.startsWith('#approval')) === true,
  );
  // Its message stays in RabbitMQ, since no agent offers the capability.
  const cancelled = await client.submit('later');
  await client.cancel(cancelled);
  const open = await client.sessions.start('open');
  const env = environmentOf(w);
  const planted = await keysWithMarker();
  const before = new Date(Date.now() + 1).toISOString();

  const forecast = (await json(['purge', '--before', before, '--dry-run'], env)).document;
  expect(await keysWithMarker()).toEqual(expect.arrayContaining(planted));
  expect(forecast.kept).toEqual({ unfinished: 2, needed: 1, replayable: 0, queued: 1, dead_letters: 0 });
  const nothing = await purge(client.instance, { before: { ageMs: DAY_MS }, dryRun: false });
  expect(Object.values(nothing.deleted).filter((count) => count > 0)).toEqual([]);

  expect((await json(['purge', '--before', before], env)).document).toEqual({ ...forecast, dry_run: false });
  expect(await keysWithMarker()).toEqual([]);
  expect((await client.task(cancelled.id))?.status).toBe('cancelled');
  expect((await open.read()).topic).toBe('open');
  await client.approve(refund);
  expect(await client.result(refund)).toBe('needed');
  const journal = (await json(['journal'], env)).document;
  expect(JSON.stringify(journal).match(/store\.purge/g)).toHaveLength(1);

  for (const time of ['7', '2026-01-31T12:00', '2999-01-01'])
    expect((await muster(['purge', '--before', time], env)).code).toBe(2);
}, 60_000);
