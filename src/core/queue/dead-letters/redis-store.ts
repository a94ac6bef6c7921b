// The dead-letter index in Redis: a sorted set by time of death, and a hash with the details of each dead letter. The
// scripts are in this folder.

import type { Redis } from 'ioredis';
import { cursorPages } from '../../../base/cursor-pages.js';
import { writeAll } from '../../../base/redis/commands.js';
import { type Argument, jsonForLua, loadReader, loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import type { DeadLetter } from './contract.js';
import { capabilityIndex, entriesOf, nameDigest, queueIndex } from './entries.js';
import { idPages, idsInRange, type Place } from './id-pages.js';
import {
  type DeadLetterStore,
  type EditedBody,
  keyOf,
  type LetterKey,
  type LetterRange,
  type LetterStatus,
  newestOf,
  type Refusal,
  refusalOf,
  type Success,
  type Tally,
  type TallyQuery,
} from './store.js';

const script = (name: string) => loadScript('core/queue/dead-letters', name);
const load = loadReader('core/queue/dead-letters', 'load');
const scripts = {
  keep: script('keep'),
  replace: script('replace'),
  settle: script('settle'),
  load,
  checkTenants: loadReader('core/queue/dead-letters', 'check-tenants'),
  edit: script('edit'),
  success: script('success'),
  tally: script('tally'),
};

/** Dead letters per script call. Redis needs about 5 ms for a batch. */
const BATCH = 250;
/** Writing a dead letter with its entries takes several times as long as reading it. */
const WRITE_BATCH = 100;
/** How many of the newest dead letters are checked for their entries before the counts are trusted. */
const SPOT_CHECKS = 10;
/** Messages that are read per tally. A group shows fewer, because it adds up several tallies. */
const MAX_MESSAGES = 30;
const UNFINISHED_REPLAY_MS = 86_400_000;

type StoredTally = [
  count: number,
  newest: string,
  firstAt: string,
  counters: string[],
  messages: string[],
  recent: number[],
];

export class RedisDeadLetterStore implements DeadLetterStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;
  #recounting: Promise<void> | undefined;

  /** `now` (tests only) replaces the Redis clock in the scripts, in ms. */
  constructor(redis: Redis, keys: CoreKeys, now?: () => number) {
    this.#redis = redis;
    this.#keys = keys;
    this.#now = now;
  }

  async beginReplay(selection: string, now: number): Promise<number | undefined> {
    const key = this.#keys.unfinishedReplay(selection);
    const [earlier] = await writeAll(this.#redis, this.#keys.prefix, [
      ['GET', key],
      ['SET', key, now, 'NX', 'PX', UNFINISHED_REPLAY_MS],
    ]);
    return typeof earlier === 'string' ? Number(earlier) : undefined;
  }

  async finishReplay(selection: string): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['DEL', this.#keys.unfinishedReplay(selection)]]);
  }

  async #run<T>(name: keyof typeof scripts, args: readonly Argument[]): Promise<T> {
    return (await runScript(this.#redis, scripts[name], [this.#keys.prefix, this.#now?.() ?? '', 0, ...args])) as T;
  }

  keep(letters: readonly DeadLetter[]): Promise<readonly LetterStatus[]> {
    return inBatches(letters, (some) =>
      this.#run(
        'keep',
        some.flatMap((letter) => [
          ...keyArguments(keyOf(letter)),
          stored(letter),
          letter.queue,
          letter.tenant ?? '',
          letter.published_as === undefined ? '' : JSON.stringify(refusalOf(letter)),
          jsonForLua(entriesOf(letter)),
        ]),
      ),
    );
  }

  async replace(letter: DeadLetter): Promise<void> {
    await this.#run('replace', replacement(letter, stored(letter)));
  }

  check(keys: readonly LetterKey[]): Promise<readonly LetterStatus[]> {
    return inBatches(keys, (some) =>
      this.#run(
        'keep',
        some.flatMap((key) => [...keyArguments(key), '', '', '', '', '']),
      ),
    );
  }

  async settle(keys: readonly LetterKey[], how: 'redriven' | 'discarded'): Promise<readonly boolean[]> {
    return inBatches(keys, async (some) => {
      const args = some.flatMap(({ id, diedAt }) => [id, diedAt]);
      return (await this.#run<number[]>('settle', [how, ...args])).map((answer) => answer === 1);
    });
  }

  async restore(keys: readonly LetterKey[]): Promise<void> {
    if (keys.length === 0) return;
    await callStore('restore', () =>
      this.#redis.zrem(this.#keys.discarded, ...keys.map(({ id, diedAt }) => `${id}@${diedAt}`)),
    );
  }

  async *all(range: LetterRange = {}): AsyncIterable<readonly DeadLetter[]> {
    const { tenant, pageSize = BATCH } = range;
    let size = Math.max(1, Math.min(pageSize, BATCH));
    const pages = await this.#idPages(range, size);
    const next = () => callStore('letters', async () => pages.next());
    for (let page = await next(); !page.done; page = await next()) {
      // A caller that needs more than it expected is filtering.
      for (let from = 0; from < page.value.length; from += size, size = Math.min(2 * size, BATCH)) {
        const letters = await this.#load(page.value.slice(from, from + size));
        yield letters.filter((letter) => tenant === undefined || letter.tenant === tenant);
      }
    }
  }

  /** Reads the narrowest index. */
  async #idPages(range: LetterRange, size: number) {
    const { names, fingerprint, capability, tenant } = range;
    const { letters, letterIndex, tenantLetters } = this.#keys;
    const pagesOf = (indexes: readonly string[]) => idPages(this.#redis, indexes, range, size);
    if (names === undefined && tenant !== undefined) return pagesOf([tenantLetters(tenant)]);
    if ((names ?? fingerprint ?? capability) === undefined) return pagesOf([letters]);
    await this.#checkEntries();
    if (names !== undefined) return [idsInRange(await this.#placesOf(names), range)].values();
    const indexes = fingerprint === undefined ? [capabilityIndex(capability!)] : await this.#causes(range);
    return pagesOf(indexes.map((index) => letterIndex(index)));
  }

  async #placesOf(names: readonly string[]): Promise<Place[]> {
    const { letters, letterNames } = this.#keys;
    const idsOf = async (name: string): Promise<string[]> => {
      const digest = nameDigest(name);
      const entries = await this.#redis.zrange(letterNames, `[${digest} `, `(${digest}!`, 'BYLEX');
      return [name, ...entries.map((entry) => entry.slice(digest.length + 1))];
    };
    return callStore('letters', async () => {
      const ids = [...new Set((await inBatches(names, (some) => Promise.all(some.map(idsOf)))).flat())];
      const scores = await inBatches(ids, (some) => this.#redis.zmscore(letters, ...some), BATCH);
      return ids.flatMap((id, i): Place[] => (scores[i] === null ? [] : [[Number(scores[i]), id]]));
    });
  }

  async #causes({ fingerprint: prefix = '', capability, after = '', limit }: TallyQuery): Promise<string[]> {
    const all = await callStore('causes', () => this.#redis.smembers(this.#keys.causes));
    const fingerprintOf = (cause: string): string => cause.split(':', 1)[0]!;
    const isOfCapability = (cause: string): boolean => capability === undefined || cause.endsWith(`:${capability}`);
    const wanted = all.filter(
      (cause) => cause.startsWith(prefix) && fingerprintOf(cause) > after && isOfCapability(cause),
    );
    const first = new Set([...new Set(wanted.map(fingerprintOf))].sort().slice(0, limit));
    return wanted.filter((cause) => first.has(fingerprintOf(cause)));
  }

  async tallies(query: TallyQuery): Promise<readonly Tally[]> {
    await this.#checkEntries();
    const read = async () => inBatches(await this.#causes(query), (some) => this.#tallies(some, query));
    let tallies = await read();
    if (tallies.includes(undefined)) tallies = await this.recount().then(read);
    return tallies.filter((tally) => tally !== undefined);
  }

  /** A tally is undefined if its newest dead letter is invalid, in which case others may be too. */
  async #tallies(causes: readonly string[], { times = [] }: TallyQuery): Promise<(Tally | undefined)[]> {
    const read = await this.#run<StoredTally[]>('tally', [MAX_MESSAGES, JSON.stringify(times.map(String)), ...causes]);
    const counted = read.filter(([count]) => count > 0);
    const samples = new Map((await this.#load(counted.map(([, id]) => id))).map((letter) => [letter.id, letter]));
    return counted.map(([count, id, firstAt, counters, messages, recent]) => {
      const newest = samples.get(id);
      const counts = { counters: toCounts(counters), messages: toCounts(messages) };
      return newest && { count, firstAt: Number(firstAt), newest, recent, ...counts };
    });
  }

  async linkedRuns(): Promise<readonly string[]> {
    await this.#checkEntries();
    return callStore('linkedRuns', () => this.#redis.smembers(this.#keys.linkedRuns));
  }

  /** The newest are read too, since the numbers are equal if one entry is missing and another is stale. */
  async #checkEntries(): Promise<void> {
    const newest = await callStore('letters', () => this.#redis.zrevrange(this.#keys.letters, 0, SPOT_CHECKS - 1));
    if ((await this.#read(newest.length === 0 ? [''] : newest)).hasWrongEntries) await this.recount();
  }

  recount(): Promise<void> {
    this.#recounting ??= callStore('recount', () => this.#readEverything()).finally(() => {
      this.#recounting = undefined;
    });
    return this.#recounting;
  }

  async #readEverything(): Promise<void> {
    const { letters, letterEntries } = this.#keys;
    for await (const _ of this.all());
    for await (const entries of cursorPages((cursor) =>
      this.#redis.hscan(letterEntries, cursor, 'COUNT', WRITE_BATCH),
    )) {
      const ids = entries.filter((_, i) => i % 2 === 0);
      const scores = await this.#redis.zmscore(letters, ...ids);
      await this.#load(ids.filter((_, i) => scores[i] === null));
    }
  }

  async find(id: string): Promise<DeadLetter | undefined> {
    return (await this.#load([id]))[0];
  }

  async refusal(id: string): Promise<Refusal | undefined> {
    const { refusals, letterTenants } = this.#keys;
    const stored = await callStore('refusal', () => this.#redis.hgetall(refusals(id)));
    const ids = Object.keys(stored);
    if (ids.length === 0) return undefined;
    // Versions before 0.6 removed a dead letter and its tenant, not its refusal.
    const tenants = await callStore('refusal', () => this.#redis.hmget(letterTenants, ...ids));
    return newestOf(ids.filter((_, i) => tenants[i] !== null).map((letter) => JSON.parse(stored[letter]!) as Refusal));
  }

  async #load(ids: readonly string[]): Promise<DeadLetter[]> {
    return ids.length === 0 ? [] : (await this.#read(ids)).letters;
  }

  /** Also adds the entries of dead letters indexed before 0.7. */
  async #read(ids: readonly string[]): Promise<{ letters: DeadLetter[]; hasWrongEntries: boolean }> {
    const [loaded, differs] = await this.#run<[[text: string, tenant: string, lacksEntries: number][], number]>(
      'load',
      ids,
    );
    const valid = loaded.filter(([text]) => text !== '');
    const letters = valid.map(([text, tenant]) => ({ ...parsed(text), ...(tenant && { tenant }) }));
    const lacking = letters.filter((_, i) => valid[i]![2] === 1);
    await inBatches(lacking, async (some) => [
      await this.#run(
        'replace',
        some.flatMap((letter) => replacement(letter, '')),
      ),
    ]);
    return { letters, hasWrongEntries: differs === 1 };
  }

  async *unattributed(): AsyncIterable<readonly DeadLetter[]> {
    const { letters, letterTenants } = this.#keys;
    const check = (ids: readonly string[]) => this.#run<[unknown: string[], difference: number]>('checkTenants', ids);
    const newest = (last: number) => callStore('letters', () => this.#redis.zrevrange(letters, 0, last));
    // Counts alone are equal if one tenant is missing and another is stale.
    const [unknown, difference] = await check(await newest(BATCH - 1));
    if (unknown.length === 0 && difference === 0) return;
    const scan = (cursor: string) =>
      callStore('letters', () => this.#redis.hscan(letterTenants, cursor, 'COUNT', BATCH));
    for await (const entries of cursorPages(scan)) await check(entries.filter((_, i) => i % 2 === 0));
    const ids = await newest(-1);
    for (let from = 0; from < ids.length; from += BATCH) {
      const [some] = await check(ids.slice(from, from + BATCH));
      if (some.length > 0) yield await this.#load(some);
    }
  }

  queues(): Promise<readonly string[]> {
    return callStore('shelves', () => this.#redis.smembers(this.#keys.shelves));
  }

  async count(queue?: string): Promise<number> {
    const { letters, letterIndex } = this.#keys;
    if (queue !== undefined) await this.#checkEntries();
    return callStore('count', () => this.#redis.zcard(queue === undefined ? letters : letterIndex(queueIndex(queue))));
  }

  edit(key: LetterKey, edited: EditedBody, read: number): ReturnType<DeadLetterStore['edit']> {
    return this.#run('edit', [...keyArguments(key), JSON.stringify(edited), read]);
  }

  async edited(ids: readonly string[]): Promise<ReadonlyMap<string, EditedBody>> {
    const read = (some: readonly string[]) => callStore('edited', () => this.#redis.hmget(this.#keys.edited, ...some));
    const texts = await inBatches(ids, read, BATCH);
    return new Map(texts.flatMap((text, i) => (text === null ? [] : [[ids[i]!, JSON.parse(text) as EditedBody]])));
  }

  async recordSuccess(success: Success): Promise<void> {
    await this.#run('success', [success.capability, success.at, JSON.stringify(success)]);
  }

  async successes(): Promise<ReadonlyMap<string, Success>> {
    const all = await callStore('successes', () => this.#redis.hgetall(this.#keys.successes));
    return new Map(Object.entries(all).map(([capability, text]) => [capability, JSON.parse(text) as Success]));
  }

  async forgetSuccess(capability: string): Promise<void> {
    await callStore('forgetSuccess', () => this.#redis.hdel(this.#keys.successes, capability));
  }
}

async function inBatches<In, Out>(
  items: readonly In[],
  call: (some: readonly In[]) => Promise<readonly Out[]>,
  size = WRITE_BATCH,
): Promise<Out[]> {
  const answers: Out[] = [];
  for (let from = 0; from < items.length; from += size) answers.push(...(await call(items.slice(from, from + size))));
  return answers;
}

const toCounts = (pairs: readonly string[]): Map<string, number> =>
  new Map(pairs.flatMap((name, i) => (i % 2 === 0 ? [[name, Number(pairs[i + 1])]] : [])));

const replacement = (letter: DeadLetter, json: string): Argument[] => [
  letter.id,
  keyOf(letter).diedAt,
  json,
  jsonForLua(entriesOf(letter)),
];

const keyArguments = ({ id, diedAt, task, death }: LetterKey): Argument[] => [id, diedAt, task ?? '', death];

/** Three fields come first, because the scripts read them from the start of the string. */
function stored({ task, death, published_as, tenant: _, ...rest }: DeadLetter): string {
  return JSON.stringify({ task: task ?? '', death, published_as, ...rest });
}

function parsed(text: string): DeadLetter {
  const { task, ...rest } = JSON.parse(text) as DeadLetter & { task: string };
  return task === '' ? rest : { ...rest, task };
}

const callStore = <T>(what: string, ask: () => Promise<T>): Promise<T> => withStoreErrors(ask, what);
