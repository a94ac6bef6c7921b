// Reads the contents of Redis, RabbitMQ, PostgreSQL and the blob store. It runs in a checkout of the recorded release.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Channel, Message } from 'amqplib';
import type { Topology } from '../../src/base/bus/port.js';
import {
  baseTopology,
  capabilityTopology,
  feedTopology,
  inboxReturns,
  inboxTopology,
  ladderTopology,
  subscriptionReturns,
  subscriptionTopology,
} from '../../src/base/bus/topology.js';
import { eventually } from '../support/eventually.js';
import { type Settings, type World, world } from '../support/world.js';
import type { RecordedMessage, RedisValue, Snapshot } from './recording.js';

/** With an explicit Redis URL, the world of 1345a688 gets a new prefix instead of the queues of an earlier world. */
export const emptyWorld = (settings: Settings = {}): Promise<World> =>
  world({ redisUrl: process.env.MUSTER_TEST_REDIS_URL, settings });

const INBOX = 'inbox:';

/** The recorder also runs on the source of releases up to 0.7.0, which declare these parts separately. */
const earlier: {
  readonly capabilityReturns?: (prefix: string, capability: string) => Topology;
  readonly ingestTopology?: (prefix: string, retentionMs: number) => Topology;
} = require('../../src/base/bus/topology.js');

/** The exchanges, queues and bindings that the installation has, except those of subscriptions. */
export async function topologyOf(w: World): Promise<Topology[]> {
  const { prefix } = w;
  const ofName = (name: string): Topology[] =>
    name.startsWith(INBOX)
      ? [inboxTopology, inboxReturns].map((part) => part(prefix, name.slice(INBOX.length)))
      : [capabilityTopology, earlier.capabilityReturns].flatMap((part) => part?.(prefix, name) ?? []);
  const names = await w.redis.zrange(`${prefix}:queues`, '0', '-1');
  const parts = [baseTopology(prefix), ladderTopology(prefix), feedTopology(prefix), ...names.flatMap(ofName)];
  // Muster declares some queues only when it needs them.
  const declared = new Set<string>();
  for (const { name } of parts.flatMap(({ queues }) => queues)) if (await hasQueue(w, name)) declared.add(name);
  return parts.map(({ queues, bindings, taps, ...rest }) => ({
    ...rest,
    queues: queues.filter(({ name }) => declared.has(name)),
    bindings: bindings.filter(({ queue }) => declared.has(queue)),
    ...(taps && { taps: taps.filter(({ queue }) => declared.has(queue)) }),
  }));
}

/** The ingest queue, and the queues of durable subscriptions. */
export async function deliveryTopologyOf({ prefix, client }: World): Promise<Topology[]> {
  // Releases before 0.4.0 lack this path.
  const { listSubscriptions } = await import('../../src/core/messaging/subscriptions/operate.js');
  const subscriptions = (await listSubscriptions(client.instance)).flatMap(({ name, patterns }) => [
    subscriptionTopology(prefix, name, patterns),
    subscriptionReturns(prefix, name),
  ]);
  const ingest = earlier.ingestTopology?.(prefix, client.instance.config.MUSTER_RETENTION_MS);
  return ingest === undefined ? subscriptions : [ingest, ...subscriptions];
}

async function hasQueue(w: World, queue: string): Promise<boolean> {
  const channel = await (await w.amqp()).createChannel();
  // RabbitMQ closes the channel if the queue does not exist.
  channel.on('error', () => undefined);
  try {
    await channel.checkQueue(queue);
  } catch (error) {
    if ((error as { code?: unknown }).code === 404) return false;
    throw error;
  }
  await channel.close();
  return true;
}

/** No agent or manager may be running. */
export async function takeSnapshot(w: World, topology: readonly Topology[]): Promise<Snapshot> {
  await untilNoConsumers(w, topology);
  const { MUSTER_POSTGRES_URL: url, MUSTER_BLOBS: blobs } = w.settings;
  return {
    prefix: w.prefix,
    user: new URL(w.amqpUrl).username,
    topology,
    messages: await messagesIn(w, topology),
    redis: await readRedis(w),
    ...(url !== undefined && { postgres: readPostgres(String(url), w.prefix) }),
    ...(blobs !== undefined && { blobs: readBlobs(String(blobs), w.prefix) }),
    at: Date.now(),
  };
}

/** RabbitMQ requeues the messages of a killed process when it removes its consumers. */
async function untilNoConsumers(w: World, topology: readonly Topology[]): Promise<void> {
  const channel = await (await w.amqp()).createChannel();
  for (const { name } of topology.flatMap(({ queues }) => queues))
    await eventually(
      () => channel.checkQueue(name),
      ({ consumerCount }) => consumerCount === 0,
    );
  await channel.close();
}

function readPostgres(url: string, schema: string): string[] {
  const options = ['--inserts', '--no-owner', '--no-privileges', '--quote-all-identifiers', `--schema="${schema}"`];
  return execFileSync('pg_dump', [...options, url], { encoding: 'utf8', maxBuffer: 2 ** 26 })
    .replace(/^(--|\\|SET |SELECT pg_catalog\.set_config).*$/gm, '')
    .split(';\n')
    .map((statement) => statement.trim())
    .filter((statement) => statement !== '');
}

function readBlobs(url: string, prefix: string): Snapshot['blobs'] {
  const directory = fileURLToPath(url);
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.startsWith(prefix) && statSync(join(directory, path)).isFile())
    .map((path) => [path, readFileSync(join(directory, path), 'base64')]);
  return { url, files: Object.fromEntries(files) };
}

async function readRedis(w: World): Promise<Snapshot['redis']> {
  const all: Record<string, RedisValue> = {};
  for (const key of (await w.redis.keys(`${w.prefix}:*`)).sort()) {
    const [type, ttlMs] = [await w.redis.type(key), await w.redis.pttl(key)];
    all[key] = { type, value: await readKey(w, key, type), ...(ttlMs > 0 && { ttlMs }) } as RedisValue;
  }
  return all;
}

async function readKey({ redis }: World, key: string, type: string): Promise<unknown> {
  switch (type) {
    case 'string':
      return redis.get(key);
    case 'hash':
      return redis.hgetall(key);
    case 'set':
      return (await redis.smembers(key)).sort();
    case 'list':
      return redis.lrange(key, 0, -1);
    case 'zset': {
      const flat = await redis.zrange(key, '0', '-1', 'WITHSCORES');
      return flat.flatMap((member, i) => (i % 2 === 0 ? [[member, flat[i + 1]]] : []));
    }
    default:
      return redis.xrange(key, '-', '+');
  }
}

/** The messages stay in their queues. */
export async function messagesIn(w: World, topology: readonly Topology[]): Promise<RecordedMessage[]> {
  const connection = await w.amqp();
  const found = [];
  for (const { name: queue, arguments: settings } of topology.flatMap(({ queues }) => queues)) {
    // Closing the channel requeues the messages.
    const channel = await connection.createChannel();
    const read = settings?.['x-single-active-consumer'] ? consumed : gotten;
    for (const { fields, properties, content } of await read(channel, queue))
      found.push({ queue, routingKey: fields.routingKey, properties: plain(properties), body: content.toString() });
    await channel.close();
  }
  return found;
}

async function gotten(channel: Channel, queue: string): Promise<Message[]> {
  const messages: Message[] = [];
  for (;;) {
    const message = await channel.get(queue);
    if (message === false) return messages;
    messages.push(message);
  }
}

/** A queue with a single active consumer gives messages to that one only. */
async function consumed(channel: Channel, queue: string): Promise<Message[]> {
  const { messageCount } = await channel.checkQueue(queue);
  const messages: Message[] = [];
  await new Promise<void>((resolve, reject) => {
    const hear = (message: Message | null): void => {
      if (message !== null) messages.push(message);
      if (messages.length === messageCount) resolve();
    };
    if (messageCount === 0) resolve();
    else channel.consume(queue, hear).catch(reject);
  });
  return messages;
}

/** The properties that are set, as options for publishing the message again. */
function plain(properties: Message['properties']): object {
  const { headers = {}, deliveryMode, clusterId: _, ...rest } = properties;
  // The broker's own count of deliveries.
  const { 'x-delivery-count': __, ...own } = headers;
  return {
    ...Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== undefined)),
    headers: own,
    persistent: deliveryMode === 2,
  };
}
