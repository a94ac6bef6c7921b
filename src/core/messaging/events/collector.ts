// Writes the event feed by moving events from their queue to the store. One API process is active at a time. It acks
// after appending: a crash in between causes a redelivery, which the store deduplicates by number.
import { createHash } from 'node:crypto';
import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Bus, Delivery, IncomingMessage, Subscription } from '../../../base/bus/port.js';
import { baseTopology, feedQueue, feedTopology } from '../../../base/bus/topology.js';
import { Malformed } from '../../../base/errors/errors.js';
import { errorMessage } from '../../../base/errors/record.js';
import { decompressed, parseMessageBody } from '../../../base/json/body.js';
import { isTopic } from '../../../base/names.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import { announceSubscriber, EVENT_NUMBER } from './publish.js';
import type { FeedStore, NewFeedEvent } from './redis-store.js';
import { RESERVED_NAMES, sourceOf } from './rules.js';

const PREFETCH = 256;
/** The batching delay on a busy bus. A write per event would take an eighth of an API server's CPU time. */
const GATHER_MS = 10;
/** The feed lives in Redis's memory, so a larger event is stored without its data. */
const MAX_BYTES = 16_384;

export interface CollectorDeps {
  readonly bus: Bus;
  readonly feed: FeedStore;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly prefix: string;
  /** The size to which an event may decompress. */
  readonly maxPayload: number;
  /** Called with events after they were stored. */
  readonly onStored?: (events: readonly NewFeedEvent[]) => void;
}

export class FeedCollector {
  readonly #deps: CollectorDeps;
  #subscription: Subscription | undefined;
  #waiting: Delivery[] = [];
  /** Deliveries that may already be stored, because the append's outcome is unknown. */
  readonly #tried = new WeakSet<Delivery>();
  #turn: Promise<void> | undefined;
  #stopped = false;

  constructor(deps: CollectorDeps) {
    this.#deps = deps;
  }

  /** Resolves once every event from now on is stored, by this process or another. */
  async start(): Promise<void> {
    const { bus, prefix } = this.#deps;
    await bus.declare(baseTopology(prefix));
    await bus.declare(feedTopology(prefix));
    this.#subscription = await bus.consume(feedQueue(prefix), { prefetch: PREFETCH }, (delivery) => {
      this.#waiting.push(delivery);
      this.#turn ??= this.#serve().finally(() => {
        this.#turn = undefined;
      });
    });
    announceSubscriber(bus, prefix);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#subscription?.cancel();
    // Store pending events instead of requeuing them, or another API process would append them out of order.
    await this.#turn;
  }

  async #serve(): Promise<void> {
    const { feed, clock, emitter } = this.#deps;
    // Wait for the other deliveries of the same packet, to store them all in one call.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      // Deliveries from a lost channel will be redelivered.
      const batch = this.#waiting.splice(0).filter((delivery) => !delivery.lost);
      const events = batch.map((delivery) => this.#read(delivery)).filter((event) => event !== undefined);
      try {
        if (events.length > 0) await feed.append(events);
        for (const delivery of batch) delivery.ack();
        this.#deps.onStored?.(events);
        if (this.#waiting.length > 0 && this.#waiting.length < PREFETCH / 4) await sleep(clock, GATHER_MS);
      } catch (error) {
        for (const delivery of batch) this.#tried.add(delivery);
        // The store is unavailable. Hold the deliveries, since requeuing would cause a busy loop. The store
        // deduplicates.
        this.#waiting.unshift(...batch);
        reportFailure(emitter, 'feed', error);
        // The broker redelivers them once this connection is closed.
        if (this.#stopped) return;
        await sleep(clock, RETRY_DELAY_MS);
      }
    }
  }

  #read(delivery: Delivery): NewFeedEvent | undefined {
    const { maxPayload } = this.#deps;
    const message = decompressed(delivery.message, maxPayload);
    const event = message.routingKey.replace(/^event\./, '');
    try {
      const content = parseMessageBody(message, maxPayload, 'The event');
      if (
        !isTopic(event) ||
        RESERVED_NAMES.includes(event) ||
        typeof content !== 'object' ||
        content === null ||
        Array.isArray(content)
      )
        throw Malformed(
          'The event',
          `'${event.slice(0, 80)}' is an invalid or reserved name, or its body is not a JSON object`,
        );
      return {
        event,
        text: textOf(content, message.body.length),
        redelivered: message.redelivered || this.#tried.has(delivery),
        ...identity(message, content),
      };
    } catch (error) {
      // Another program published it. No caller is waiting for it, so it is reported but not dead-lettered.
      this.#deps.emitter.emit('message.malformed', {
        queue: feedQueue(this.#deps.prefix),
        problem: errorMessage(error),
      });
      return undefined;
    }
  }
}

/** Forbids spaces, so that an instance name cannot pose as '<user> <instance>'. */
const INSTANCE = /^\S{1,256}$/;

type EventBody = Readonly<Record<string, unknown>>;

/** JSON on one line. */
function textOf(content: object, bytes: number): string {
  if (bytes <= MAX_BYTES) return JSON.stringify(content);
  const { event, at, source } = content as EventBody;
  return JSON.stringify({ event: short(event), at: short(at), source: short(source), omitted_bytes: bytes });
}

const short = (text: unknown): string => String(text).slice(0, 256);

/** Muster's own events are identified by their number, others by message id or content. */
function identity({ headers, messageId, userId, body }: IncomingMessage, content: object): Partial<NewFeedEvent> {
  const { source } = content as EventBody;
  const number = headers[EVENT_NUMBER];
  if (typeof source === 'string' && INSTANCE.test(source) && Number.isSafeInteger(number) && Number(number) > 0)
    return { source: sourceOf(userId, source), number: Number(number) };
  const digest = createHash('sha1')
    .update(messageId ?? '')
    .update('\0')
    .update(body)
    .digest('base64');
  return { digest };
}
