// The RabbitMQ implementation of Bus. It publishes and consumes on separate connections, so that the broker still reads
// acks while a memory alarm blocks publishers. Connections, topology and consumers are restored automatically.
// Consuming takes further connections if it needs more channels than one allows (channel-supply.ts).

import { waitForAll } from '../async/wait-for-all.js';
import { within } from '../async/within.js';
import { isBrokerLimit } from '../net/broker-reasons.js';
import { type Cancel, type Clock, type Random, sleep, systemClock, systemRandom } from '../time/clock.js';
import { AcceptedMessages } from './accepted-messages.js';
import { causeCode } from './amqp-errors.js';
import { ChannelSupply } from './channel-supply.js';
import { Connection } from './connection.js';
import { Consumer, type ConsumerContext } from './consumer.js';
import { Declarer, type TopologyMode } from './declarer.js';
import { ChannelPool } from './delivery-channel.js';
import { loginOf } from './dial.js';
import { Getter } from './getter.js';
import { Inspector } from './inspector.js';
import type { PublishLimits } from './pending.js';
import type { Bus, BusState, ConsumeOptions, Delivery } from './port.js';
import { Publisher } from './publisher.js';
import { Sender } from './sender.js';
import { QueueSuspensions } from './suspensions.js';

export interface BusOptions extends Partial<PublishLimits> {
  /** The brokers of one cluster: amqp:// or amqps://, with user, password and virtual host. */
  readonly urls: readonly string[];
  /** Connections appear in the management UI as '<name> publish', '<name> consume', '<name> consume 2' and so on. */
  readonly name: string;
  /** For TLS: ca, cert, key, passphrase, servername. */
  readonly tls?: Readonly<Record<string, unknown>>;
  /** Set to false to omit user_id from messages, for brokers where the user name differs from the login (OAuth 2). */
  readonly sendUserId?: boolean;
  /** Whether shared exchanges and queues are declared, only checked, or assumed to exist. Default create. */
  readonly topology?: TopologyMode;
  /** How long to retry an unresponsive broker, in ms. Default 10,000. */
  readonly openTimeoutMs?: number;
  /** Aborts the connection attempts. */
  readonly signal?: AbortSignal;
  readonly clock?: Clock;
  readonly random?: Random;
  /** Called for errors that no caller can receive: a handler threw, a queue was removed, a frame was malformed. */
  readonly onProblem?: (where: string, error: unknown) => void;
}

const CLOSE_MS = 5000;
// How long a publish waits for the topology after a reconnect. Without the wait the broker would return the message.
const TOPOLOGY_WAIT_MS = 2000;
const INSTANCE_WAIT_MS = 1000;
const EXTRA_OPEN_TIMEOUT_MS = 5000;

/**
 * Connects. Rejects immediately with BROKER_REFUSED (login, virtual host), or with BROKER_UNAVAILABLE after the
 * timeout.
 */
export async function openBus(options: BusOptions): Promise<Bus> {
  const clock = options.clock ?? systemClock;
  const random = options.random ?? systemRandom;
  const onProblem = options.onProblem ?? (() => {});
  const limits: PublishLimits = {
    publishTimeoutMs: options.publishTimeoutMs ?? 10_000,
    maxPending: options.maxPending ?? 10_000,
    maxPendingBytes: options.maxPendingBytes ?? 64 * 1024 * 1024,
    maxPayloadBytes: options.maxPayloadBytes ?? 1024 * 1024,
  };
  const acceptance = new AcceptedMessages(options.sendUserId === false ? undefined : userOf(options.urls));
  const listeners = new Set<(state: BusState, why?: string) => void>();
  const consumers = new Set<Consumer>();
  let state: BusState = 'connecting';

  const shared = {
    urls: options.urls,
    clock,
    random,
    openTimeoutMs: options.openTimeoutMs ?? 10_000,
    ...(options.tls === undefined ? {} : { tls: options.tls }),
    onProblem,
  };
  const consuming = new Connection({
    ...shared,
    name: `${options.name} consume`,
    restore: restoreConsuming,
    lost: (why) => {
      suspensions.lost(why);
      getter.lost();
    },
    onState: () => updateState(),
  });
  const publishing = new Connection({
    ...shared,
    name: `${options.name} publish`,
    restore: restorePublishing,
    lost: () => {},
    onState: (now) => {
      updateState();
      if (now !== 'ready') return;
      publisher.resume();
      sender.resume();
    },
  });
  const pause = (ms: number) => sleep(clock, ms);
  const supply = new ChannelSupply({ main: consuming, createExtra, closeIdle, clock });
  const inspector = new Inspector(supply, clock);
  const declarer = new Declarer(consuming, pause, onProblem, options.topology ?? 'create', inspector);
  const channels = new ChannelPool(supply, (queue) => declarer.isInstanceQueue(queue), clock);
  const suspensions = new QueueSuspensions(consuming, declarer, clock);
  const getter = new Getter(consuming, declarer, channels, suspensions);
  const publisher = new Publisher(publishing, declarer, clock, limits, acceptance);
  const sender = new Sender(publishing, declarer, acceptance, limits.maxPayloadBytes);
  const context: ConsumerContext = { connection: consuming, channels, declarer, suspensions, clock, random, onProblem };

  function createExtra(number: number): Connection {
    return new Connection({
      ...shared,
      // The node that has declared a queue knows it first.
      urls: [consuming.url],
      name: `${options.name} consume ${number}`,
      openTimeoutMs: EXTRA_OPEN_TIMEOUT_MS,
      isDisposable: true,
      restore: async () => {},
      lost: (why) => {
        suspensions.lost(why);
        // A repeated call would meet the same limit.
        if (!isBrokerLimit(why)) consuming.interrupt();
      },
      onState: () => {},
    });
  }

  function closeIdle(): void {
    inspector.closeIdle();
    channels.closeIdle();
    getter.releaseIdle();
  }

  async function restoreConsuming(): Promise<void> {
    await declarer.restoreShared();
    const restart = (instance: boolean) =>
      Promise.all(
        [...consumers]
          .filter((consumer) => declarer.isInstanceQueue(consumer.queue) === instance)
          .map((consumer) => consumer.restart()),
      );
    // Restored in the background: the exclusive queue of this instance stays locked until the broker notices that the
    // old connection is dead.
    const instances = declarer
      .restoreInstances()
      .then(() => restart(true))
      .catch((error) => onProblem('topology', error));
    await Promise.all([within(clock, INSTANCE_WAIT_MS, instances), restart(false)]);
  }

  let isFirst = true;
  async function restorePublishing(): Promise<void> {
    if (!isFirst)
      await within(
        clock,
        TOPOLOGY_WAIT_MS,
        consuming.attempt(async () => {}),
      );
    isFirst = false;
    acceptance.forget();
    await Promise.all([publisher.restore(), sender.restore()]);
  }

  async function startConsumer(consumer: Consumer): Promise<Consumer> {
    try {
      await consuming.attempt(() => consumer.start());
      return consumer;
    } catch (error) {
      // A refusal closes the channel, which schedules a restart. The caller gets no subscription to cancel it with.
      consumer.abandon();
      throw error;
    }
  }

  function updateState(): void {
    const now = combined(publishing.state, consuming.state);
    if (now === state) return;
    state = now;
    const why = publishing.why || consuming.why;
    for (const listener of [...listeners]) {
      try {
        listener(now, why === '' ? undefined : why);
      } catch (error) {
        onProblem('onState', error);
      }
    }
  }

  async function close(): Promise<void> {
    const started = clock.monotonic();
    const left = () => Math.max(100, CLOSE_MS - (clock.monotonic() - started));
    for (const consumer of consumers) consumer.abandon();
    await publisher.close(publishing.model === undefined ? 0 : CLOSE_MS - 1000);
    await within(clock, left() / 2, Promise.all([channels.close(), sender.flush()]));
    await Promise.all([publishing.close(left()), consuming.close(left()), supply.close(left())]);
  }

  const abortOpen = (): Promise<unknown> => Promise.all([publishing.close(0), consuming.close(0)]);
  options.signal?.addEventListener('abort', abortOpen, { once: true });
  try {
    options.signal?.throwIfAborted();
    await waitForAll([publishing.open(), consuming.open()]);
  } catch (error) {
    await abortOpen();
    throw error;
  } finally {
    options.signal?.removeEventListener('abort', abortOpen);
  }

  let closing: Promise<void> | undefined;
  return {
    get state() {
      return state;
    },
    onState(listener): Cancel {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    async reconnected() {
      // The second connection may be lost while the first one is being restored.
      for (const connection of [consuming, publishing, consuming]) await connection.firstAttempt;
    },
    onConfirmTimeout: (listener) => publisher.onConfirmTimeout(listener),
    hasUnwritten: () => publisher.hasUnwritten || sender.hasUnwritten,
    declare: (topology, how) => declarer.declare(topology, how),
    forget: (topology) => declarer.forget(topology),
    unbind: (bindings, taps) => declarer.unbind(bindings, taps),
    unlink: (link) => declarer.unlink(link),
    publish: (message) => publisher.publish(message),
    send: (message, onSent) => sender.send(message, onSent),
    onReturn: (listener) => sender.onReturn(listener),
    async consume(queue: string, how: ConsumeOptions, onDelivery: (delivery: Delivery) => void) {
      const start = () => startConsumer(new Consumer(context, queue, how, onDelivery));
      const consumer = await start().catch(async (error) => {
        // The queue was deleted while this process had no consumer on it.
        if (causeCode(error) === 404 && (await declarer.redeclare(queue))) return start();
        throw error;
      });
      consumers.add(consumer);
      return {
        cancel() {
          consumers.delete(consumer);
          return consumer.cancel();
        },
        setPrefetch: (prefetch: number) => consumer.setPrefetch(prefetch),
      };
    },
    get: (queue) => getter.get(queue),
    inspect: (queue) => declarer.inspect(queue),
    removeQueue: (queue) => declarer.removeQueue(queue),
    close() {
      closing ??= close();
      return closing;
    },
  };
}

/** The user name in the URLs, if it is the same in all of them. */
function userOf(urls: readonly string[]): string | undefined {
  const users = new Set(urls.map((url) => (URL.canParse(url) ? loginOf(new URL(url)).user : '')));
  const [user] = users;
  return users.size === 1 && user !== '' ? user : undefined;
}

function combined(publishing: BusState, consuming: BusState): BusState {
  if (publishing === 'closed' || consuming === 'closed') return 'closed';
  if (publishing === 'connecting' || consuming === 'connecting') return 'connecting';
  return publishing === 'blocked' || consuming === 'blocked' ? 'blocked' : 'ready';
}
