/**
 * Runs the files of examples/protocol as external clients against a private manager, under a private prefix. close()
 * stops the processes.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import path from 'node:path';
import { createInterface } from 'node:readline';
import type { Channel } from 'amqplib';
import {
  baseTopology,
  exchangeName,
  malformedQueue,
  submitQueue,
  taskQueue,
  unroutedQueue,
} from '../../src/base/bus/topology.js';
import { agent, type Client, connect, type Offer, serve } from '../../src/index.js';
import { strangerAt } from '../support/amqp.js';
import { eventually } from '../support/eventually.js';
import { Logins } from '../support/logins.js';
import { newPrefix } from '../support/prefixes.js';
import { sharedAmqpUrl, sharedRedisUrl } from '../support/shared-servers.js';
import { missingProgram } from '../support/skip.js';

const EXAMPLES = path.resolve(__dirname, '../../examples/protocol');
export const PYTHON = '/usr/bin/python3';
const works = (command: string, args: string[]): boolean => spawnSync(command, args, { stdio: 'ignore' }).status === 0;

/** A script, relative to examples/protocol, or a command with its first arguments. */
export type Program = string | readonly [string, ...string[]];

/** Why the tests of an external client cannot run here, or undefined if they can. */
export function missing(client: 'pika' | 'aio-pika' | 'celery' | 'amqp-tools'): string | undefined {
  if (client === 'amqp-tools') return missingProgram(client, works('sh', ['-c', 'command -v amqp-consume amqp-get']));
  return missingProgram(`python3-${client}`, works(PYTHON, ['-c', `import ${client.replace('-', '_')}`]));
}

export interface Finished {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export class Foreign {
  readonly prefix = newPrefix();
  readonly amqpUrl = sharedAmqpUrl();
  readonly settings = {
    AMQP_URL: this.amqpUrl,
    REDIS_URL: sharedRedisUrl(),
    MUSTER_PREFIX: this.prefix,
    MUSTER_LOG_LEVEL: 'silent',
    MUSTER_TRACES: 'none',
  };
  readonly #closing: (() => Promise<unknown>)[] = [];
  #logins: Logins | undefined;
  client!: Client;

  /** All processes are administrators. */
  static open(settings: Readonly<Record<string, string>> = {}): Promise<Foreign> {
    const foreign = new Foreign();
    Object.assign(foreign.settings, settings);
    return foreign.#open();
  }

  /** The manager, the agents and the examples have the logins of `muster access apply`. */
  static async deployed(settings: Readonly<Record<string, string>> = {}): Promise<Foreign> {
    const foreign = new Foreign();
    Object.assign(foreign.settings, settings);
    foreign.#logins = new Logins(foreign.settings);
    const publisher = { name: 'publisher', role: 'publisher', redis: false, replies: true, events: true };
    await foreign.#logins.apply({ users: [{ name: 'manager', role: 'manager' }, publisher] });
    return foreign.#open();
  }

  async #open(): Promise<Foreign> {
    await this.addManager();
    this.client = await connect({ settings: this.settings });
    this.#closing.push(() => this.client.close());
    return this;
  }

  #as(login: string): Record<string, string> {
    return this.#logins?.as(login) ?? this.settings;
  }

  /** Starts another manager, so that either may apply a report. */
  async addManager(): Promise<void> {
    const manager = await serve({ settings: this.#as('manager') });
    this.#closing.push(() => manager.stop());
  }

  /** An SDK agent. */
  async join(id: string, offer: Offer): Promise<void> {
    await this.#logins?.apply({ agents: [{ id, capabilities: [offer.name] }] });
    const running = await agent(id, offer).start({ settings: this.#as(`agent.${id}`) });
    this.#closing.push(() => running.stop());
  }

  /** Runs an example to its end. */
  run(file: Program, args: readonly string[] = [], input = '', variables: NodeJS.ProcessEnv = {}): Promise<Finished> {
    const { command, first } = this.#command(file);
    const env = { ...this.#env('publisher'), ...variables };
    return new Promise((resolve) => {
      const child = execFile(command, [...first, ...args], { env, timeout: 90_000 }, (error, out, err) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), out: out.trim(), err }),
      );
      // The example may exit without reading, so a closed stdin is not a failure.
      child.stdin?.on('error', () => undefined);
      child.stdin?.end(input);
    });
  }

  /** Starts a long-running example. Resolves to its output lines once it prints `ready` on either stream. */
  async start(
    file: Program,
    args: readonly string[],
    ready?: string,
    login = 'publisher',
  ): Promise<{ child: ChildProcess; lines: string[] }> {
    const { command, first } = this.#command(file);
    const child = spawn(command, [...first, ...args], { env: this.#env(login), stdio: ['ignore', 'pipe', 'pipe'] });
    const ended = new Promise<void>((resolve) => child.once('exit', () => resolve()));
    this.#closing.push(() => {
      child.kill('SIGTERM');
      return ended;
    });
    const lines: string[] = [];
    const errors: string[] = [];
    createInterface({ input: child.stdout }).on('line', (line) => lines.push(line));
    createInterface({ input: child.stderr }).on('line', (line) => errors.push(line));
    if (ready !== undefined) {
      await eventually(
        () => ({ lines, errors }),
        (seen) => [...seen.lines, ...seen.errors].includes(ready),
        { withinMs: 60_000 },
      );
    }
    return { child, lines };
  }

  /** An external agent. */
  async startAgent(file: Program, id: string, capability: string, ready?: string) {
    await this.#logins?.apply({ agents: [{ id, kind: 'bus', capabilities: [capability] }] });
    return this.start(file, [id, capability], ready, `agent.${id}`);
  }

  /** Waits for an unreadable message to be dead-lettered, and returns the oldest. */
  async malformed(): Promise<{ body: string; headers: Record<string, unknown> }> {
    return this.#onChannel(async (channel) => {
      const found = await eventually(
        () => channel.get(malformedQueue(this.prefix), { noAck: true }),
        (message) => message !== false,
        { withinMs: 60_000 },
      );
      if (found === false) throw new Error('unreachable');
      return { body: found.content.toString(), headers: found.properties.headers ?? {} };
    });
  }

  /** Leaves published tasks and runs without a queue, unless an agent offers their capability. */
  unbindEntrances(): Promise<void> {
    const { prefix } = this;
    return this.#onChannel(async (channel) => {
      await channel.deleteExchange(baseTopology(prefix).taps![0]!.name);
      await channel.unbindQueue(unroutedQueue(prefix), exchangeName(prefix, 'unrouted'), '');
      await channel.unbindQueue(submitQueue(prefix), exchangeName(prefix, 'submit'), '#');
      await channel.unbindExchange(exchangeName(prefix, 'ingest'), exchangeName(prefix, 'submit'), '#');
    });
  }

  queueOf(capability: string): string {
    return taskQueue(this.prefix, capability, 2);
  }

  exec(command: string, args: readonly string[]): Promise<Finished> {
    return new Promise((resolve) => {
      execFile(command, args, { timeout: 90_000 }, (error, out, err) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), out, err }),
      );
    });
  }

  async close(): Promise<void> {
    for (const end of this.#closing.reverse()) await end();
  }

  #env(login: string): NodeJS.ProcessEnv {
    return { ...process.env, AMQP_URL: this.#as(login).AMQP_URL, MUSTER_PREFIX: this.prefix };
  }

  #command(file: Program): { command: string; first: string[] } {
    if (typeof file !== 'string') return { command: file[0], first: file.slice(1) };
    const script = path.resolve(EXAMPLES, file);
    return file.endsWith('.py') ? { command: PYTHON, first: [script] } : { command: 'sh', first: [script] };
  }

  async #onChannel<T>(use: (channel: Channel) => Promise<T>) {
    const connection = await strangerAt(this.amqpUrl);
    try {
      return await use(await connection.createChannel());
    } finally {
      await connection.close();
    }
  }
}
