// Journal search returns exactly what filtering the whole journal returns, on Redis and in memory.

import * as fc from 'fast-check';
import type { Redis } from 'ioredis';
import { openRedis } from '../../src/base/redis/client.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import { RedisJournal } from '../../src/core/journal/redis-store.js';
import { entriesAfter, type JournalFilter, lastEntries } from '../../src/core/journal/search.js';
import type { Journal, JournalEntry } from '../../src/core/journal/store.js';
import { json, muster } from '../interfaces/cli/terminal.js';
import { newStores } from '../support/embedded.js';
import { sharedRedisUrl } from '../support/shared-servers.js';
import { testKeys } from '../support/test-keys.js';
import { world } from '../support/world.js';

const ACTORS = ['ann', 'anna', 'key:ci'];
const ACTIONS = ['letter.replay', 'letter.discard', 'agent.join', 'agent.leave', 'limit.set'];
/** More than two pages. */
const COUNT = 2300;

/** Reference implementation: scans every entry. */
function naive(all: readonly JournalEntry[], { actor, action, object, of, since }: JournalFilter): JournalEntry[] {
  const is = (value: string, wanted?: string) =>
    wanted === undefined || value === wanted || (wanted.endsWith('*') && value.indexOf(wanted.slice(0, -1)) === 0);
  return all.filter((entry) => {
    const byAgent = entry.action === 'agent.join' || entry.action === 'agent.leave';
    if (of === 'operators' && byAgent) return false;
    if (of === 'agents' && !byAgent) return false;
    if (since !== undefined && Number(entry.id.split('-')[0]) < since) return false;
    return is(entry.actor, actor) && is(entry.action, action) && is(entry.object, object);
  });
}

const filters = (all: readonly JournalEntry[]) =>
  fc.record<JournalFilter>(
    {
      actor: fc.constantFrom('ann', 'ann*', 'nobody', '*'),
      action: fc.constantFrom(...ACTIONS, 'letter.*', 'agent.*'),
      object: fc.constantFrom('7', '1*', '2299'),
      of: fc.constantFrom('operators', 'agents', 'all'),
      since: fc.nat(all.length - 1).map((i) => Number(all[i]!.id.split('-')[0])),
    },
    { requiredKeys: [] },
  );

async function fill(journal: Journal, pass: () => void): Promise<readonly JournalEntry[]> {
  const entries: JournalEntry[] = [];
  for (let i = 0; i < COUNT; i++) {
    pass();
    const [actor, action] = [ACTORS[i % ACTORS.length]!, ACTIONS[i % ACTIONS.length]!];
    entries.push(await journal.append({ actor, action, object: String(i), outcome: 'done' }));
  }
  return entries;
}

async function check(journal: Journal, all: readonly JournalEntry[], runs: number): Promise<void> {
  await fc.assert(
    fc.property(filters(all), fc.constantFrom(1, 3, 50, 5000), async (filter, limit) => {
      const wanted = naive(all, filter);
      expect(await lastEntries(journal, filter, limit)).toEqual(wanted.slice(-limit));
      // Paging from the start returns each entry once, and terminates.
      const paged: JournalEntry[] = [];
      for (let after = '0-0', pages = 0; pages < 6; pages++) {
        const { entries, upTo } = await entriesAfter(journal, filter, after, Math.max(limit, 500));
        paged.push(...entries);
        after = upTo;
      }
      expect(paged).toEqual(wanted);
    }),
    { numRuns: runs },
  );
}

describe('journal search', () => {
  const keys = testKeys();
  let redis: Redis;
  beforeAll(async () => {
    redis = await openRedis({ url: sharedRedisUrl(), name: 'journal-search-test' });
  });
  afterAll(async () => {
    await redis.unlink(keys.journal, keys.journalHead);
    redis.disconnect();
  });

  it('matches a full scan in memory', async () => {
    const clock = new ManualClock();
    const journal = newStores(clock).journal;
    await check(journal, await fill(journal, () => clock.advance(3)), 60);
  });

  it('matches a full scan on Redis', async () => {
    const journal = new RedisJournal(redis, keys);
    await check(journal, await fill(journal, () => undefined), 25);
  });
});

it('works from the CLI, and omits joins and departures by default', async () => {
  const w = await world();
  try {
    const { AMQP_URL, REDIS_URL, MUSTER_PREFIX } = w.settings as Record<string, string>;
    const env = { AMQP_URL, REDIS_URL, MUSTER_PREFIX };
    const { journal } = w.client.instance.ports;
    await journal.append({ actor: 'ann', action: 'agent.join', object: 'ann', outcome: 'done' });
    await journal.append({ actor: 'pat', action: 'limit.set', object: 'openai', outcome: 'done' });
    await journal.append({ actor: 'kim', action: 'letter.replay', object: '3 letters', outcome: 'done' });
    const actors = async (...words: string[]) =>
      (await json(['journal', ...words], env)).document.map(({ actor }: JournalEntry) => actor);
    expect(await actors()).toEqual(['pat', 'kim']);
    expect(await actors('--of', 'all')).toEqual(['ann', 'pat', 'kim']);
    expect(await actors('--of', 'agents')).toEqual(['ann']);
    expect(await actors('--action', 'limit.*')).toEqual(['pat']);
    expect(await actors('--actor', 'k*', '--object', '3 letters', '--since', '1h')).toEqual(['kim']);
    expect(await actors('--since', '2999-01-01T00:00:00Z')).toEqual([]);
    const wrong = await muster(['journal', '--of', 'everybody'], env);
    expect(wrong.code).toBe(2);
    expect(wrong.err).toContain("--of is not valid: 'everybody' is not one of operators, agents, all");
  } finally {
    await w.close();
  }
});
