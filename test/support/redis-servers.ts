// A group of private Redis servers on loopback with one password, removed after the test.
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { findServices } from '../../src/interfaces/local/find-servers.js';
import { type Guard, type Running, startGuard } from '../../src/interfaces/local/guard.js';
import { freePorts, LOOPBACK } from '../../src/interfaces/local/ports.js';

export class RedisServers {
  readonly password = randomBytes(12).toString('hex');
  readonly #guard: Guard;
  readonly #directory = mkdtempSync(join(tmpdir(), 'muster-redis-'));
  readonly #program: string;
  readonly #running = new Map<number, Running>();

  protected constructor(program: string) {
    this.#guard = startGuard({ directory: this.#directory, keepData: false, graceMs: 0 });
    this.#program = program;
  }

  /** The path of redis-server, and free ports. */
  protected static async prepare(count: number): Promise<{ program: string; ports: readonly number[] }> {
    const { redis } = await findServices({ services: ['redis'], log: () => undefined });
    if (redis?.kind !== 'binary') throw new Error('A group of Redis servers needs redis-server on the machine.');
    return { program: redis.path, ports: await freePorts(Array.from({ length: count }, () => undefined)) };
  }

  /** Starts a server with its previous data. */
  start(port: number, ...args: readonly string[]): void {
    const running = this.#guard.launch({
      name: `redis-${port}`,
      command: this.#program,
      args: [join(this.#directory, String(port), 'redis.conf'), ...args],
      env: { PATH: process.env.PATH ?? '' },
      polite: false,
    });
    this.#running.set(port, running);
  }

  async kill(port: number): Promise<void> {
    const running = this.#running.get(port)!;
    running.signal('SIGKILL');
    await running.ended();
  }

  /** Its connections stay open, but it does not respond. */
  pause(port: number): void {
    this.#running.get(port)!.signal('SIGSTOP');
  }

  resume(port: number): void {
    this.#running.get(port)!.signal('SIGCONT');
  }

  /** A client of this specific server, whether or not it is the primary. */
  pinned(port: number): Redis {
    const redis = new Redis({ host: LOOPBACK, port, password: this.password, maxRetriesPerRequest: null });
    return redis.on('error', () => undefined);
  }

  async stop(): Promise<void> {
    await this.#guard.stop();
  }

  /** Sends a command to one server over a new connection. `login: false`: the server has no password. */
  async ask<T>(port: number, question: (redis: Redis) => Promise<T>, { login = true } = {}): Promise<T> {
    const password = login ? { password: this.password } : {};
    const redis = new Redis({ host: LOOPBACK, port, ...password, retryStrategy: () => null, commandTimeout: 10_000 });
    redis.on('error', () => undefined);
    try {
      return await question(redis);
    } finally {
      redis.disconnect();
    }
  }

  /** Writes its configuration. `users`: the content of its ACL file. Default: one shared password. */
  protected configure(port: number, lines: readonly string[], users?: string): void {
    const home = join(this.#directory, String(port));
    mkdirSync(home, { recursive: true, mode: 0o700 });
    const file = join(home, 'users.acl');
    const acl = users === undefined ? [] : [`aclfile "${file}"`];
    const text = [`bind ${LOOPBACK}`, `port ${port}`, `dir "${home}"`, 'daemonize no', ...acl, ...lines, ''].join('\n');
    writeFileSync(join(home, 'redis.conf'), text, { mode: 0o600 });
    if (users !== undefined) writeFileSync(file, users, { mode: 0o600 });
  }
}
