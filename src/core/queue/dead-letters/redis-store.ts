// The dead-letter index in Redis: a sorted set by time of death, and a hash with the details of each dead letter. The
// scripts are in this folder.
import type { Redis } from 'ioredis';
import { type Argument, loadReader, loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import type { DeadLetter } from './contract.js';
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
};

/** Dead letters per script call. Redis needs about 5 ms for a batch. */
const BATCH = 250;

export class RedisDeadLetterStore implements DeadLetterStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #now: (() => number) | undefined;

  /** `now` (tests only) replaces the Redis clock in the scripts, in ms. */
  constructor(redis: Redis, keys: CoreKeys, now?: () => number) {
    this.#redis = redis;
    this.#keys = keys;
    this.#now = now;
  }

  async #run<T>(name: keyof typeof scripts, args: readonly Argument[]): Promise<T> {
    const now = this.#now === undefined ? '' : String(this.#now());
    return (await runScript(this.#redis, scripts[name], [this.#keys.prefix, now, 0, ...args])) as T;
  }

  keep(letters: readonly DeadLetter[]): Promise<readonly LetterStatus[]> {
    return this.#batches(letters, (some) =>
      this.#run(
        'keep',
        some.flatMap((letter) => [
          ...keyArguments(keyOf(letter)),
          stored(letter),
          letter.queue,
          letter.tenant ?? '',
          letter.published_as === undefined ? '' : JSON.stringify(refusalOf(letter)),
        ]),
      ),
    );
  }

  async replace(letter: DeadLetter): Promise<void> {
    await this.#run('replace', [letter.id, keyOf(letter).diedAt, stored(letter)]);
  }

  check(keys: readonly LetterKey[]): Promise<readonly LetterStatus[]> {
    return this.#batches(keys, (some) =>
      this.#run(
        'keep',
        some.flatMap((key) => [...keyArguments(key), '', '', '', '']),
      ),
    );
  }

  async settle(keys: readonly LetterKey[], how: 'redriven' | 'discarded'): Promise<readonly boolean[]> {
    return this.#batches(keys, async (some) => {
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

  async *all({ since, until, tenant, oldestFirst }: LetterRange = {}): AsyncIterable<readonly DeadLetter[]> {
    // Read all ids first: concurrent removals would shift the pages.
    const index = tenant === undefined ? this.#keys.letters : this.#keys.tenantLetters(tenant);
    const ids = await callStore('letters', () => this.#redis.zrevrangebyscore(index, until ?? '+inf', since ?? '-inf'));
    if (oldestFirst === true) ids.reverse();
    for (let from = 0; from < ids.length; from += BATCH) {
      const letters = await this.#load(ids.slice(from, from + BATCH));
      yield letters.filter((letter) => tenant === undefined || letter.tenant === tenant);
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
    // An earlier version removes a dead letter and its tenant, but not its refusal.
    const tenants = await callStore('refusal', () => this.#redis.hmget(letterTenants, ...ids));
    return newestOf(ids.filter((_, i) => tenants[i] !== null).map((letter) => JSON.parse(stored[letter]!) as Refusal));
  }

  async #load(ids: readonly string[]): Promise<DeadLetter[]> {
    const loaded = await this.#run<[text: string, tenant: string][]>('load', ids);
    return loaded.flatMap(([text, tenant]) => (text === '' ? [] : { ...parsed(text), ...(tenant && { tenant }) }));
  }

  async *unattributed(): AsyncIterable<readonly DeadLetter[]> {
    const { letters, letterTenants } = this.#keys;
    const check = (ids: readonly string[]) => this.#run<[unknown: string[], difference: number]>('checkTenants', ids);
    const newest = (last: number) => callStore('letters', () => this.#redis.zrevrange(letters, 0, last));
    // Counts alone are equal if an earlier version has removed one dead letter and added another.
    const [unknown, difference] = await check(await newest(BATCH - 1));
    if (unknown.length === 0 && difference === 0) return;
    let cursor = '0';
    do {
      const [next, entries] = await callStore('letters', () =>
        this.#redis.hscan(letterTenants, cursor, 'COUNT', BATCH),
      );
      await check(entries.filter((_, i) => i % 2 === 0));
      cursor = next;
    } while (cursor !== '0');
    const ids = await newest(-1);
    for (let from = 0; from < ids.length; from += BATCH) {
      const [some] = await check(ids.slice(from, from + BATCH));
      if (some.length > 0) yield await this.#load(some);
    }
  }

  queues(): Promise<readonly string[]> {
    return callStore('shelves', () => this.#redis.smembers(this.#keys.shelves));
  }

  count(): Promise<number> {
    return callStore('count', () => this.#redis.zcard(this.#keys.letters));
  }

  edit(key: LetterKey, edited: EditedBody, read: number): ReturnType<DeadLetterStore['edit']> {
    return this.#run('edit', [...keyArguments(key), JSON.stringify(edited), read]);
  }

  async edited(ids: readonly string[]): Promise<ReadonlyMap<string, EditedBody>> {
    const found = new Map<string, EditedBody>();
    for (let from = 0; from < ids.length; from += BATCH) {
      const some = ids.slice(from, from + BATCH);
      const texts = await callStore('edited', () => this.#redis.hmget(this.#keys.edited, ...some));
      texts.forEach((text, i) => {
        if (text !== null) found.set(some[i]!, JSON.parse(text) as EditedBody);
      });
    }
    return found;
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

  async #batches<In, Out>(
    items: readonly In[],
    call: (some: readonly In[]) => Promise<readonly Out[]>,
  ): Promise<Out[]> {
    const answers: Out[] = [];
    for (let from = 0; from < items.length; from += BATCH)
      answers.push(...(await call(items.slice(from, from + BATCH))));
    return answers;
  }
}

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
