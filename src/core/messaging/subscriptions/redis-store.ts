// The index of durable subscriptions. RabbitMQ holds their events, but AMQP can list neither queues nor bindings.
// Subscribers write their entries again after a loss, and events flow while the store is unavailable.

import type { Redis } from 'ioredis';
import { type Command, writeAll } from '../../../base/redis/commands.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import {
  fieldChanges,
  isFieldOf,
  knownField,
  readFields,
  type StoredSubscription,
  type SubscriptionChange,
} from './fields.js';
import { matchesAny } from './releases.js';

/** While a durable queue receives one of these events, the store keeps it until it is confirmed (replies/owed-events.ts). */
const OWED_EVENTS = [
  'task.completed',
  'task.cancelled',
  'task.dead',
  'run.finished',
  'workflow.ended',
  'approval.requested',
];

/** The process stores this event itself, and so must know that it has a reader (queue/attempt/claim.ts). */
const START_EVENT = 'task.started';

/** In place of an event in a field: the pattern matches other events of Muster's own (events/confirmed.ts). */
const OTHER_EVENTS = '#other';

const lead = loadScript('core/messaging/subscriptions', 'lead');

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class SubscriptionStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #eventNames: readonly string[];
  #onReadersChanged: (() => Promise<void>) | undefined;

  /** @internal */
  constructor(redis: Redis, keys: CoreKeys, eventNames: readonly string[] = []) {
    this.#eventNames = eventNames;
    this.#redis = redis;
    this.#keys = keys;
  }

  #fields(): Promise<Record<string, string>> {
    return withStoreErrors(() => this.#redis.hgetall(this.#keys.subscriptions), 'subscriptions');
  }

  /** Sorted by name. */
  async list(): Promise<readonly StoredSubscription[]> {
    return readFields(Object.entries(await this.#fields()));
  }

  /** Creates the entry if necessary. Resolves to whether it did. */
  async change(name: string, change: SubscriptionChange): Promise<boolean> {
    const { prefix, subscriptions: key } = this.#keys;
    const { set, deleted } = fieldChanges(name, change);
    const [created] = await writeAll(this.#redis, prefix, [
      ['HSETNX', key, knownField(name), 1],
      ...deleted.map((field): Command => ['HDEL', key, field]),
      ...set.map((field): Command => ['HSET', key, ...field]),
    ]);
    await this.changeReaders(name, change);
    return created === 1;
  }

  /** Records only which of Muster's own events a queue receives. The index does not list the queues of triggers. */
  async changeReaders(name: string, { bound, unbound }: Pick<SubscriptionChange, 'bound' | 'unbound'>): Promise<void> {
    if (await this.#writeReaders(this.#readerFields(name, bound), this.#readerFields(name, unbound)))
      await this.#onReadersChanged?.();
  }

  #readerFields(name: string, patterns: readonly string[] = []): string[] {
    return patterns.flatMap((pattern) => {
      const matches = (event: string): boolean => matchesAny([pattern], event);
      const hasOthers = this.#eventNames.some((event) => !OWED_EVENTS.includes(event) && matches(event));
      const events = [...[...OWED_EVENTS, START_EVENT].filter(matches), ...(hasOthers ? [OTHER_EVENTS] : [])];
      return events.map((event) => `${event} ${name} ${pattern}`);
    });
  }

  /** Those of Muster's own events that a durable queue receives, except OWED_EVENTS. */
  async otherEventsRead(): Promise<string[]> {
    const fields = (await this.readers()).filter((field) => field.startsWith(`${OTHER_EVENTS} `));
    const patterns = fields.map((field) => field.slice(field.lastIndexOf(' ') + 1));
    return this.#eventNames.filter((event) => !OWED_EVENTS.includes(event) && matchesAny(patterns, event));
  }

  /** For partitions, each of which needs a copy of the readers. A change waits for the listener. */
  onReadersChanged(listener: () => Promise<void>): void {
    this.#onReadersChanged = listener;
  }

  /** Sorted. */
  async readers(): Promise<readonly string[]> {
    const stored = await withStoreErrors(() => this.#redis.hgetall(this.#keys.eventReaders), 'subscriptions');
    return Object.keys(stored).sort();
  }

  /** Replaces the readers with those of another partition. */
  async copyReaders(readers: readonly string[]): Promise<void> {
    const [own, wanted] = [new Set(await this.readers()), new Set(readers)];
    await this.#writeReaders([...wanted.difference(own)], [...own.difference(wanted)]);
  }

  /** Resolves to whether anything has changed. */
  async #writeReaders(added: readonly string[], removed: readonly string[]): Promise<boolean> {
    const { prefix, eventReaders: key } = this.#keys;
    const commands = [
      ...removed.map((field): Command => ['HDEL', key, field]),
      ...added.map((field): Command => ['HSET', key, field, 1]),
    ];
    return commands.length > 0 && (await writeAll(this.#redis, prefix, commands)).includes(1);
  }

  async remove(name: string): Promise<void> {
    const own = Object.entries(await this.#fields()).filter(([field]) => isFieldOf(name, field));
    if (own.length === 0) return;
    await this.changeReaders(name, { unbound: readFields(own)[0]!.patterns });
    await writeAll(this.#redis, this.#keys.prefix, [
      ['HDEL', this.#keys.subscriptions, ...own.map(([field]) => field)],
    ]);
  }

  /** No subscriber gets the events that a tenant has published until `at`, in ms since 1970. */
  async markErased(tenant: string, at: number): Promise<void> {
    await writeAll(this.#redis, this.#keys.prefix, [['HSET', this.#keys.erasedEvents, tenant, at]]);
  }

  async erasedAt(tenant: string): Promise<number | undefined> {
    const at = await withStoreErrors(() => this.#redis.hget(this.#keys.erasedEvents, tenant), 'subscriptions');
    return at === null ? undefined : Number(at);
  }

  /** Makes `subscriber` the only active one for `leaseMs`, unless another is. A `leaseMs` of 0 ends its turn. */
  async lead(name: string, subscriber: string, leaseMs: number): Promise<boolean> {
    return (await runScript(this.#redis, lead, [this.#keys.prefix, name, subscriber, leaseMs])) === 1;
  }
}
