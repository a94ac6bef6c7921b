// The store of learned routing. The task store records each choice of agent when it grants a routed task.

import type { Redis } from 'ioredis';
import { writeAll } from '../../../../base/redis/commands.js';
import { jsonForLua } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../../../core/catalog.js';
import { replies } from '../../../../core/tasks/queries/reading.js';
import type { RoutingMode } from './contract.js';
import type { RoutingKeys } from './keys.js';
import type { Learned, RoutingStats } from './rules.js';

export interface SetMode {
  readonly mode: RoutingMode;
  readonly by: string;
}

/** The agent selected for an attempt, and the agent with the lowest learned cost. */
export interface Choice {
  readonly task: string;
  readonly attempt: number;
  readonly agent: string;
  readonly cheapest?: string;
}

/** Unless a manager refreshes the learned costs within this time, routing falls back to the least loaded agent. */
const LEARNED_MS = 60_000;

/** As learned.lua reads it. */
function learnedText({ share, costs, byLabel }: Learned): string {
  if (share === 'off') return share;
  const own = [share, ...[...costs].flat()].join(' ');
  if (byLabel === undefined) return own;
  const values = Object.fromEntries([...byLabel.values].map(([value, learned]) => [value, learnedText(learned)]));
  return `${own}\n${jsonForLua({ label: byLabel.label, values })}`;
}

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class RoutingStore {
  readonly #redis: Redis;
  readonly #keys: RoutingKeys & CoreKeys;

  /** @internal */
  constructor(redis: Redis, keys: RoutingKeys & CoreKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** The capabilities that have recorded attempts. */
  async capabilities(): Promise<readonly string[]> {
    return (await this.#call(() => this.#redis.smembers(this.#keys.choosing))).sort();
  }

  /** The recorded attempts whose outcome has not been processed yet. */
  async chosen(capability: string): Promise<readonly Choice[]> {
    const stored = await this.#call(() => this.#redis.hgetall(this.#keys.chosen(capability)));
    return Object.entries(stored).map(([field, text]) => {
      const [task, attempt] = field.split(' ') as [string, string];
      const [agent, cheapest] = text.split(' ') as [string, string];
      return { task, attempt: Number(attempt), agent, ...(cheapest !== '' && { cheapest }) };
    });
  }

  async forget(capability: string, choices: readonly Choice[]): Promise<void> {
    if (choices.length === 0) return;
    const fields = choices.map(({ task, attempt }) => `${task} ${attempt}`);
    await this.#call(() => this.#redis.hdel(this.#keys.chosen(capability), ...fields));
  }

  /** By capability. */
  async stats(): Promise<ReadonlyMap<string, RoutingStats>> {
    return this.#read<RoutingStats>(this.#keys.routing);
  }

  /** Stores the statistics, and the costs that the registry routes by for the next minute. */
  async saveStats(capability: string, stats: RoutingStats, learned: Learned): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [
      ['HSET', this.#keys.routing, capability, JSON.stringify(stats)],
      ['SET', this.#keys.learned(capability), learnedText(learned), 'PX', LEARNED_MS],
    ]);
  }

  /** Deletes all data of a capability except its mode. */
  async remove(capability: string): Promise<void> {
    const { routing, learned, chosen, choosing } = this.#keys;
    await this.#call(async () =>
      replies(
        this.#redis
          .pipeline()
          .hdel(routing, capability)
          .unlink(learned(capability), chosen(capability))
          .srem(choosing, capability),
      ),
    );
  }

  /** The modes that operators have set, by capability. */
  async modes(): Promise<ReadonlyMap<string, SetMode>> {
    return this.#read<SetMode>(this.#keys.routingModes);
  }

  /** undefined restores the default mode. */
  async setMode(capability: string, mode: SetMode | undefined): Promise<void> {
    const { routingModes: key } = this.#keys;
    await writeAll(this.#redis, this.#keys.prefix, [
      mode === undefined ? ['HDEL', key, capability] : ['HSET', key, capability, JSON.stringify(mode)],
    ]);
  }

  async #read<T>(key: string): Promise<ReadonlyMap<string, T>> {
    const stored = await this.#call(() => this.#redis.hgetall(key));
    return new Map(Object.entries(stored).map(([capability, text]) => [capability, JSON.parse(text) as T]));
  }

  #call<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'routing');
  }
}
