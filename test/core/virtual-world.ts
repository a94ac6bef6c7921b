// An installation in memory, whose clients, agents and managers start and stop separately, as in support/world.ts. Its
// clock advances by one millisecond in each iteration of the event loop, so a test awaits results as it would on
// servers, and a wait of seconds takes milliseconds. For waits of hours, use ManualWorld.
import { setTimeout as delay } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import type { RunningAgent } from '../../src/app/agent/agent.js';
import { agent } from '../../src/app/agent/define.js';
import type { EventName, EventRecord } from '../../src/app/catalog.js';
import { Client } from '../../src/app/client/client.js';
import { Instance } from '../../src/app/instance.js';
import { type Manager, startManager } from '../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../src/app/memory-stores.js';
import { nextTurn } from '../../src/base/async/event-loop.js';
import { taskQueue } from '../../src/base/bus/topology.js';
import { type Config, isolatedConfig } from '../../src/base/process/config.js';
import { EmbeddedConnection } from '../../src/base/redis/embedded/connection.js';
import { type Clock, sleep } from '../../src/base/time/clock.js';
import { ManualClock } from '../../src/base/time/manual-clock.js';
import type { AgentOptions } from '../../src/core/worker/agent-options.js';
import type { Offer } from '../../src/core/worker/capability.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';

type Settings = Partial<Record<keyof Config, string | number>>;
type Match<N extends EventName> = Partial<EventRecord<N>> | ((record: EventRecord<N>) => boolean);
interface Options {
  readonly settings?: Settings;
  /** Replaces the seeded random numbers of agents and clients, so that waits have a known length. */
  readonly random?: () => number;
}

/** The deadline and the polling interval of eventually(), in virtual time. */
const WITHIN_MS = 90_000;
const POLL_MS = 10;

export class VirtualWorld {
  readonly prefix = 'muster';
  readonly keyPrefix = 'muster';
  readonly clock = new ManualClock();
  readonly events: EventRecord[] = [];
  readonly redis: Redis;
  readonly #world: MemoryWorld;
  readonly #options: Options;
  readonly #agents: RunningAgent[] = [];
  readonly #clients: Client[] = [];
  readonly #managers: Manager[] = [];
  #pace: 'virtual' | 'real' | 'stopped' = 'virtual';

  private constructor(options: Options) {
    this.#options = options;
    const chance = new Chance(1);
    const config = this.#configOf({});
    this.#world = new MemoryWorld({
      clock: this.clock,
      random: () => chance.next(),
      retentionMs: config.MUSTER_RETENTION_MS,
      threadIdleMs: config.MUSTER_THREAD_IDLE_MS,
    });
    this.redis = new EmbeddedConnection(this.#world.server);
  }

  /** Opens a world with one client, and without a manager. */
  static async open(options: Options = {}): Promise<VirtualWorld> {
    const world = new VirtualWorld(options);
    void world.#runClock();
    await world.connect();
    return world;
  }

  get client(): Client {
    return this.#clients[0]!;
  }

  /** Slows the clock down to real time. Without it, timeouts would expire while a test waits for a socket. */
  followRealTime(): void {
    this.#pace = 'real';
  }

  /** Another client, as in another process. `skewMs`: how far the clock of that process is ahead. */
  async connect(name = 'client', settings: Settings = {}, skewMs = 0): Promise<Client> {
    const ports = this.#openPorts();
    const clock: Clock = {
      now: () => this.clock.now() + skewMs,
      monotonic: () => this.clock.monotonic(),
      after: (...timer) => this.clock.after(...timer),
    };
    const random = this.#options.random ?? ports.random;
    const instance = await Instance.open({ ...ports, clock, random }, this.#configOf(settings), name);
    const client = new Client(instance, () => instance.close().then(() => ports.close()));
    this.#clients.push(client);
    return client;
  }

  async join(
    id: string,
    offers: Offer | readonly Offer[],
    options: AgentOptions = {},
    settings: Settings = {},
    skewMs = 0,
  ): Promise<RunningAgent> {
    const running = await agent(id, offers, options).start(await this.connect(id, settings, skewMs));
    this.#agents.push(running);
    return running;
  }

  async manager(): Promise<Manager> {
    const ports = this.#openPorts();
    const manager = await startManager(ports, this.#configOf({}), 0, () => ports.close());
    this.#managers.push(manager);
    return manager;
  }

  async stopManagers(): Promise<void> {
    await Promise.all(this.#managers.splice(0).map((manager) => manager.stop()));
  }

  /** Publishes as a program without the SDK does. `exchange` has no prefix. */
  async publish(exchange: string, routingKey: string, content: object | string, messageId?: string): Promise<void> {
    const body = Buffer.from(typeof content === 'string' ? content : JSON.stringify(content));
    const message = { exchange: `${this.prefix}.${exchange}`, routingKey, body };
    await this.client.instance.ports.bus.publish(messageId === undefined ? message : { ...message, messageId });
  }

  queueOf(capability: string, priority: 0 | 1 | 2 | 3 = 2): string {
    return taskQueue(this.prefix, capability, priority);
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.clock, ms);
  }

  /** Polls until a condition holds. A failure shows the last value. */
  async eventually<T>(read: () => T | Promise<T>, holds: (value: T) => boolean): Promise<T> {
    const deadline = this.clock.now() + WITHIN_MS;
    for (;;) {
      const value = await read();
      if (holds(value)) return value;
      if (this.clock.now() > deadline) throw new Error(`Not true after ${WITHIN_MS} ms: ${JSON.stringify(value)}`);
      await this.sleep(POLL_MS);
    }
  }

  /** Waits for an event, which may already have occurred. */
  async until<N extends EventName>(name: N, match: Match<N> = {}): Promise<EventRecord<N>> {
    const fits = matcher(match);
    const records = await this.eventually(
      () => this.seen(name),
      (all) => all.some(fits),
    );
    return records.find(fits)!;
  }

  seen<N extends EventName>(name: N, match: Match<N> = {}): EventRecord<N>[] {
    const records = this.events.filter(({ event }) => event === name) as unknown as EventRecord<N>[];
    return records.filter(matcher(match));
  }

  /** Resolves once the store assigns new tasks directly to this agent. */
  async assigns(agent: string, capability: string): Promise<void> {
    await this.eventually(
      () => this.redis.hget(`${this.keyPrefix}:openings:${capability}`, agent),
      (openings) => openings !== null,
    );
  }

  async close(): Promise<void> {
    this.#pace = 'virtual';
    try {
      await Promise.all(this.#agents.map((running) => running.stop()));
      await this.stopManagers();
      await Promise.all(this.#clients.map((client) => client.close()));
    } finally {
      this.#world.broker.close();
      this.#pace = 'stopped';
    }
  }

  #openPorts() {
    const ports = portsOf(this.#world, (emitter) => void emitter.on((record) => void this.events.push(record)));
    // As on servers without MUSTER_BLOBS.
    const { blobStore: _, ...others } = ports;
    return others;
  }

  #configOf(settings: Settings): Config {
    const all = { MUSTER_LOG_LEVEL: 'silent', MUSTER_REPLICAS: 'off', ...this.#options.settings, ...settings };
    return isolatedConfig(Object.fromEntries(Object.entries(all).map(([name, value]) => [name, String(value)])));
  }

  async #runClock(): Promise<void> {
    while (this.#pace !== 'stopped') {
      await (this.#pace === 'real' ? delay(1) : nextTurn());
      this.clock.advance(1);
    }
  }
}

function matcher<N extends EventName>(match: Match<N>): (record: EventRecord<N>) => boolean {
  if (typeof match === 'function') return match;
  return (record) => Object.entries(match).every(([field, value]) => Object(record)[field] === value);
}
