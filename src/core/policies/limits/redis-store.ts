// The store of limits: definitions and wait queues. The task scripts admit waiting tasks (limits.lua).

import type { ChainableCommander, Redis } from 'ioredis';
import { loadRange, type NameRange } from '../../../base/name-range.js';
import { PRIORITY_CLASSES, type PriorityClass } from '../../../base/priority.js';
import { serverTime } from '../../../base/redis/commands.js';
import { pairs, readHash, type Values } from '../../../base/redis/fields.js';
import { loadScript, type Reply, type ScriptRunner, scriptRunner } from '../../../base/redis/script.js';
import { storeError, withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import { readyTasks } from '../../queue/task/answers.js';
import type { TaskStoreOptions } from '../../queue/task/connection.js';
import { LIMIT } from './keys.js';
import {
  byTenant,
  capSpent,
  exists,
  isFull,
  MAX_TENANTS_SHOWN,
  patternsOf,
  type TenantInLine,
  waitForToken,
  withLanes,
} from './rules.js';
import {
  type LimitBacklog,
  type LimitDefinition,
  type LimitPlace,
  type LimitState,
  type LoanAnswer,
  MAX_AWAITED,
} from './store.js';
import { readUses } from './uses.js';

const script = (name: string) => loadScript('core/policies/limits', name);
const scripts = {
  set: script('limit-set'),
  clear: script('limit-clear'),
  pause: script('limit-pause'),
  place: script('limit-place'),
  lend: script('limit-lend'),
  backlog: script('limit-backlog'),
};
/** The bounds of backlog(): the keys that it checks, the limits that it counts, and the reads that those share. */
const [MAX_KEYS, MAX_LIMITS, MAX_READS] = [5000, 500, 2000];

type Fields = Values<typeof LIMIT>;
type Stored = Readonly<Record<string, string>>;

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export class LimitStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #run: ScriptRunner<typeof scripts>;
  readonly #now: TaskStoreOptions['now'];

  /** @internal */
  constructor(redis: Redis, keys: CoreKeys, options: TaskStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, options.now, 0);
    this.#now = options.now;
  }

  /** `key` may be a pattern. Running tasks continue. Managers admit the tasks that now fit by calling release(). */
  async set(key: string, { concurrency, rate }: LimitDefinition): Promise<'set' | 'changed'> {
    const args = [key, concurrency ?? '', rate?.tokens ?? '', rate?.perMs ?? '', rate?.burst ?? ''];
    return (await this.#run('set', args)) as 'set' | 'changed';
  }

  /** Resolves to false if the limit did not exist. release() admits all of its waiting tasks. */
  async clear(key: string): Promise<boolean> {
    return (await this.#run('clear', [key])) === 1;
  }

  /**
   * For `ms` (at least 1), no task that names the key starts, whether or not the limit is defined. Never shortens an
   * earlier pause. Resolves to the ms for which the limit is now paused.
   */
  async pause(key: string, ms: number): Promise<number> {
    return (await this.#run('pause', [key, ms])) as number;
  }

  /** Ends a pause. Resolves to false if the limit was not paused. */
  async resume(key: string): Promise<boolean> {
    return (await this.#run('pause', [key, 0])) === 1;
  }

  /**
   * The handler of a running attempt begins (`lends`) or ends a wait for other tasks. Meanwhile its descendants and the
   * first MAX_AWAITED of the `awaited` tasks may use the slots of the limits that they share with it.
   */
  async changeLoan(id: string, token: number, lends: boolean, awaited: readonly string[] = []): Promise<LoanAnswer> {
    const [isDone, ready] = (await this.#run('lend', [
      id,
      token,
      lends ? 'lend' : 'take_back',
      ...awaited.slice(0, MAX_AWAITED),
    ])) as Reply[];
    return { isDone: isDone === 1, ready: readyTasks(ready!) };
  }

  /** Also finds a key without a definition that matches a pattern, is paused, or is in use. */
  async find(key: string): Promise<LimitState | undefined> {
    const [seen] = await this.#load([key]);
    return exists(seen!) ? seen : undefined;
  }

  /** The `pausedMs` of find(), without reading the tasks that wait. */
  async pausedMs(key: string): Promise<number | undefined> {
    const until = await this.#call(() => this.#redis.hget(this.#keys.limit(key), LIMIT.paused_until.stored));
    const ms = until === null ? 0 : Number(until) - (await this.#time());
    return ms > 0 ? ms : undefined;
  }

  /** Limits and patterns that are defined, and keys that are paused, waited for, or in use under a pattern. By key. */
  async list(range: NameRange = {}): Promise<readonly LimitState[]> {
    const keys = await this.#call(() => this.#redis.smembers(this.#keys.limits));
    return loadRange(keys, range, async (some) => (await this.#load(some)).filter(exists));
  }

  /** Counts the tasks that wait at limits, at a bounded cost. */
  async backlog(): Promise<LimitBacklog> {
    const [isMore, groups, limits] = (await this.#run('backlog', [MAX_KEYS, MAX_LIMITS, MAX_READS])) as [
      number,
      [string, PriorityClass, string, number, number][],
      [string, string, number, number, number, number][],
    ];
    return {
      isMore: isMore === 1,
      groups: groups.map(([capability, priority, uses, isAside, tasks]) => ({
        capability,
        priority,
        keys: readUses(uses).map(({ key }) => key),
        isAside: isAside === 1,
        tasks,
      })),
      limits: limits.map(([key, pattern, pausedMs, concurrency, taken, hasSpareTokens]) => ({
        key,
        pattern: pattern || undefined,
        pausedMs: pausedMs || undefined,
        concurrency: concurrency < 0 ? undefined : concurrency,
        taken,
        hasSpareTokens: hasSpareTokens === 1,
      })),
    };
  }

  /** The limit at which a task or the head of its lane waits, and its position there. undefined if there is none. */
  async place(id: string): Promise<(LimitPlace & { readonly limit: string }) | undefined> {
    const place = (await this.#run('place', [id])) as
      | []
      | [string, number, number, number, number, number, number, number, string];
    if (place.length === 0) return undefined;
    const [limit, since, ahead, tenants, urgent, nextInMs, invited, isAside, oldest] = place;
    return {
      limit,
      since,
      ahead,
      tenants,
      urgent,
      nextInMs: nextInMs || undefined,
      waitsForAgents: isAside === 1,
      invited,
      oldestInvited: oldest || undefined,
    };
  }

  /** The tasks that hold a slot, sorted; undefined if the limit has a free slot, or more than `max` holders. */
  async holdersIfFull(key: string, max: number): Promise<readonly string[] | undefined> {
    const state = await this.find(key);
    if (!isFull(state) || state!.inUse > max) return undefined;
    const holders = await this.#call(() => this.#redis.smembers(this.#keys.using(key)));
    return isFull({ ...state!, inUse: holders.length }) ? holders.sort() : undefined;
  }

  async #load(keys: readonly string[]): Promise<LimitState[]> {
    if (keys.length === 0) return [];
    const now = await this.#time();
    const names = [...new Set(keys.flatMap((key) => [key, ...patternsOf(key)]))];
    const asked = this.#redis.pipeline();
    for (const name of names) asked.hgetall(this.#keys.limit(name));
    for (const key of keys)
      asked.scard(this.#keys.using(key)).smembers(this.#keys.lanes(key)).smembers(this.#keys.sideLines(key));
    const replies = (await this.#exec(asked)).values();
    const hashes = new Map(names.map((name) => [name, readHash(LIMIT, replies.next().value as Stored)]));
    const found = keys.map((key) => ({
      key,
      inUse: replies.next().value as number,
      lanes: replies.next().value as string[],
      routes: [...PRIORITY_CLASSES.map(String), ...(replies.next().value as string[])],
    }));
    const tenants = await this.#tenantsOf(found);
    const counted = this.#redis.pipeline();
    for (const { lanes } of found) for (const lane of lanes) counted.zcard(this.#keys.lane(lane));
    const sizes = ((await this.#exec(counted)) as number[]).values();
    return found.map(({ key, inUse, lanes }) => {
      const waiting = withLanes(
        byTenant(tenants.get(key)!),
        lanes.map((lane) => [lane, sizes.next().value!]),
      );
      return { key, inUse, waiting, ...capacityOf(key, hashes, now) };
    });
  }

  /** By limit, the first tenants of each line. A route is a class, followed by the name of a side line. */
  async #tenantsOf(limits: readonly { key: string; routes: string[] }[]): Promise<Map<string, TenantInLine[]>> {
    const lines = limits.flatMap(({ key, routes }) =>
      routes.map((route) => ({ key, priority: Number(route[0]) as PriorityClass, line: key + route.slice(1) })),
    );
    const asked = this.#redis.pipeline();
    for (const { priority, line } of lines)
      asked.zrange(this.#keys.turns(priority, line), 0, String(MAX_TENANTS_SHOWN - 1), 'WITHSCORES');
    const entries = ((await this.#exec(asked)) as string[][]).flatMap((turns, n) =>
      Array.from(pairs(turns), ([tenant, turn]) => ({ ...lines[n]!, tenant, turn: Number(turn) })),
    );
    const counted = this.#redis.pipeline();
    for (const { priority, line, tenant } of entries) counted.zcard(this.#keys.waiting(priority, line, tenant));
    const sizes = (await this.#exec(counted)) as number[];
    const tenants = new Map(limits.map(({ key }) => [key, [] as TenantInLine[]]));
    for (const [i, entry] of entries.entries()) tenants.get(entry.key)!.push({ ...entry, tasks: sizes[i]! });
    return tenants;
  }

  async #time(): Promise<number> {
    return this.#now?.() ?? this.#call(() => serverTime(this.#redis));
  }

  async #exec(pipeline: ChainableCommander): Promise<unknown[]> {
    const replies = (await this.#call(() => pipeline.exec())) ?? [];
    return replies.map(([error, reply]) => {
      if (error !== null) throw storeError(error, 'limits');
      return reply;
    });
  }

  #call<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'limits');
  }
}

function definitionOf({ concurrency, tokens, per_ms, burst }: Fields): LimitDefinition | undefined {
  const rate = tokens === undefined ? undefined : { tokens, perMs: per_ms!, ...(burst !== undefined && { burst }) };
  return (concurrency ?? rate) === undefined ? undefined : { concurrency, rate };
}

/** `hashes` has those of the key and of all patterns that match it. */
function capacityOf(key: string, hashes: ReadonlyMap<string, Fields>, now: number) {
  const { spent_until = 0, spent_at, last_weight, paused_until = 0 } = hashes.get(key)!;
  const source = [key, ...patternsOf(key)].find((name) => definitionOf(hashes.get(name)!) !== undefined) ?? key;
  const definition = definitionOf(hashes.get(source)!);
  const rate = definition?.rate;
  return {
    definition,
    pattern: source === key ? undefined : source,
    pausedMs: paused_until > now ? paused_until - now : undefined,
    tokenInMs: (rate && waitForToken(rate, capSpent(rate, spent_until, spent_at, last_weight), now)) ?? 0,
  };
}
