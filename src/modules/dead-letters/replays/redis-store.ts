// The ReplayStore on Redis. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { readAll } from '../../../base/redis/commands.js';
import { readHash } from '../../../base/redis/fields.js';
import { type Argument, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { REPLAY, type ReplayKeys } from './keys.js';
import { KEPT_MS, type ReplayCounts, type ReplayEnd, type ReplayStore, type StoredReplay } from './store.js';

const script = (name: string) => loadScript('modules/dead-letters/replays', name);
const scripts = { begin: script('begin'), take: script('take'), progress: script('progress'), stop: script('stop') };

export class RedisReplayStore implements ReplayStore {
  readonly #redis: Redis;
  readonly #keys: ReplayKeys;
  readonly #now: (() => number) | undefined;

  /** `now` (tests only) replaces the Redis clock in the scripts, in ms. */
  constructor(redis: Redis, keys: ReplayKeys, { now }: { readonly now?: () => number } = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#now = now;
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, this.#now?.() ?? '', ...args]);
  }

  async begin({ id, request, by }: Parameters<ReplayStore['begin']>[0]): Promise<void> {
    await this.#run('begin', [id, JSON.stringify(request), by]);
  }

  async find(id: string): Promise<StoredReplay | undefined> {
    const { prefix, replay, replays } = this.#keys;
    const [pairs, dueAt, [seconds, micros]] = (await readAll(this.#redis, prefix, [
      ['HGETALL', replay(id)],
      ['ZSCORE', replays, id],
      ['TIME'],
    ])) as [string[], string | null, [string, string]];
    const hash = Object.fromEntries(pairs.flatMap((name, i) => (i % 2 === 0 ? [[name, pairs[i + 1]!]] : [])));
    const now = this.#now?.() ?? Number(seconds) * 1000 + Number(micros) / 1000;
    const found = toReplay(id, hash);
    if (found === undefined || found.endedAt !== undefined || Number(dueAt) > now) return found;
    const { runner: _, ...waiting } = found;
    return waiting;
  }

  async take(runner: string, leaseMs: number): Promise<StoredReplay | undefined> {
    const [id, fields = []] = (await this.#run('take', [runner, leaseMs])) as [string?, string[]?];
    if (id === undefined) return undefined;
    const hash = Object.fromEntries(fields.flatMap((name, i) => (i % 2 === 0 ? [[name, fields[i + 1]!]] : [])));
    return toReplay(id, hash);
  }

  async recordProgress(
    ...[id, runner, progress, leaseMs]: Parameters<ReplayStore['recordProgress']>
  ): ReturnType<ReplayStore['recordProgress']> {
    const args = [id, runner, JSON.stringify(progress), leaseMs, ''];
    return (await this.#run('progress', args)) as 'continue' | 'stop' | 'lost';
  }

  async end(id: string, runner: string, end: ReplayEnd): Promise<void> {
    await this.#run('progress', [id, runner, JSON.stringify(end), '', KEPT_MS]);
  }

  async stop(id: string): ReturnType<ReplayStore['stop']> {
    return (await this.#run('stop', [id])) as 'stopping' | 'over' | 'unknown';
  }
}

function toReplay(id: string, hash: Readonly<Record<string, string>>): StoredReplay | undefined {
  const { request, by = '', began_at, ended_at, runner, progress } = readHash(REPLAY, hash);
  if (began_at === undefined) return undefined;
  return {
    id,
    request,
    by,
    beganAt: began_at,
    ...(ended_at !== undefined && { endedAt: ended_at }),
    ...(runner !== undefined && { runner }),
    ...(progress !== undefined && { progress: progress as ReplayCounts }),
  };
}
