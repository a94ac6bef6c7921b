// Cleans the prefixes that tests have left on the shared RabbitMQ (spare-prefixes.ts). It runs in the process of jest.
import { setTimeout as delay } from 'node:timers/promises';
import type { Channel, ChannelModel } from 'amqplib';
import { amqpCode } from '../../src/base/bus/amqp-errors.js';
import { hangUp } from '../../src/base/bus/socket.js';
import { baseTopology, delayQueues } from '../../src/base/bus/topology.js';
import { keyPrefix } from '../../src/base/redis/client.js';
import { strangerAt } from './amqp.js';
import { LEFT, type LeftPrefix, leavePrefix, openSharedRedis, SPARE } from './spare-prefixes.js';

const EVERY_MS = 500;
/**
 * The wait before a prefix is cleaned. RabbitMQ goes on declaring the queues that a killed process asked for, and deleting such a queue
 * breaks RabbitMQ 3.10 for all tests (broker-watch.ts).
 */
const REST_MS = 3000;
/** If a quorum queue does not answer for this long, RabbitMQ reports it as empty and unused. */
const UNANSWERED_MS = 250;
const STOP_MS = 30_000;

/** `isPrivate`: the broker ends with the run. On another one, stop() deletes the queues of all prefixes that were left. */
export async function startPrefixCleaner(amqpUrl: string, isPrivate: boolean): Promise<{ stop(): Promise<void> }> {
  const redis = await openSharedRedis();
  const queues = new Queues(amqpUrl);

  async function clean({ prefix, queues: own, isReusable }: LeftPrefix): Promise<void> {
    for (const queue of own) await queues.delete(queue);
    // In the order in which messages go through them.
    const delays = (await queues.exists(delayQueues(prefix)[0]!)) ? delayQueues(prefix).toReversed() : [];
    const lasting = [...delays, ...baseTopology(prefix).queues.map(({ name }) => name)];
    if (!isReusable) {
      for (const queue of lasting) await queues.delete(queue);
      return;
    }
    let wasUnused = true;
    for (const queue of lasting) if (!(await queues.empty(queue))) wasUnused = false;
    // More messages may be on their way.
    if (!wasUnused) return leavePrefix({ prefix, queues: [], isReusable }, redis);
    // With keys, a program of a failed test still runs under this prefix.
    if ((await redis.keys(`${keyPrefix(redis, prefix)}:*`)).length === 0) await redis.sadd(SPARE, prefix);
  }

  async function cleanRested(mayReuse = true): Promise<void> {
    for (const text of await redis.zrangebyscore(LEFT, '-inf', Date.now() - REST_MS)) {
      const left = JSON.parse(text) as LeftPrefix;
      // Another run may use the same servers.
      if ((await redis.zrem(LEFT, text)) === 1) await clean({ ...left, isReusable: left.isReusable && mayReuse });
    }
  }

  async function deleteAll(): Promise<void> {
    await cleaning;
    // No event tells when RabbitMQ has finished the declarations of a killed process.
    await delay(REST_MS);
    await cleanRested(false);
    for (let prefix = await redis.spop(SPARE); prefix !== null; prefix = await redis.spop(SPARE))
      await clean({ prefix, queues: [], isReusable: false });
  }

  let isStopped = false;
  const report = (error: unknown): void => {
    if (!isStopped) process.stderr.write(`Queues of a test were not cleaned, and are not used again: ${error}\n`);
  };
  let cleaning: Promise<void> | undefined;
  const timer = setInterval(() => {
    cleaning ??= cleanRested()
      .catch(report)
      .finally(() => {
        cleaning = undefined;
      });
  }, EVERY_MS);

  return {
    async stop() {
      clearInterval(timer);
      if (!isPrivate) await Promise.race([deleteAll().catch(report), delay(STOP_MS, undefined, { ref: false })]);
      isStopped = true;
      redis.disconnect();
      queues.close();
    },
  };
}

/** Connects when it is first used, and again after a loss. */
class Queues {
  readonly #url: string;
  #model: ChannelModel | undefined;
  #channel: Channel | undefined;
  #isClosed = false;

  constructor(url: string) {
    this.#url = url;
  }

  async delete(queue: string): Promise<void> {
    await (await this.#open()).deleteQueue(queue);
  }

  async exists(queue: string): Promise<boolean> {
    return (await this.#inspect(queue)) !== undefined;
  }

  /** Removes its messages. Resolves to whether it surely had neither messages nor consumers. */
  async empty(queue: string): Promise<boolean> {
    const since = performance.now();
    const { messageCount = 0, consumerCount = 0 } = (await this.#inspect(queue)) ?? {};
    if (messageCount > 0) await (await this.#open()).purgeQueue(queue);
    return messageCount + consumerCount === 0 && performance.now() - since < UNANSWERED_MS;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#model !== undefined) hangUp(this.#model);
  }

  async #inspect(queue: string) {
    return (await this.#open()).checkQueue(queue).catch((error) => {
      if (amqpCode(error) !== 404) throw error;
    });
  }

  async #open(): Promise<Channel> {
    if (this.#isClosed) throw new Error('The cleaner is stopped.');
    this.#model ??= (await strangerAt(this.#url)).once('close', () => {
      this.#model = undefined;
    });
    // The call that failed gets the error too.
    this.#channel ??= (await this.#model.createChannel())
      .on('error', () => undefined)
      .once('close', () => {
        this.#channel = undefined;
      });
    return this.#channel;
  }
}
