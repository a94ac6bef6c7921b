// Muster without servers: a broker in memory, and the Redis stores on an embedded server. All clients in this process
// with the same prefix share tasks, queues and agents. All data is lost when the process exits.

import { MemoryBroker } from '../base/bus/memory/broker.js';
import { subscriptionKey, subscriptionQueue } from '../base/bus/names.js';
import { defaultCapacity } from '../base/process/memory-budget.js';
import { EmbeddedConnection, type Transport, YIELDING } from '../base/redis/embedded/connection.js';
import { EmbeddedServer } from '../base/redis/embedded/server.js';
import { type Clock, type Random, systemClock, systemNames, systemRandom } from '../base/time/clock.js';
import { count } from '../base/wording.js';
import { MemoryBlobStore } from '../core/data/blobs/memory-store.js';
import type { Emitter } from '../core/emitter.js';
import { FeedStore } from '../core/messaging/events/redis-store.js';
import { TASK } from '../core/policies/keys.js';
import type { RetentionPolicy } from '../core/ports/retention/store.js';
import { taskKeys } from '../core/queue/task/keys.js';
import { isFinal, type TaskState } from '../core/tasks/contract.js';
import { DEFAULT_POLICY } from '../modules/storage/retention/rules.js';
import { keysFor } from './catalog.js';
import type { Ports } from './instance.js';
import { commonStores, type Stores } from './stores.js';

/** @internal Each world has a server of its own, so all use the same names. */
export const MEMORY_KEYS = keysFor('muster');
const FEED_LENGTH = 100_000;
/** The store's part of the memory that the process can spare. The rest is for messages, and for handling them. */
const STORE_SHARE = 1 / 3;

/** @internal What differs between the processes of a simulation. */
export interface ProcessOptions {
  readonly transport?: Transport;
  readonly clock?: Clock;
}

/**
 * Shared tasks, queues and agents. Each `new MemoryWorld()` is separate from all others. Its stores are internal: a test
 * reads and changes data through the client of a `ManualWorld`, or of `connect({ memory: true })`.
 */
export class MemoryWorld {
  /** The clock that everything in the world uses. */
  readonly clock: Clock;
  readonly random: Random;
  readonly broker: MemoryBroker;
  /** @internal */
  readonly server: EmbeddedServer;
  /** @internal */
  readonly keys = MEMORY_KEYS;
  /** @internal */
  readonly blobStore: MemoryBlobStore;
  /** The number of clients and agents that use the world. It is removed with the last one. */
  users = 0;
  /** The manager of this world, started with its first user. */
  manager: Promise<{ stop(): Promise<void> }> | undefined;
  readonly #transport: Transport | undefined;
  readonly #policy: RetentionPolicy;
  readonly #threadIdleMs: number | undefined;

  constructor(
    options: {
      readonly clock?: Clock;
      readonly random?: Random;
      readonly retentionMs?: number;
      readonly threadIdleMs?: number;
      readonly brokerVersion?: MemoryBroker['version'] | undefined;
      /** The size at which the store is full. Default: no limit. */
      readonly maxBytes?: number;
    } = {},
  ) {
    this.clock = options.clock ?? systemClock;
    this.random = options.random ?? systemRandom;
    this.broker = new MemoryBroker({
      clock: this.clock,
      maxPayloadBytes: 1_048_576 + 65_536,
      version: options.brokerVersion,
    });
    const { maxBytes } = options;
    this.blobStore = new MemoryBlobStore(maxBytes);
    const limit = maxBytes === undefined ? undefined : { maxBytes, otherBytes: () => this.blobStore.bytes };
    this.server = new EmbeddedServer(this.clock, this.random, limit);
    this.#transport = this.clock === systemClock ? YIELDING : undefined;
    this.#policy = { ...DEFAULT_POLICY, tasksMs: options.retentionMs ?? DEFAULT_POLICY.tasksMs };
    this.#threadIdleMs = options.threadIdleMs;
  }

  /** @internal Describes the work that has not ended, if there is any. Synchronous, so that it works during an exit. */
  unfinishedWork(): string | undefined {
    const { server, keys, broker } = this;
    const stateOf = (key: string) => server.execute(['HGET', key, TASK.state.stored]) as TaskState;
    const isTask = (key: string): boolean => key.startsWith(`${keys.prefix}:${taskKeys.task.ofTag!('')}`);
    const tasks = server.keyspace.keys().filter((key) => isTask(key) && !isFinal(stateOf(key))).length;
    const events = broker.keptIn(subscriptionQueue('', ''), subscriptionKey(''));
    const parts = [tasks > 0 && count(tasks, 'task'), events > 0 && count(events, 'event')];
    return parts.filter(Boolean).join(' and ') || undefined;
  }

  /** @internal The stores of one process. */
  connect(options: ProcessOptions = {}): { stores: Stores; feed: FeedStore; close(): Promise<void> } {
    const { transport = this.#transport, clock = this.clock } = options;
    const { keys, blobStore } = this;
    // One is enough: unlike a socket, it runs commands while it is subscribed or blocked.
    const redis = new EmbeddedConnection(this.server, transport);
    const settings = { ownPolicy: this.#policy, threadIdleMs: this.#threadIdleMs };
    return {
      stores: { ...commonStores({ redis, subscriber: redis, keys, clock, ...settings }), blobStore },
      feed: new FeedStore(redis, keys, { length: FEED_LENGTH, connect: async () => redis }),
      close: async () => redis.disconnect(),
    };
  }
}

const worlds = new Map<string, MemoryWorld>();

export interface MemoryPorts extends Ports {
  readonly world: MemoryWorld;
}

/** Ports of the process's world with that prefix. */
export function memoryPorts(
  prefix: string,
  options: {
    readonly retentionMs?: number;
    readonly threadIdleMs?: number;
    readonly observe?: (emitter: Emitter) => void;
  } = {},
): MemoryPorts {
  const maxBytes = Math.floor(defaultCapacity() * STORE_SHARE);
  const world = worlds.getOrInsertComputed(prefix, () => new MemoryWorld({ ...options, maxBytes }));
  const ports = portsOf(world, options.observe);
  return {
    ...ports,
    async close() {
      await ports.close();
      // Only the world's manager is left: the next connect() starts with a new world.
      if (world.users <= 1 && worlds.get(prefix) === world) worlds.delete(prefix);
    },
  };
}

/** Ports of a separate world. */
export function portsOf(world: MemoryWorld, observe: (emitter: Emitter) => void = () => undefined): MemoryPorts {
  const bus = world.broker.connect();
  const { stores, feed, close } = world.connect();
  world.users += 1;
  return {
    ...stores,
    world,
    bus,
    feed,
    clock: world.clock,
    random: world.random,
    names: systemNames,
    observe,
    async close() {
      world.users -= 1;
      await bus.close();
      await close();
    },
  };
}
