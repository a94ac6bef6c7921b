// The SyncStore on Redis. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { digestOf } from '../../../base/json/digest.js';
import { Channels } from '../../../base/redis/channels.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, jsonForLua, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import type { Cancel } from '../../../base/time/clock.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import type { SyncKeys } from './keys.js';
import type { Arrival, Arrived, RoundRef, RoundState, SyncStore } from './store.js';

const script = (name: string) => loadScript('modules/collaboration/coordination', name);
const scripts = { arrive: script('arrive'), read: script('read'), review: script('review') };

export interface SyncStoreOptions {
  /** How long a round is kept after it has closed, in ms. Default: a day. */
  readonly retentionMs?: number;
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

export class RedisSyncStore implements SyncStore {
  readonly #redis: Redis;
  readonly #keys: SyncKeys;
  readonly #options: SyncStoreOptions;
  readonly #notices: Channels<string>;

  /** `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
  constructor(redis: Redis, subscriber: Redis, keys: SyncKeys, options: SyncStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
    this.#notices = new Channels(subscriber, (round) => [round]);
  }

  async arrive({
    id,
    party,
    parties,
    atLeast,
    timeoutMs,
    key = '',
    task = '',
    untrusted,
    tenant = '',
  }: Arrival): Promise<Arrived> {
    const { retentionMs = 86_400_000 } = this.#options;
    const terms = [jsonForLua(parties), atLeast, digestOf([parties, atLeast])];
    const mark = JSON.stringify(untrusted) ?? '';
    const reply = await this.#run('arrive', id, [party, ...terms, timeoutMs, retentionMs, key, task, mark, tenant]);
    const [outcome, number, closesAt, isFirst, completes] = reply;
    if (outcome === 'stranger' || outcome === 'conflict' || outcome === 'foreign') return { outcome };
    return {
      outcome: 'arrived',
      round: { number: Number(number), closesAt: Number(closesAt) },
      isFirst: isFirst === 1,
      ...(typeof completes === 'string' && { completes: JSON.parse(completes) as string[] }),
    };
  }

  async read(id: string, { number, closesAt }: RoundRef): Promise<RoundState> {
    const [status, value, mark] = await this.#run('read', id, [number, closesAt]);
    const untrusted = typeof mark === 'string' ? JSON.parse(mark) : undefined;
    if (status === 'passed') return { status, arrived: JSON.parse(String(value)) as string[], ...marked(untrusted) };
    return status === 'waiting' ? { status, leftMs: Number(value) } : { status: 'expired' };
  }

  async review(): Promise<void> {
    for await (const names of scanMembers(this.#redis, this.#keys.syncKept))
      await this.#run('review', '', [this.#options.retentionMs ?? 86_400_000, ...names]);
  }

  onPassed(id: string, listener: () => void): Promise<Cancel> {
    return this.#notices.listen(this.#keys.syncChannel(id), listener);
  }

  async #run(name: keyof typeof scripts, id: string, args: readonly Argument[]): Promise<readonly Reply[]> {
    const now = this.#options.now?.() ?? '';
    return (await runScript(this.#redis, scripts[name], [this.#keys.prefix, now, id, ...args])) as Reply[];
  }
}
