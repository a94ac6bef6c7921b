/**
 * A small installation on real servers under its own prefix, with clients, managers, and agents in this process or in
 * killable ones. It records every announced event. close() stops its processes, and removes its keys.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { join as joinPath } from 'node:path';
import type { ChannelModel } from 'amqplib';
import type { Redis } from 'ioredis';
import type { RunningAgent } from '../../src/app/agent/agent.js';
import { agent } from '../../src/app/agent/define.js';
import type { EventName, EventRecord } from '../../src/app/catalog.js';
import { Client } from '../../src/app/client/client.js';
import { configOf, openPorts } from '../../src/app/client/connect.js';
import { serve } from '../../src/app/client/serve.js';
import { Instance } from '../../src/app/instance.js';
import { taskQueue } from '../../src/base/bus/topology.js';
import type { Config } from '../../src/base/process/config.js';
import { keyPrefix, openRedis } from '../../src/base/redis/client.js';
import { EPOCH } from '../../src/core/queue/task/keys.js';
import type { RunSpec } from '../../src/core/tasks/contract.js';
import type { AgentOptions } from '../../src/core/worker/agent-options.js';
import type { Offer } from '../../src/core/worker/capability.js';
import { strangerAt } from './amqp.js';
import type { CrashPoint } from './crash-point.js';
import { deleteKeys } from './delete-keys.js';
import { eventually, WITHIN_MS } from './eventually.js';
import type { Member, TaskStep } from './fleet-process.js';
import { namesWithQueues, newPrefix, queuesOf } from './prefixes.js';
import { sharedAmqpUrl, sharedRedisUrl } from './shared-servers.js';

type Manager = Awaited<ReturnType<typeof serve>>;
export type Settings = Partial<Record<keyof Config, string | number>>;
export interface WorldOptions {
  readonly settings?: Settings;
  /** From newPrefix(), for a test that prepares a server before the world connects. */
  readonly prefix?: string;
  /** Private servers of the test. Default: the shared ones. */
  readonly amqpUrl?: string | undefined;
  readonly redisUrl?: string | undefined;
  /** Replaces the random numbers of agents and clients, so that waits have a known length. */
  readonly random?: () => number;
}

/** A member of the fleet in a process of its own. */
export interface Spawned {
  readonly id: string;
  readonly pid: number;
  signal(name: NodeJS.Signals): void;
  /** SIGKILL; resolves once the process is gone. */
  kill(): Promise<void>;
  /** SIGTERM; resolves to the exit code after a graceful shutdown. */
  stop(): Promise<number | null>;
  /** Resolves once the process is gone. */
  readonly gone: Promise<void>;
  /** Asks a client to submit this. */
  send(spec: RunSpec): void;
}

export interface SpawnOptions {
  readonly crash?: CrashPoint;
  readonly can?: readonly string[];
  readonly options?: AgentOptions;
  /** Another version of Muster: the folder of its sources. */
  readonly from?: string | undefined;
}

type Match<N extends EventName> = Partial<EventRecord<N>> | ((record: EventRecord<N>) => boolean);

/** MUSTER_TEST_PARTITIONS=3: every world has three partitions, and spreads as much as possible across them. */
const PARTITIONS: Settings =
  process.env.MUSTER_TEST_PARTITIONS === undefined
    ? {}
    : { MUSTER_PARTITIONS: process.env.MUSTER_TEST_PARTITIONS, MUSTER_SPREAD: '*' };
const HERE = joinPath(__dirname, '../..');

export class World {
  readonly prefix: string;
  readonly settings: Settings;
  readonly amqpUrl: string;
  readonly events: EventRecord[] = [];
  readonly #hearing = new Set<(record: EventRecord) => void>();
  readonly #agents = new Set<RunningAgent>();
  readonly #clients = new Set<Client>();
  readonly #managers = new Set<Manager>();
  readonly #children = new Set<ChildProcess>();
  /** Of APIs, by process. */
  readonly #urls = new Map<number, string>();
  readonly #random: WorldOptions['random'];
  #amqp: ChannelModel | undefined;
  #client: Client | undefined;
  #redis: Redis | undefined;

  private constructor(options: WorldOptions, prefix: string) {
    this.#random = options.random;
    this.prefix = prefix;
    this.amqpUrl = options.amqpUrl ?? sharedAmqpUrl();
    this.settings = {
      AMQP_URL: this.amqpUrl,
      REDIS_URL: options.redisUrl ?? sharedRedisUrl(),
      MUSTER_PREFIX: this.prefix,
      MUSTER_LOG_LEVEL: 'silent',
      MUSTER_TRACES: 'none',
      ...options.settings,
    };
  }

  static async open(options: WorldOptions = {}): Promise<World> {
    const { redisUrl } = options;
    const settings = { ...PARTITIONS, ...options.settings };
    const prefix = options.prefix ?? newPrefix();
    const redis = await openRedis({ url: redisUrl ?? sharedRedisUrl(), prefix, name: 'test' });
    const made = new World({ ...options, settings }, prefix);
    made.#redis = redis;
    const { MUSTER_PARTITIONS: partitions } = settings;
    // As if all agents knew the partitions, which a manager would record only ten seconds after its start.
    if (partitions !== undefined) await redis.hset(`${made.keyPrefix}:epoch`, EPOCH.partitions.stored, partitions);
    made.#client = await made.connect('client');
    return made;
  }

  get client(): Client {
    return this.#client!;
  }

  get redis(): Redis {
    return this.#redis!;
  }

  /** The prefix of its Redis keys. */
  get keyPrefix(): string {
    return keyPrefix(this.redis, this.prefix);
  }

  /** Another client with its own connections, as in another process. */
  async connect(name = 'client', settings: Settings = {}): Promise<Client> {
    const config = configOf({ settings: { ...this.settings, ...settings } });
    const ports = await openPorts(config, name);
    const observe = (emitter: Instance['emitter']): void => {
      ports.observe(emitter);
      emitter.on((record) => this.#hear(record));
    };
    const random = this.#random ?? ports.random;
    const instance = await Instance.open({ ...ports, observe, random }, config, name).catch(async (error) => {
      await ports.close();
      throw error;
    });
    const client = new Client(instance, async () => {
      this.#clients.delete(client);
      await instance.close();
      await ports.close();
    });
    this.#clients.add(client);
    return client;
  }

  /** An agent in this process, on connections of its own. */
  async join(
    id: string,
    offers: Offer | readonly Offer[],
    options: AgentOptions = {},
    settings: Settings = {},
  ): Promise<RunningAgent> {
    const client = await this.connect(id, settings);
    const running = await agent(id, offers, options).start(client);
    this.#agents.add(running);
    return running;
  }

  /** Resolves once the store assigns new tasks directly to this agent. */
  async assigns(agent: string, capability: string): Promise<void> {
    const key = `${this.keyPrefix}:openings:${capability}`;
    await eventually(
      () => this.redis.hget(key, agent),
      (openings) => openings !== null,
    );
  }

  /** An agent in a separate process. The parameters of its tasks define their behaviour (TaskStep). */
  spawnAgent(id: string, { can = ['work'], options = {}, ...more }: SpawnOptions = {}): Promise<Spawned> {
    return this.#spawn({ role: 'agent', id, can, options, ...more });
  }

  spawnManager(options: Pick<SpawnOptions, 'crash' | 'from'> = {}): Promise<Spawned> {
    return this.#spawn({ role: 'manager', id: `manager-${this.#children.size}`, ...options });
  }

  /** An API in a separate process, and its address. */
  async spawnApi(): Promise<Spawned & { readonly url: string }> {
    const spawned = await this.#spawn({ role: 'api', id: `api-${this.#children.size}` });
    return { ...spawned, url: this.#urls.get(spawned.pid)! };
  }

  /** A client in a separate process, which submits what it is sent. */
  spawnClient(options: Pick<SpawnOptions, 'crash' | 'from'> = {}): Promise<Spawned> {
    return this.#spawn({ role: 'client', id: `client-${this.#children.size}`, ...options });
  }

  async manager(settings: Settings = {}): Promise<Manager> {
    const started = await serve({ settings: { ...this.settings, ...settings } });
    started.instance.emitter.on((record) => this.#hear(record));
    this.#managers.add(started);
    return started;
  }

  async stopManagers(): Promise<void> {
    await Promise.all([...this.#managers].map((manager) => manager.stop()));
    this.#managers.clear();
  }

  /**
   * A connection that acts as an external program. Queues that it declares must be exclusive, or deleted by the test.
   */
  async amqp(): Promise<ChannelModel> {
    this.#amqp ??= await strangerAt(this.amqpUrl);
    return this.#amqp;
  }

  /** Waits for an event, which may already have occurred. */
  until<N extends EventName>(name: N, match: Match<N> = {}, withinMs = WITHIN_MS): Promise<EventRecord<N>> {
    const known = this.seen(name, match)[0];
    if (known !== undefined) return Promise.resolve(known);
    return new Promise((resolve, reject) => {
      const hear = (record: EventRecord): void => {
        if (!fits(record, name, match)) return;
        clearTimeout(timer);
        this.#hearing.delete(hear);
        resolve(record as unknown as EventRecord<N>);
      };
      const timer = setTimeout(() => {
        this.#hearing.delete(hear);
        const last = this.events.slice(-12).map((record) => JSON.stringify(record).slice(0, 300));
        const wanted = typeof match === 'function' ? String(match) : JSON.stringify(match);
        reject(new Error(`No ${name} ${wanted} within ${withinMs} ms. The last events:\n${last.join('\n')}`));
      }, withinMs);
      this.#hearing.add(hear);
    });
  }

  /** The next matching event, or undefined on timeout. */
  hear(fits: (record: EventRecord) => boolean, withinMs: number): Promise<EventRecord | undefined> {
    return new Promise((resolve) => {
      const done = (record?: EventRecord): void => {
        clearTimeout(timer);
        this.#hearing.delete(hear);
        resolve(record);
      };
      const hear = (record: EventRecord): void => {
        if (fits(record)) done(record);
      };
      const timer = setTimeout(done, withinMs).unref();
      this.#hearing.add(hear);
    });
  }

  seen<N extends EventName>(name: N, match: Match<N> = {}): EventRecord<N>[] {
    return this.events.filter((record) => fits(record, name, match)) as unknown as EventRecord<N>[];
  }

  /**
   * All keys except for the registry's and those written in the background: the dead-letter index, outcomes and the
   * journal.
   */
  async storedKeys(): Promise<string[]> {
    const own = new Set(
      [
        'instances',
        'lent',
        'epoch',
        'endings',
        'letters',
        'letter',
        'label:#letters',
        'shelves',
        'successes',
        'journal',
        'journal-head',
        'unscraped',
      ].map((kind) => `${this.keyPrefix}:${kind}`),
    );
    return (await this.redis.keys(`${this.keyPrefix}:*`))
      .filter(
        (key) =>
          !own.has(key) &&
          !/^[^:]+:(pulse:|throughput:|breaker|openings:|queued:|label:#refused:|letter:|label:#letter-)/.test(key),
      )
      .sort();
  }

  queueOf(capability: string, priority: 0 | 1 | 2 | 3 = 2): string {
    return taskQueue(this.prefix, capability, priority);
  }

  /**
   * Resets a world that tests share because its queues are expensive: stops everything except its managers and its own
   * client, and clears the events.
   */
  async endMembers(): Promise<void> {
    await Promise.all([...this.#children].map(killed));
    await Promise.all([...this.#agents].map((running) => running.stop()));
    this.#agents.clear();
    await Promise.all([...this.#clients].map((client) => (client === this.#client ? undefined : client.close())));
    this.events.length = 0;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#children].map(killed));
    await Promise.all([...this.#agents].map((running) => running.stop()));
    await this.stopManagers();
    const { bus } = this.client.instance.ports;
    await Promise.all([...this.#clients].map((client) => (client === this.#client ? undefined : client.close())));
    const { prefix, redis } = this;
    // If the slot of a cluster has moved, the first command fails and makes the connection follow it.
    const read = () => namesWithQueues(redis, prefix);
    const names = await read().catch((error) => (/^MOVED/.test(error.message) ? read() : Promise.reject(error)));
    // The worker's own broker is emptied after the file.
    if (this.amqpUrl !== process.env.MUSTER_TEST_AMQP_URL)
      await Promise.all(queuesOf(prefix, names).map((queue) => bus.removeQueue(queue)));
    await this.client.close();
    await this.#amqp?.close();
    await deleteKeys(redis, `${this.keyPrefix}:`);
    redis.disconnect();
  }

  #hear(record: EventRecord): void {
    this.events.push(record);
    for (const hear of this.#hearing) hear(record);
  }

  #spawn({ from = HERE, ...member }: Omit<Member, 'settings'> & Pick<SpawnOptions, 'from'>): Promise<Spawned> {
    const support = joinPath(from, 'test/support');
    const child = fork(
      joinPath(support, 'fleet-process.ts'),
      [JSON.stringify({ ...member, settings: this.settings })],
      {
        execArgv: ['-r', joinPath(support, 'register.cjs')],
        // An isolated test changes Jest's copy of the environment, which child processes do not inherit by default.
        env: process.env,
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      },
    );
    this.#children.add(child);
    return new Promise((resolve, reject) => {
      let failure = 'see its output';
      // Unlike 'exit', 'close' follows the last message.
      child.once('close', (code) =>
        reject(new Error(`${member.role} '${member.id}' ended with ${code} while starting: ${failure}`)),
      );
      child.on('message', (message) => {
        if (message !== 'ready') {
          if (typeof message !== 'object') return;
          if ('event' in message) this.#hear(message as unknown as EventRecord);
          if ('failure' in message) failure = String(message.failure);
          if ('url' in message) this.#urls.set(child.pid!, String(message.url));
          return;
        }
        resolve({
          id: member.id,
          pid: child.pid!,
          signal: (name) => void child.kill(name),
          kill: () => killed(child),
          gone: new Promise((done) => child.once('exit', () => done())),
          send: (spec) => void child.send(spec, () => undefined),
          stop: () => stopped(child),
        });
      });
    });
  }
}

export const world = (options?: WorldOptions): Promise<World> => World.open(options);

/** What a task in a spawned agent does, as its parameters. */
export const step = (does: TaskStep): TaskStep => does;

function fits<N extends EventName>(record: EventRecord, name: N, match: Match<N>): boolean {
  if (record.event !== name) return false;
  if (typeof match === 'function') return match(record as unknown as EventRecord<N>);
  return Object.entries(match).every(
    ([field, value]) => (record as unknown as Record<string, unknown>)[field] === value,
  );
}

function stopped(child: ChildProcess): Promise<number | null> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve(child.exitCode);
  return new Promise((resolve) => {
    child.once('exit', (code) => resolve(code));
    child.kill('SIGTERM');
  });
}

function killed(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => {
    child.once('exit', () => resolve());
    child.kill('SIGKILL');
  });
}
