// The store of background replays. One manager runs each replay; if it fails, another takes over.

import type { Redis } from 'ioredis';
import { readAll } from '../../../base/redis/commands.js';
import { readHash, recordOf } from '../../../base/redis/fields.js';
import { loadScript, type ScriptRunner, scriptRunner } from '../../../base/redis/script.js';
import type { BackgroundReplay } from './contract.js';
import { REPLAY, type ReplayKeys } from './keys.js';

/** The progress of a replay, summed over all managers that ran it. */
export interface ReplayCounts {
  readonly selected: number;
  readonly redriven: number;
  readonly refused: number;
  /** True if the canary has passed or there is none. */
  readonly pastCanary?: boolean;
}

/** How a replay ended. */
export interface ReplayEnd extends ReplayCounts, Pick<BackgroundReplay, 'superseded' | 'stopped' | 'why' | 'canary'> {
  readonly refusals: Readonly<BackgroundReplay['refusals']>;
}

export interface StoredReplay {
  readonly id: string;
  /** Plain data. */
  readonly request: unknown;
  readonly by: string;
  /** ms since 1970, by the clock of the store. */
  readonly beganAt: number;
  readonly endedAt?: number;
  /** The manager that runs it. */
  readonly runner?: string;
  readonly progress?: ReplayCounts | ReplayEnd;
}

/** How long a replay is kept after it ends. */
export const KEPT_MS = 7 * 86_400_000;

const script = (name: string) => loadScript('modules/dead-letters/replays', name);
const scripts = { begin: script('begin'), take: script('take'), progress: script('progress'), stop: script('stop') };

/** Methods reject with STORE_UNAVAILABLE and can safely be repeated. */
export class ReplayStore {
  readonly #redis: Redis;
  readonly #keys: ReplayKeys;
  readonly #run: ScriptRunner<typeof scripts>;
  readonly #now: (() => number) | undefined;

  /** @internal `now` (tests only) replaces the Redis clock in the scripts, in ms. */
  constructor(redis: Redis, keys: ReplayKeys, { now }: { readonly now?: () => number } = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, now);
    this.#now = now;
  }

  async begin({ id, request, by }: Pick<StoredReplay, 'id' | 'request' | 'by'>): Promise<void> {
    await this.#run('begin', [id, JSON.stringify(request), by]);
  }

  /** `runner` is absent if the lease has expired or was released. */
  async find(id: string): Promise<StoredReplay | undefined> {
    const { prefix, replay, replays } = this.#keys;
    const [pairs, dueAt, [seconds, micros]] = (await readAll(this.#redis, prefix, [
      ['HGETALL', replay(id)],
      ['ZSCORE', replays, id],
      ['TIME'],
    ])) as [string[], string | null, [string, string]];
    const now = this.#now?.() ?? Number(seconds) * 1000 + Number(micros) / 1000;
    const found = toReplay(id, recordOf(pairs));
    if (found === undefined || found.endedAt !== undefined || Number(dueAt) > now) return found;
    const { runner: _, ...waiting } = found;
    return waiting;
  }

  /** Leases an unclaimed replay to the manager `runner`, until `leaseMs` after its last recordProgress(). */
  async take(runner: string, leaseMs: number): Promise<StoredReplay | undefined> {
    const [id, fields = []] = (await this.#run('take', [runner, leaseMs])) as [string?, string[]?];
    if (id === undefined) return undefined;
    return toReplay(id, recordOf(fields));
  }

  /**
   * Records progress and renews the lease. stop: a stop was requested. lost: the replay has ended, or another manager
   * runs it.
   */
  async recordProgress(
    id: string,
    runner: string,
    progress: ReplayCounts,
    leaseMs: number,
  ): Promise<'continue' | 'stop' | 'lost'> {
    const args = [id, runner, JSON.stringify(progress), leaseMs, ''];
    return (await this.#run('progress', args)) as 'continue' | 'stop' | 'lost';
  }

  /** Records the result, unless another manager runs the replay. The result is kept for 7 days. */
  async end(id: string, runner: string, end: ReplayEnd): Promise<void> {
    await this.#run('progress', [id, runner, JSON.stringify(end), '', KEPT_MS]);
  }

  /** over: the replay has already ended. */
  async stop(id: string): Promise<'stopping' | 'over' | 'unknown'> {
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
