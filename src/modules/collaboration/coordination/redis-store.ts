// The store of sync points. The scripts are in this folder.

import type { Redis } from 'ioredis';
import { digestOf } from '../../../base/json/digest.js';
import { Channels } from '../../../base/redis/channels.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { type Argument, jsonForLua, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import type { Cancel } from '../../../base/time/clock.js';
import { type Marked, marked } from '../../../core/policies/untrusted/marked.js';
import type { Owned } from '../../../core/queue/submit/tenant-names.js';
import type { SyncKeys } from './keys.js';

export interface Arrival extends Marked, Owned {
  /** The id of the sync point. */
  readonly id: string;
  readonly party: string;
  /** Sorted, without duplicates. */
  readonly parties: readonly string[];
  readonly atLeast: number;
  /** If this arrival starts a round: how long the round accepts further arrivals. */
  readonly timeoutMs: number;
  /** An idempotency key. A repeated arrival gets its original round. */
  readonly key?: string | undefined;
  /** All arrivals of a task count for the party of its first arrival, whichever agent runs the task. */
  readonly task?: string | undefined;
}

/** Round numbers restart at 1 after the retention period, so the closing time is part of a round's identity. */
export interface RoundRef {
  readonly number: number;
  /** Unix time in ms, by the clock of the store. */
  readonly closesAt: number;
}

export type Arrived =
  | {
      readonly outcome: 'arrived';
      readonly round: RoundRef;
      /** This arrival started the round. */
      readonly isFirst: boolean;
      /** The parties that have arrived, if this arrival made the round pass. */
      readonly completes?: readonly string[];
    }
  /**
   * 'stranger': the caller is not a party. 'conflict': a round with different parties or a different `atLeast` is still
   * open. 'foreign': another tenant has arrived in the round.
   */
  | { readonly outcome: 'stranger' | 'conflict' | 'foreign' };

export type RoundState =
  /** `untrusted`: the first mark among the arrivals. */
  | ({ readonly status: 'passed'; readonly arrived: readonly string[] } & Marked)
  | { readonly status: 'waiting'; readonly leftMs: number }
  /** The round closed with too few parties, or its retention period has ended. */
  | { readonly status: 'expired' };

const script = (name: string) => loadScript('modules/collaboration/coordination', name);
const scripts = { arrive: script('arrive'), read: script('read'), review: script('review') };

export interface SyncStoreOptions {
  /** How long a round is kept after it has closed, in ms. Default: a day. */
  readonly retentionMs?: number;
  /** For tests only: the current time for the scripts, in ms. */
  readonly now?: () => number;
}

/** Each method is atomic. Rejects with STORE_UNAVAILABLE if the outcome is unknown. */
export class SyncStore {
  readonly #redis: Redis;
  readonly #keys: SyncKeys;
  readonly #options: SyncStoreOptions;
  readonly #notices: Channels<string>;

  /** @internal `redis` runs commands, `subscriber` is a second connection in subscribe mode. */
  constructor(redis: Redis, subscriber: Redis, keys: SyncKeys, options: SyncStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
    this.#notices = new Channels(subscriber, (round) => [round]);
  }

  /**
   * A party that is in a waiting round stays in it. Otherwise it joins the oldest round after its last one that has not
   * closed, or starts a new round. A round passes when `atLeast` parties have joined it; parties that join later do not
   * change its result.
   */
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

  /** Applies the retention policy to every sync point. */
  async review(): Promise<void> {
    for await (const names of scanMembers(this.#redis, this.#keys.syncKept))
      await this.#run('review', '', [this.#options.retentionMs ?? 86_400_000, ...names]);
  }

  /** Calls the listener whenever a round passes. Notifications can be lost when a connection drops. */
  onPassed(id: string, listener: () => void): Promise<Cancel> {
    return this.#notices.listen(this.#keys.syncChannel(id), listener);
  }

  async #run(name: keyof typeof scripts, id: string, args: readonly Argument[]): Promise<readonly Reply[]> {
    const now = this.#options.now?.() ?? '';
    return (await runScript(this.#redis, scripts[name], [this.#keys.prefix, now, id, ...args])) as Reply[];
  }
}
