// The GraphStore on Redis. A thread is stored in two keys, so that deleting it is one command whatever its size.

import type { Redis } from 'ioredis';
import type { Keys } from '../../../app/catalog.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type {
  CheckpointName,
  CheckpointQuery,
  GraphStore,
  NewCheckpoint,
  StoredCheckpoint,
  Token,
  Write,
} from './store.js';

const script = (name: string) => loadScript('integrations/langgraph/graphs', name);
const scripts = {
  open: script('open'),
  put: script('put'),
  write: script('write'),
  find: script('find'),
  sweep: script('sweep'),
  keep: script('keep'),
};

/** Separates the parts of a name. No part may contain it. */
const NUL = '\0';

export interface GraphStoreOptions {
  /** How long threads are kept after their last write, in ms. Default: a day. */
  readonly retentionMs?: number;
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

export class RedisGraphStore implements GraphStore {
  readonly #redis: Redis;
  readonly #keys: Keys;
  readonly #options: GraphStoreOptions;

  constructor(redis: Redis, keys: Keys, options: GraphStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
  }

  #run(name: keyof typeof scripts, thread: string, ...args: readonly Argument[]): Promise<Reply> {
    const { now, retentionMs = 86_400_000 } = this.#options;
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, now?.() ?? '', retentionMs, thread, ...args]);
  }

  async open(thread: string, graph: string, token: number) {
    const reply = await this.#run('open', thread, graph, token);
    return Array.isArray(reply) ? { graph: String(reply[0]) } : (reply as 'open' | 'stale');
  }

  async put({ thread, namespace, id }: CheckpointName, { text, uses, values, follows }: NewCheckpoint, token?: Token) {
    const about = [token ?? '', namespace, id, text, JSON.stringify(uses), follows === undefined ? '' : `=${follows}`];
    return (await this.#run('put', thread, ...about, ...Object.entries(values).flat())) === 1;
  }

  async write({ thread, namespace, id }: CheckpointName, writes: readonly Write[], token?: Token) {
    const flat = writes.flatMap(({ task, number, text }) => [task, number, text]);
    return (await this.#run('write', thread, token ?? '', namespace, id, ...flat)) === 1;
  }

  async find(thread: string, namespace: string, id = ''): Promise<StoredCheckpoint | undefined> {
    const reply = await this.#run('find', thread, namespace, id);
    if (reply === null) return undefined;
    const [found, text, uses, values, names, writes] = reply as [string, string, ...string[][]];
    const stored = uses!.flatMap((name, i) => (values![i] === null ? [] : [[name, values![i]!]]));
    return {
      thread,
      namespace,
      id: found,
      text,
      values: Object.fromEntries(stored),
      writes: names!.map((name, i) => {
        const [task, number] = name.split(NUL).slice(-2);
        return { task: task!, number: Number(number), text: writes![i]! };
      }),
    };
  }

  async list(thread: string, { namespace, before, after, limit }: CheckpointQuery): Promise<CheckpointName[]> {
    const key = this.#keys.graphNames(thread);
    const start = namespace === undefined ? 'c' : `c${namespace}${NUL}`;
    const end = namespace === undefined ? 'd' : before === undefined ? `c${namespace}\x01` : `${start}${before}`;
    const found: CheckpointName[] = [];
    for (let last = after === undefined ? end : `c${after.namespace}${NUL}${after.id}`; found.length < limit;) {
      const page = await withStoreErrors(
        () => this.#redis.zrange(key, `(${last}`, `[${start}`, 'BYLEX', 'REV', 'LIMIT', 0, limit),
        'graphs',
      );
      const names = page.map((name) => {
        const [of, id] = name.slice(1).split(NUL);
        return { thread, namespace: of!, id: id! };
      });
      found.push(...names.filter(({ id }) => before === undefined || id < before));
      if (page.length < limit) break;
      last = page.at(-1)!;
    }
    return found.slice(0, limit);
  }

  threads(offset: number, limit: number): Promise<string[]> {
    return withStoreErrors(() => this.#redis.zrevrange(this.#keys.graphs, offset, offset + limit - 1), 'graphs');
  }

  async *startingWith(prefix: string): AsyncGenerator<readonly string[]> {
    for await (const names of scanMembers(this.#redis, this.#keys.graphs))
      yield names.filter((name) => name.startsWith(prefix));
  }

  async delete(thread: string): Promise<void> {
    await this.#run('keep', thread, '');
  }

  async sweep(limit: number) {
    const [examined, ofTasks] = (await this.#run('sweep', '', limit)) as [number, string[]];
    return { examined, ofTasks };
  }

  async *review(onlyLists: boolean): AsyncGenerator<readonly string[]> {
    for await (const names of scanMembers(this.#redis, this.#keys.graphs))
      yield ((await this.#run('sweep', '', '', onlyLists ? 1 : 0, ...names)) as [number, string[]])[1];
  }

  async keep(thread: string, ms: number): Promise<void> {
    await this.#run('keep', thread, Math.round(ms));
  }
}
