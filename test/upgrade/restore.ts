// Loads a recording into the servers of a test, with its times moved to the present.
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ChainableCommander } from 'ioredis';
import { Client as Postgres } from 'pg';
import type { World } from '../support/world.js';
import type { RecordedMessage, RedisValue, Snapshot } from './recording.js';
import { rewritten } from './rewrite.cjs';
import { LADDER_LEVELS, LADDER_UNIT_MS } from './scenarios/scenario.js';

/** Longer than the longest wait that Muster stores, 366 days. Numbers outside this span are not times. */
const SPAN_MS = 400 * 86_400_000;

export interface RestoreOptions {
  /** How long ago the recorded fleet stopped. Default: 0. */
  readonly downtimeMs?: number;
  /** Strings of the recording, such as addresses, and their replacements. */
  readonly replace?: Readonly<Record<string, string>>;
}

/** Resolves to the recording as it was loaded: with the prefix, the user and the times of the test. */
export async function restore<T extends Snapshot>(w: World, recorded: T, options: RestoreOptions = {}): Promise<T> {
  const { downtimeMs = 0, replace = {} } = options;
  const renamed = withReplaced(recorded, {
    [recorded.prefix]: w.prefix,
    [recorded.user]: new URL(w.amqpUrl).username,
    ...(await redisIdentity(w, recorded)),
    ...(recorded.blobs && { [recorded.blobs.url]: String(w.settings.MUSTER_BLOBS) }),
    ...replace,
  });
  const shifted = withTimesMoved(renamed, Date.now() - downtimeMs - recorded.at);
  const moved = withMarksUpdated(withJournalOf(recorded, shifted));
  await restoreRedis(w, moved, downtimeMs);
  await restoreBroker(w, moved, downtimeMs);
  if (moved.postgres !== undefined) await restorePostgres(w, moved.postgres);
  if (moved.blobs !== undefined) restoreBlobs(moved.blobs);
  return moved;
}

/**
 * The ids of the recorded Redis process, and those of the test's. An upgrade does not restart Redis. If Muster detected
 * a restart, it would dispatch every task again and recover the locks, which would hide data that it cannot read.
 */
async function redisIdentity(w: World, { prefix, redis }: Snapshot): Promise<Record<string, string>> {
  const info = await w.redis.info();
  const current = (field: string): string => new RegExp(`^${field}:(\\w+)`, 'm').exec(info)![1]!;
  const hash = (key: string) => (redis[`${prefix}:${key}`]?.value ?? {}) as Record<string, string | undefined>;
  const { run } = hash('epoch');
  const { h: replication } = hash('lock-recovery');
  return {
    ...(run && { [run]: current('run_id') }),
    ...(replication && { [replication]: current('master_replid') }),
  };
}

const withReplaced = <T>(snapshot: T, replacements: Readonly<Record<string, string>>): T =>
  rewritten(snapshot, (text) =>
    Object.entries(replacements).reduce((all, [from, to]) => all.replaceAll(from, to), text),
  );

/**
 * Moves times in ms, tokens in microseconds and ISO 8601 strings, wherever they are: in keys, scores, nested JSON,
 * messages and SQL. Ids that derive from a time are opaque, and stay as they are.
 */
function withTimesMoved<T extends Snapshot>(snapshot: T, byMs: number): T {
  const isTime = (ms: number): boolean => Math.abs(ms - snapshot.at) < SPAN_MS;
  // Costs are summed by day.
  const dayOf = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
  // A tenant's spending stays in the current month, even if a month began during the downtime.
  const usageIn = (ms: number): string => `used:${dayOf(ms).slice(0, 7)}:`;
  return rewritten(snapshot, (text) =>
    text
      .replace(/(?<!\d)\d{13}(?!\d)/g, (ms) => (isTime(Number(ms)) ? String(Number(ms) + byMs) : ms))
      .replace(/(?<!\d)\d{16}(?!\d)/g, (us) => (isTime(Number(us) / 1000) ? String(Number(us) + byMs * 1000) : us))
      .replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g, (iso) =>
        isTime(Date.parse(iso)) ? new Date(Date.parse(iso) + byMs).toISOString() : iso,
      )
      // PostgreSQL's timestamps keep their microseconds and their offset.
      .replace(/(?<=')(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d(?:\.\d{1,3})?)(?=\d*[+-]\d\d)/g, (_, day, time) =>
        new Date(Date.parse(`${day}T${time}Z`) + byMs).toISOString().slice(0, -1),
      )
      .replace(new RegExp(`${dayOf(snapshot.at)}(?![T ]\\d)`, 'g'), dayOf(snapshot.at + byMs))
      .replaceAll(usageIn(snapshot.at), usageIn(Date.now())),
  );
}

/** The journal is a hash chain, so its entries keep their recorded times and queue names. */
function withJournalOf<T extends Snapshot>(recorded: Snapshot, changed: T): T {
  const journal = Object.entries(recorded.redis)
    .filter(([key]) => key.startsWith(`${recorded.prefix}:journal`))
    .map(([key, stored]) => [key.replace(recorded.prefix, changed.prefix), stored]);
  return { ...changed, redis: { ...changed.redis, ...Object.fromEntries(journal) } };
}

const ENTRY = /^INSERT INTO \S+"workflow_log" VALUES \('([^']+)', (\d+), \d+, '(.*)'\)$/s;

/**
 * A task's field `hm` has the number and digest of the last entry of its history, to detect commits that PostgreSQL has
 * lost. Other times and paths change that entry, so the digest is computed again, as release 0.3.0 does it.
 */
function withMarksUpdated<T extends Snapshot>(snapshot: T): T {
  const redis = { ...snapshot.redis };
  for (const statement of snapshot.postgres ?? []) {
    const [, task, number, entry] = ENTRY.exec(statement) ?? [];
    const key = `${snapshot.prefix}:task:{${task}}`;
    const stored = redis[key];
    if (stored?.type !== 'hash' || !stored.value.hm?.startsWith(`${number} `)) continue;
    const digest = createHash('sha256').update(entry!.replaceAll("''", "'")).digest('hex').slice(0, 12);
    redis[key] = { ...stored, value: { ...stored.value, hm: `${number} ${digest}` } };
  }
  return { ...snapshot, redis };
}

async function restoreRedis(w: World, { redis }: Snapshot, downtimeMs: number): Promise<void> {
  const pipeline = w.redis.pipeline();
  for (const [key, stored] of Object.entries(redis)) {
    writeKey(pipeline, key, stored);
    // Redis deletes a key whose remaining time is not positive.
    if (stored.ttlMs !== undefined) pipeline.pexpire(key, stored.ttlMs - downtimeMs);
  }
  for (const [error] of (await pipeline.exec())!) if (error !== null) throw error;
}

function writeKey(redis: ChainableCommander, key: string, { type, value }: RedisValue): void {
  if (type === 'string') redis.set(key, value);
  else if (type === 'hash') redis.hset(key, value);
  else if (type === 'set') redis.sadd(key, ...value);
  else if (type === 'list') redis.rpush(key, ...value);
  else if (type === 'zset') redis.zadd(key, ...value.flatMap(([member, score]) => [score, member]));
  else for (const [id, fields] of value) redis.xadd(key, id, ...fields);
}

function restoreBlobs({ url, files }: NonNullable<Snapshot['blobs']>): void {
  for (const [path, content] of Object.entries(files)) {
    const file = join(fileURLToPath(url), path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, content, 'base64');
  }
}

async function restorePostgres(w: World, statements: readonly string[]): Promise<void> {
  const postgres = new Postgres(String(w.settings.MUSTER_POSTGRES_URL));
  await postgres.connect();
  try {
    // The client of the world is already connected, and may have created the current tables.
    await postgres.query([`DROP SCHEMA IF EXISTS "${w.prefix}" CASCADE`, ...statements].join(';\n'));
  } finally {
    await postgres.end();
  }
}

/** Whether the message of a task has reached the end of the delay ladder. Its routing key has one bit for each level. */
function hasLeftLadder({ queue, routingKey, properties }: RecordedMessage, downtimeMs: number): boolean {
  const level = /\.delay\.(\d+)$/.exec(queue)?.[1];
  if (level === undefined || properties.type !== 'task') return false;
  const remainingBits = routingKey.split('.').slice(LADDER_LEVELS - 1 - Number(level), LADDER_LEVELS);
  return Number.parseInt(remainingBits.join(''), 2) * LADDER_UNIT_MS <= downtimeMs;
}

/** Uses a temporary exchange for each queue, so that a message keeps its routing key and reaches no other queue. */
async function restoreBroker(w: World, { topology, messages: all }: Snapshot, downtimeMs: number): Promise<void> {
  const returned = all.filter((message) => hasLeftLadder(message, downtimeMs));
  const messages = all.filter((message) => !returned.includes(message));
  for (const part of topology) await w.client.instance.ports.bus.declare(part);
  const channel = await (await w.amqp()).createConfirmChannel();
  for (const [i, queue] of [...new Set(messages.map((message) => message.queue))].entries()) {
    const into = `${w.prefix}.restore.${i}`;
    // The name of its exchange shows that a message was published to an agent's id.
    const toAgent = `${into}.agent`;
    for (const exchange of [into, toAgent]) {
      await channel.assertExchange(exchange, 'fanout', { autoDelete: true, durable: false });
      await channel.bindQueue(queue, exchange, '');
    }
    for (const { routingKey, properties, body } of messages.filter((message) => message.queue === queue)) {
      const isAddressed = topology.some(({ queues }) =>
        queues.some(({ name }) => name === `${w.prefix}.inbox.${routingKey}`),
      );
      channel.publish(isAddressed ? toAgent : into, routingKey, Buffer.from(body), properties);
    }
    await channel.waitForConfirms();
    for (const exchange of [into, toAgent]) await channel.deleteExchange(exchange);
  }
  for (const { routingKey, properties, body } of returned)
    channel.publish(`${w.prefix}.delay.deliver`, routingKey, Buffer.from(body), properties);
  await channel.waitForConfirms();
  await channel.close();
}
