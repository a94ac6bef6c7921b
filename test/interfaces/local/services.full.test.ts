/** Real private RabbitMQ and Redis servers: they are reachable, restart with their data, and are cleaned up. */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { Redis } from 'ioredis';
import { respondsWith } from '../../../src/interfaces/local/ports.js';
import { type Services, startServices } from '../../../src/interfaces/local/services.js';
import { strangerAt } from '../../support/amqp.js';
import { eventually } from '../../support/eventually.js';
import { descendants, ended, startParent } from './processes.js';

// RabbitMQ may take a minute to start on a busy machine.
jest.setTimeout(300_000);

const root = mkdtempSync(join(tmpdir(), 'muster-services-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const portOf = (url: string) => Number(new URL(url).port);
const isOpen = (url: string) => respondsWith(portOf(url), '', () => true);

// Test files share Jest's processes, so exiting children of an earlier file must be ignored.
const earlier = new Set(descendants(process.pid).map((one) => one.pid));
const ours = () => descendants(process.pid).filter((one) => !earlier.has(one.pid));

async function put(amqpUrl: string, text: string): Promise<void> {
  const connection = await strangerAt(amqpUrl);
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue('kept', { durable: true, arguments: { 'x-queue-type': 'quorum' } });
  channel.sendToQueue('kept', Buffer.from(text), { persistent: true });
  await channel.waitForConfirms();
  await connection.close();
}

async function take(amqpUrl: string): Promise<string | undefined> {
  const connection = await strangerAt(amqpUrl);
  const channel = await connection.createChannel();
  // A quorum queue elects a new leader after a restart, so it may appear empty at first.
  const message = await eventually(() => channel.get('kept', { noAck: true }), Boolean, { withinMs: 60_000 });
  await connection.close();
  return message ? message.content.toString() : undefined;
}

async function withRedis<T>(url: string, use: (redis: Redis) => Promise<T>): Promise<T> {
  const redis = new Redis(url, { maxRetriesPerRequest: 2, disableClientInfo: true });
  redis.on('error', () => {});
  try {
    return await use(redis);
  } finally {
    redis.disconnect();
  }
}

describe('private servers', () => {
  const directory = join(root, 'life');
  const lines: string[] = [];
  let services: Services;

  beforeAll(async () => {
    services = await startServices({ directory, log: (line) => lines.push(line), install: false, saveCpu: true });
  });
  afterAll(() => services?.stop());

  it('are reachable, and each logs one line that identifies it', async () => {
    await put(services.amqpUrl!, 'first');
    expect(await take(services.amqpUrl!)).toBe('first');
    expect(await withRedis(services.redisUrl!, (redis) => redis.set('key', 'value'))).toBe('OK');
    // On a slow machine they also log that they are still starting.
    expect(lines.filter((line) => !line.endsWith(' so far'))).toEqual([
      expect.stringMatching(/^RabbitMQ: using \S+ \(.+\)$/),
      expect.stringMatching(/^Redis: using \S+ \(.+\)$/),
      expect.stringMatching(/^Redis: ready on 127\.0\.0\.1:\d+ after/),
      expect.stringMatching(/^RabbitMQ: ready on 127\.0\.0\.1:\d+ after/),
    ]);
  });

  it('reject clients without the password', async () => {
    await expect(connect(`amqp://guest:guest@127.0.0.1:${portOf(services.amqpUrl!)}`)).rejects.toThrow(
      /ACCESS_REFUSED/,
    );
    const port = portOf(services.redisUrl!);
    expect(await respondsWith(port, 'PING\r\n', (reply) => reply.startsWith('-NOAUTH'))).toBe(true);
  });

  it('restart gracefully with the same address and data', async () => {
    const { amqpUrl, redisUrl } = services;
    await put(amqpUrl!, 'kept');
    await withRedis(redisUrl!, (redis) => redis.set('kept', 'too'));
    await Promise.all([services.broker!.restart(), services.redis!.restart()]);
    expect(services).toMatchObject({ amqpUrl, redisUrl });
    expect(await take(amqpUrl!)).toBe('kept');
    expect(await withRedis(redisUrl!, (redis) => redis.get('kept'))).toBe('too');
  });

  // Must follow the test above. RabbitMQ 3.10 writes the name of a new quorum queue to disk up to a second after it has
  // confirmed messages in it. If it is killed within that second, the queue comes back empty, leaderless and
  // unresponsive.
  it('recover from a crash on the same port with their confirmed data: RabbitMQ', async () => {
    const before = { url: services.amqpUrl!, pid: services.pids.rabbitmq };
    await put(before.url, 'survives');
    await services.broker!.kill();
    expect(services.pids.rabbitmq).toBeUndefined();
    expect(await isOpen(before.url)).toBe(false);
    await services.broker!.restart();
    expect(services.amqpUrl).toBe(before.url);
    expect(services.pids.rabbitmq).not.toBe(before.pid);
    expect(await take(before.url)).toBe('survives');
  });

  it('recover from a crash on the same port with their confirmed data: Redis', async () => {
    const url = services.redisUrl!;
    await withRedis(url, (redis) => redis.set('survives', 'yes'));
    await services.redis!.kill();
    expect(await isOpen(url)).toBe(false);
    await services.redis!.restart();
    expect(services.redisUrl).toBe(url);
    expect(await withRedis(url, (redis) => redis.get('survives'))).toBe('yes');
  });

  it('keep connections open but silent while paused, and continue when resumed', async () => {
    const port = portOf(services.amqpUrl!);
    const greeting = 'AMQP\x00\x00\x09\x01';
    const greets = (withinMs: number) => respondsWith(port, greeting, (reply) => reply.startsWith('\x01'), withinMs);
    services.broker!.pause();
    expect(await isOpen(services.amqpUrl!)).toBe(true);
    expect(await greets(200)).toBe(false);
    services.broker!.resume();
    expect(await greets(60_000)).toBe(true);
  });

  it('leave no process, port or directory when stopped, and skip the graceful shutdown', async () => {
    const processes = ours();
    expect(processes.map((one) => one.pid)).toEqual(expect.arrayContaining(Object.values(services.pids)));
    // A server logs a graceful shutdown, and its log stays readable here after the file is deleted.
    const logs = ['redis', 'rabbitmq'].map((name) => openSync(join(directory, 'log', `${name}.log`), 'r'));
    const before = logs.map((log) => fstatSync(log).size);
    await services.stop();
    const said = logs.map((log, i) => readFileSync(log).subarray(before[i]).toString());
    for (const log of logs) closeSync(log);
    expect(said.join()).not.toMatch(/SIGTERM|shutdown|shutting down/i);
    await services.stop();
    expect(existsSync(directory)).toBe(false);
    expect(await isOpen(services.amqpUrl!)).toBe(false);
    expect(await isOpen(services.redisUrl!)).toBe(false);
    await ended(processes);
  });
});

describe('when the program that started them is killed with SIGKILL', () => {
  it('nothing is left: no process (epmd included), no port, no directory', async () => {
    const directory = join(root, 'killed');
    const { program, pid, announced } = await startParent({ directory, keepData: false });
    const processes = descendants(pid);
    // The guard, epmd, Redis, the broker and Erlang's helper processes.
    expect(processes.length).toBeGreaterThanOrEqual(4);
    program.kill('SIGKILL');
    await ended(processes);
    await eventually(
      () => existsSync(directory),
      (there) => !there,
    );
    expect(await isOpen(announced.amqpUrl)).toBe(false);
    expect(await isOpen(announced.redisUrl)).toBe(false);
  });

  it('persistent data is kept, the servers shut down gracefully, and the next start has the same addresses and data', async () => {
    const directory = join(root, 'kept');
    const { program, pid, announced } = await startParent({ directory, keepData: true });
    await put(announced.amqpUrl, 'kept');
    await withRedis(announced.redisUrl, (redis) => redis.set('kept', 'too'));
    await expect(startServices({ directory, keepData: true, install: false })).rejects.toThrow(
      `Process ${pid} already runs servers in ${directory}`,
    );
    const processes = descendants(pid);
    program.kill('SIGKILL');
    // Start while the old servers are still exiting: the start must wait for them instead of competing for the data.
    const services = await startServices({ directory, keepData: true, install: false, saveCpu: true });
    try {
      await ended(processes);
      expect(services.amqpUrl).toBe(announced.amqpUrl);
      expect(services.redisUrl).toBe(announced.redisUrl);
      expect(await take(services.amqpUrl!)).toBe('kept');
      expect(await withRedis(services.redisUrl!, (redis) => redis.get('kept'))).toBe('too');
    } finally {
      await services.stop();
    }
    expect(existsSync(join(directory, 'services.json'))).toBe(true);
    expect(existsSync(join(directory, 'run.json'))).toBe(false);
  });
});

describe('with revive', () => {
  it('a server that exits unexpectedly is reported and restarted, and a stopped one is not', async () => {
    const lines: string[] = [];
    const log = (line: string): void => {
      // On a slow machine they also log that they are still starting.
      if (!line.endsWith(' so far')) lines.push(line);
    };
    const services = await startServices({ directory: join(root, 'revived'), rabbitmq: false, revive: true, log });
    const url = services.redisUrl!;
    await withRedis(url, (redis) => redis.set('survives', 'yes'));
    process.kill(services.pids.redis!, 'SIGKILL');
    await eventually(
      () => lines.slice(2),
      (since) => since.length === 2,
      { withinMs: 60_000 },
    );
    expect(lines.slice(2)).toEqual([
      expect.stringMatching(
        /^Redis: ended unexpectedly\. Tasks wait until it is back; .* Its log: .*\/log\/redis\.log$/,
      ),
      expect.stringMatching(/^Redis: ready on/),
    ]);
    expect(await withRedis(url, (redis) => redis.get('survives'))).toBe('yes');
    const processes = ours();
    await services.stop();
    await ended(processes);
    expect(lines).toHaveLength(4);
  });
});

describe('a directory', () => {
  it('that contains files is rejected, because it would be removed at the end', async () => {
    const directory = join(root, 'full');
    mkdirSync(directory);
    writeFileSync(join(directory, 'thesis.txt'), 'months of work');
    await expect(startServices({ directory, rabbitmq: false })).rejects.toThrow(/is not empty.*Next:/);
    expect(existsSync(join(directory, 'thesis.txt'))).toBe(true);
  });
});

describe('the guard', () => {
  it('takes its servers down when it is killed', async () => {
    const directory = join(root, 'unguarded');
    const services = await startServices({ directory, rabbitmq: false });
    const processes = ours();
    process.kill(services.pids.guard, 'SIGKILL');
    await ended(processes);
    await eventually(
      () => existsSync(directory),
      (there) => !there,
    );
    await services.stop();
  });
});
