// The store of formats. Each process subscribes to a channel for each of its formats. Subscriptions end with
// their process, and outlive a loss of data. While a full Redis refuses them, a process without a lease is not listed.

import type { Redis } from 'ioredis';
import { isApiServer, keepsStoreConnection, OVER_HTTP } from '../../base/instances.js';
import { VERSION } from '../../base/process/version.js';
import { Channels } from '../../base/redis/channels.js';
import { mayRun } from '../../base/redis/commands.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import { type Cancel, type Clock, systemClock } from '../../base/time/clock.js';
import type { CoreKeys } from '../catalog.js';
import { ARCHIVE_FORMAT, DELIVERY_FORMAT, REDIS_FORMAT, type Reader } from './store.js';

/** A process that disappeared counts for this long, in ms. Longer than the 2 s between two attempts to reconnect. */
export const RECONNECT_MS = 5000;
/** What behind() reports in place of the processes that it cannot list. */
export const UNLISTED = 'processes that this Redis user may not list';

export class FormatStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #clock: Clock;
  readonly #channels: Channels<never>;
  /** When each process was last seen connected (monotonic, ms). */
  readonly #seen = new Map<string, Reader & { readonly at: number }>();
  #reconnectedAt = Number.NEGATIVE_INFINITY;

  /** @internal */
  constructor(redis: Redis, subscriber: Redis, keys: CoreKeys, clock: Clock = systemClock) {
    this.#redis = redis;
    this.#keys = keys;
    this.#clock = clock;
    this.#channels = new Channels(subscriber, () => []);
  }

  /** Registers a format that an instance reads, until it cancels or disconnects. */
  register(instance: string, format: number): Promise<Cancel> {
    const onReconnect = (): void => {
      this.#reconnectedAt = this.#clock.monotonic();
    };
    return this.#channels.listen(this.#keys.formatChannel(format, instance), () => undefined, onReconnect);
  }

  /** Records the version of an instance, until it cancels or disconnects. */
  registerVersion(instance: string): Promise<Cancel> {
    return this.#channels.listen(this.#keys.versionChannel(VERSION, instance), () => undefined);
  }

  /** The channels of all instances, without their common prefix. */
  async #channelNames(): Promise<string[] | undefined> {
    const family = this.#keys.instanceChannel('');
    const list = () =>
      this.#redis.pubsub('CHANNELS', `${family}*`).catch((error: Error) => {
        if (!error.message.startsWith('NOPERM')) throw error;
      });
    const channels = (await withStoreErrors(list, 'processes')) as string[] | undefined;
    return channels?.map((channel) => channel.slice(family.length));
  }

  /** The connected processes, by name. undefined: this Redis user may not list them. */
  async readers(): Promise<readonly Reader[] | undefined> {
    const names = await this.#channelNames();
    if (names === undefined) return undefined;
    const formats = new Map<string, number[]>();
    const versions = new Map<string, string>();
    for (const name of names) {
      const [, version, instance] = /^#version:([^:]+):(.+)$/.exec(name) ?? [];
      if (instance !== undefined) versions.set(instance, version!);
      const [, format, registered] = /^#format:(\d+):(.+)$/.exec(name) ?? [];
      if (registered !== undefined) formats.getOrInsert(registered, []).push(Number(format));
    }
    return [...formats.keys()]
      .sort()
      .map((name) => ({ name, formats: formats.get(name)!, version: versions.get(name) }));
  }

  /**
   * The names of the processes that are not known to read this format, including those that may be reconnecting. The
   * format may be written only if there are none.
   */
  async behind(format: number): Promise<readonly string[]> {
    const [readers, leased] = await Promise.all([this.readers(), this.#leased()]);
    if (readers === undefined) return [UNLISTED];
    const at = this.#clock.monotonic();
    // After a restart or failover of Redis, the other processes need time to reconnect too.
    const since = at - this.#reconnectedAt < RECONNECT_MS ? Number.NEGATIVE_INFINITY : at - RECONNECT_MS;
    for (const reader of readers) this.#seen.set(reader.name, { ...reader, at });
    for (const [name, seen] of this.#seen) if (seen.at <= since && !leased.has(name)) this.#seen.delete(name);
    const names = new Set([...this.#seen.keys(), ...leased]);
    return [...names].filter((name) => !this.#seen.get(name)?.formats.includes(format)).sort();
  }

  /**
   * The connected processes of a version that would leave listed tasks waiting: agents, managers, and API servers that
   * may claim for an HTTP agent. The logins of agents and publishers do not see API servers.
   */
  async outdated(): Promise<string[]> {
    const { prefix, formatChannel } = this.#keys;
    const [[mayList, mayPublish], leased] = await Promise.all([
      mayRun(this.#redis, prefix, [
        ['PUBSUB', 'CHANNELS'],
        ['PUBLISH', formatChannel(DELIVERY_FORMAT, ''), ''],
      ]),
      this.#instances(),
    ]);
    const workers = new Set(leased.filter(keepsStoreConnection));
    if (!mayList) return mayPublish ? this.#outdatedAmong([...workers]) : [];
    const hasHttpAgents = leased.some((name) => name.startsWith(OVER_HTTP));
    return ((await this.readers()) ?? [])
      .filter(({ formats }) => !formats.includes(DELIVERY_FORMAT))
      .map(({ name }) => name)
      .filter((name) => workers.has(name) || (hasHttpAgents && isApiServer(name)));
  }

  /** For a login that may not list channels. PUBLISH counts the subscribers, which ignore the message. */
  async #outdatedAmong(names: readonly string[]): Promise<string[]> {
    const reads = async (name: string, format: number): Promise<boolean> =>
      (await this.#redis.publish(this.#keys.formatChannel(format, name), '')) > 0;
    const isOutdated = async (name: string): Promise<boolean> =>
      !(await reads(name, DELIVERY_FORMAT)) &&
      ((await reads(name, REDIS_FORMAT)) || (await reads(name, ARCHIVE_FORMAT))) &&
      // It may have been reconnecting at first.
      !(await reads(name, DELIVERY_FORMAT));
    const answers = await withStoreErrors(() => Promise.all(names.map(isOutdated)), 'processes');
    return names.filter((_, i) => answers[i]).sort();
  }

  /** The agents and managers with a lease, whether or not they are connected. HTTP and bus-only agents read nothing. */
  async #leased(): Promise<ReadonlySet<string>> {
    return new Set((await this.#instances()).filter(keepsStoreConnection));
  }

  #instances(): Promise<string[]> {
    return withStoreErrors(async () => {
      const [seconds] = await this.#redis.time();
      return this.#redis.zrangebyscore(this.#keys.instances, Number(seconds) * 1000, '+inf');
    }, 'leases');
  }
}
