// The journal's hash chain on Redis: changed, dropped, moved, inserted and truncated entries are detected and
// identified.
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { keysFor } from '../../src/app/catalog.js';
import { openRedis } from '../../src/base/redis/client.js';
import type { Head } from '../../src/core/journal/chain.js';
import { RedisJournal } from '../../src/core/journal/redis-store.js';
import { capability } from '../../src/core/worker/capability.js';
import { json, muster, SHOWN } from '../interfaces/cli/terminal.js';
import { eventually } from '../support/eventually.js';
import { sharedRedisUrl } from '../support/shared-servers.js';
import { world } from '../support/world.js';

jest.setTimeout(60_000);

const keys = keysFor(`t-${randomBytes(6).toString('hex')}`);
let redis: Redis;
let journal: RedisJournal;
beforeAll(async () => {
  redis = await openRedis({ url: sharedRedisUrl(), name: 'journal-test' });
});
afterAll(() => redis.disconnect());
beforeEach(async () => {
  journal = new RedisJournal(redis, keys);
  for (let i = 1; i <= 6; i++) await note(journal, i);
});
afterEach(async () => {
  await redis.unlink(keys.journal, keys.journalHead);
});

const note = (where: RedisJournal, i: number) =>
  where.append({ actor: 'ann', action: 'letter.discard', object: `letter-${i}`, outcome: 'done', reason: `why ${i}` });

type Raw = [id: string, fields: string[]];
const links = async (): Promise<Raw[]> => redis.xrange(keys.journal, '-', '+');
/** Replaces the stored links, as anyone with write access to Redis can. */
async function forge(make: (links: Raw[]) => Raw[]): Promise<void> {
  const forged = make(await links());
  await redis.unlink(keys.journal);
  for (const [i, [, fields]] of forged.entries()) await redis.xadd(keys.journal, `${i + 1}-0`, ...fields);
}
const field = ([, fields]: Raw, name: string): string => fields[fields.indexOf(name) + 1]!;
const hash = (text: string): string => createHash('sha256').update(text).digest('hex');
const link = (text: string): Raw => ['', ['entry', text, 'hash', hash(text)]];
/** Recomputes all links after `from` over changed text, so that the chain is self-consistent. */
function rechained(all: Raw[], from: number, change: (text: string) => string): Raw[] {
  let prev: string | undefined;
  return all.map((one, i) => {
    if (i < from) return one;
    const parsed = JSON.parse(i === from ? change(field(one, 'entry')) : field(one, 'entry')) as { prev: string };
    const made = link(JSON.stringify({ ...parsed, prev: prev ?? parsed.prev }));
    prev = field(made, 'hash');
    return made;
  });
}

it('verifies as written, and its entries read unchanged', async () => {
  expect(await journal.verify()).toMatchObject({ whole: true, entries: 6, first: 1, last: 6 });
  expect((await journal.read({ limit: 2 })).map(({ object }) => object)).toEqual(['letter-5', 'letter-6']);
});

it('verifies after concurrent writes from several processes', async () => {
  const others = await Promise.all([1, 2, 3].map((i) => openRedis({ url: sharedRedisUrl(), name: `journal-${i}` })));
  const journals = others.map((one) => new RedisJournal(one, keys));
  await Promise.all(journals.flatMap((one, i) => Array.from({ length: 40 }, (_, j) => note(one, i * 100 + j))));
  expect(await journal.verify()).toMatchObject({ whole: true, entries: 126, last: 126 });
  for (const one of others) one.disconnect();
});

it.each<[string, number, RegExp, (all: Raw[]) => Raw[]]>([
  [
    'changed',
    3,
    /does not match its hash/,
    (all) =>
      all.map((one, i) =>
        i === 2
          ? [one[0], ['entry', field(one, 'entry').replace('why 3', 'why not'), 'hash', field(one, 'hash')]]
          : one,
      ),
  ],
  [
    'changed, and its hash with it',
    4,
    /hash of the previous entry/,
    (all) => all.map((one, i) => (i === 2 ? link(field(one, 'entry').replace('why 3', 'why not')) : one)),
  ],
  [
    'changed, and every later one made anew',
    6,
    /hash does not match the head of the chain/,
    (all) => rechained(all, 2, (text) => text.replace('why 3', 'why not')),
  ],
  ['dropped', 3, /it is missing: entry 4 is in its place/, (all) => all.filter((_, i) => i !== 2)],
  ['dropped, being the first', 1, /all earlier entries are missing/, (all) => all.slice(1)],
  ['dropped, being the last', 6, /the head of the chain is 6/, (all) => all.slice(0, 5)],
  ['all dropped', 1, /the head of the chain is 6/, () => []],
  ['moved', 3, /it is missing: entry 4/, (all) => [0, 1, 3, 2, 4, 5].map((i) => all[i]!)],
  ['doubled', 4, /3 is in its place/, (all) => [0, 1, 2, 2, 3, 4, 5].map((i) => all[i]!)],
  [
    'put in without a hash',
    4,
    /does not match its hash/,
    (all) => [...all.slice(0, 3), ['', ['entry', '{"n":4}']], ...all.slice(3)],
  ],
  [
    'made unreadable',
    3,
    /does not match its hash|cannot be read/,
    (all) => all.map((one, i) => (i === 2 ? link('not JSON') : one)),
  ],
])('detects an entry that was %s', async (_, n, why, make) => {
  await forge(make);
  const verdict = await journal.verify();
  expect(verdict).toMatchObject({ whole: false, broken: { n, why: expect.stringMatching(why) } });
});

describe('damaged entries', () => {
  const damage: [string, string[]][] = [
    ['text that is no JSON', ['entry', 'not JSON', 'hash', hash('not JSON')]],
    ['an entry without its fields', ['entry', '{"n":7,"at":"2026-01-01T00:00:00.000Z","entry":{}}', 'hash', 'x']],
    ['nothing', ['other', '']],
  ];
  it.each(damage)('are listed as damaged among the others: %s', async (_, fields) => {
    await redis.xadd(keys.journal, '*', ...fields);
    await redis.xadd(keys.journal, '*', ...(await links())[0]![1]);
    const read = await journal.read({ limit: 3 });
    expect(read.map(({ action }) => action)).toEqual(['letter.discard', 'journal.damaged', 'letter.discard']);
    expect(read[1]).toMatchObject({
      id: expect.any(String),
      outcome: expect.stringContaining("'muster audit verify'"),
    });
    expect(Date.parse(read[1]!.at)).not.toBeNaN();
  });

  it('are exported with the rest, which remain usable as anchors', async () => {
    const env = {
      AMQP_URL: process.env.MUSTER_TEST_AMQP_URL,
      REDIS_URL: process.env.MUSTER_TEST_REDIS_URL,
      MUSTER_PREFIX: keys.prefix,
    };
    await redis.xadd(keys.journal, '*', 'entry', 'not JSON');
    const { code, out, err } = await muster(['audit', 'export'], env);
    expect([code, err]).toEqual([1, expect.stringContaining('1 entry is damaged')]);
    const lines = out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(lines).toHaveLength(8);
    expect(lines[6]).toMatchObject({ damaged: true, text: 'not JSON' });
    expect(lines[7]).toEqual({ head: await journal.head() });
    await redis.xdel(keys.journal, lines[6].id);
    const saved = `\ufeff${out.replaceAll('\n', '\r\n')}`;
    const verified = await json(['audit', 'verify', '--anchor', '-'], env, saved);
    expect(verified).toMatchObject({ code: 0, document: { whole: true, anchored: 6 } });
    const twice = await muster(['audit', 'verify', '--anchor', '-'], env, `${out}{"n":1,"n":2}`);
    expect([twice.code, twice.err]).toEqual([
      2,
      expect.stringContaining('line 9, column 8: the name "n" is there twice'),
    ]);
    const listed = await muster(['journal'], env);
    expect(listed.code).toBe(0);
  });
});

describe('an external anchor', () => {
  let anchor: Head;
  beforeEach(async () => {
    anchor = (await journal.head())!;
  });

  it('matches the journal, including after later entries', async () => {
    await note(journal, 7);
    expect(await journal.verify([anchor])).toMatchObject({ whole: true, anchored: 1 });
  });

  it('detects truncation, even if the head was rewritten', async () => {
    const [, , , fourth] = await links();
    await forge((all) => all.slice(0, 4));
    await redis.hset(keys.journalHead, 'n', 4, 'hash', field(fourth!, 'hash'));
    expect(await journal.verify()).toMatchObject({ whole: true });
    expect(await journal.verify([anchor])).toMatchObject({
      whole: false,
      broken: { n: 5, why: expect.stringContaining('anchor for 6') },
    });
  });

  it('detects a recomputed chain', async () => {
    await forge((all) => rechained(all, 0, (text) => text.replace('why 1', 'nothing')));
    await redis.hset(keys.journalHead, 'hash', field((await links())[5]!, 'hash'));
    expect(await journal.verify()).toMatchObject({ whole: true });
    expect(await journal.verify([anchor])).toMatchObject({
      whole: false,
      broken: { n: 6, why: expect.stringContaining('anchor') },
    });
  });
});

it('trims the oldest entries without breaking the chain', async () => {
  await redis.unlink(keys.journal, keys.journalHead);
  const small = new RedisJournal(redis, keys, 4);
  const heads: Head[] = [];
  for (let i = 1; i <= 10; i++) {
    await note(small, i);
    heads.push((await small.head())!);
  }
  expect(await small.verify(heads)).toMatchObject({
    whole: true,
    entries: 4,
    first: 7,
    last: 10,
    anchored: 4,
    forgotten: 6,
  });
  await forge((all) => all.slice(1));
  expect(await small.verify()).toMatchObject({ whole: false, broken: { n: 7 } });
});

it('can be verified and exported, and records agents that join and leave', async () => {
  const w = await world();
  const environment = Object.fromEntries(Object.entries(w.settings).map(([name, value]) => [name, String(value)]));
  try {
    await w.manager();
    const own = new RedisJournal(w.redis, keysFor(w.prefix));
    const actions = async () => (await own.read({ limit: 50 })).map(({ actor, action }) => `${actor} ${action}`);
    const ann = await w.join(
      'ann',
      capability('work').handle(() => 1),
    );
    await eventually(actions, (seen) => seen.includes('ann agent.join'));
    const named = { ...environment, MUSTER_ACTOR: 'olga' };
    expect(await json(['queue', 'pause', 'work'], named)).toMatchObject({ code: 0 });
    expect((await muster(['breaker', 'open', 'bank', '--reason', 'they migrate'], named)).code).toBe(0);
    expect((await muster(['schedule', 'pause', 'nothing'], named)).code).not.toBe(0);
    await ann.stop();
    await eventually(actions, (seen) => seen.includes('ann agent.leave'));
    const entries = (await own.read({ limit: 50 })).filter(({ actor }) => actor === 'olga');
    expect(entries.map(({ action, object, outcome }) => `${action} ${object} ${outcome}`).sort()).toEqual([
      'breaker.open bank done',
      'queue.pause work done',
      'schedule.pause nothing refused: SCHEDULE_NOT_FOUND',
    ]);
    const shown = { ...environment, ...SHOWN };
    const exported = await muster(['audit', 'export'], shown);
    // The progress bar is erased from the terminal at the end.
    expect(exported.err).toMatch(/^\[=+\] 100 % of \d+, journal entries\r\u001b\[2K$/);
    const file = join(mkdtempSync(join(tmpdir(), 'muster-anchor-')), 'anchor.ndjson');
    writeFileSync(file, exported.out);
    expect(await json(['audit', 'verify', '--anchor', file], shown)).toMatchObject({
      code: 0,
      err: '',
      document: { whole: true },
    });
    const [first] = exported.out.split('\n');
    const { text, hash: kept } = JSON.parse(first!) as { text: string; hash: string };
    expect(hash(text)).toBe(kept);
    await w.redis.xtrim(keysFor(w.prefix).journal, 'MAXLEN', 1);
    const broken = await muster(['audit', 'verify', '--anchor', file], shown);
    expect([broken.code, broken.out]).toEqual([1, expect.stringContaining('broken at entry')]);
    expect(broken.err).toContain('100 % of 1,');
  } finally {
    await w.close();
  }
});
