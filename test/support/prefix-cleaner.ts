// Cleans the prefixes that tests have left on the shared RabbitMQ (spare-prefixes.ts). It runs in the process of jest.
import type { Channel, ChannelModel } from 'amqplib';
import { amqpCode } from '../../src/base/bus/amqp-errors.js';
import { baseTopology, delayQueues } from '../../src/base/bus/topology.js';
import { strangerAt } from './amqp.js';
import { LEFT, type LeftPrefix, leavePrefix, openSharedRedis, SPARE } from './spare-prefixes.js';

const EVERY_MS = 500;
/**
 * How long a prefix is left alone. RabbitMQ goes on declaring the queues that a killed process asked for, and deleting such a queue breaks
 * RabbitMQ 3.10 for all tests (broker-watch.ts).
 */
const REST_MS = 3000;

export async function startPrefixCleaner(amqpUrl: string): Promise<{ stop(): Promise<void> }> {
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
    if (wasUnused) await redis.sadd(SPARE, prefix);
    // More messages may be on their way.
    else await leavePrefix({ prefix, queues: [], isReusable }, redis);
  }

  async function cleanRested(): Promise<void> {
    for (const left of await redis.zrangebyscore(LEFT, '-inf', Date.now() - REST_MS)) {
      // Another run may use the same servers.
      if ((await redis.zrem(LEFT, left)) === 1) await clean(JSON.parse(left));
    }
  }

  let cleaning: Promise<void> | undefined;
  const timer = setInterval(() => {
    cleaning ??= cleanRested()
      .catch(
        (error) => void process.stderr.write(`A prefix of tests was not cleaned, and is not used again: ${error}\n`),
      )
      .finally(() => {
        cleaning = undefined;
      });
  }, EVERY_MS);

  return {
    async stop() {
      clearInterval(timer);
      await cleaning;
      redis.disconnect();
      await queues.close();
    },
  };
}

/** Connects when it is first used, and again after a loss. */
class Queues {
  readonly #url: string;
  #model: ChannelModel | undefined;
  #channel: Channel | undefined;

  constructor(url: string) {
    this.#url = url;
  }

  async delete(queue: string): Promise<void> {
    await (await this.#open()).deleteQueue(queue);
  }

  async exists(queue: string): Promise<boolean> {
    return (await this.#inspect(queue)) !== undefined;
  }

  /** Removes its messages. Resolves to whether it had neither messages nor consumers. */
  async empty(queue: string): Promise<boolean> {
    const { messageCount = 0, consumerCount = 0 } = (await this.#inspect(queue)) ?? {};
    if (messageCount > 0) await (await this.#open()).purgeQueue(queue);
    return messageCount + consumerCount === 0;
  }

  async close(): Promise<void> {
    await this.#model?.close();
  }

  async #inspect(queue: string) {
    return (await this.#open()).checkQueue(queue).catch((error) => {
      if (amqpCode(error) !== 404) throw error;
    });
  }

  async #open(): Promise<Channel> {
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
