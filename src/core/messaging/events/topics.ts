// Publishes the events of programs on the exchange `muster.event`, which also carries Muster's own events.
//
// Invariant: publish() resolves only after the broker has confirmed the event.

import { Backlog } from '../../../base/async/backlog.js';
import { reportFailure } from '../../../base/async/service.js';
import type { OutgoingMessage } from '../../../base/bus/port.js';
import { eventKey, exchangeName } from '../../../base/bus/topology.js';
import { InvalidInput, PayloadTooLarge, Throttled } from '../../../base/errors/errors.js';
import { propertyOf } from '../../../base/errors/record.js';
import { encodeBody } from '../../../base/json/encode.js';
import { isTopic, limitKey } from '../../../base/names.js';
import type { TraceExtras } from '../../../base/telemetry/trace-extras.js';
import { currentExtras } from '../../../base/telemetry/tracing.js';
import type { CoreInstance } from '../../instance.js';
import { eventsReferrer } from '../../ports/retention/store.js';
import type { Untrusted } from '../../queue/task/untrusted/contract.js';
import { publishSpan } from '../../spans.js';
import { EVENT_NUMBER } from './publish.js';
import { APPROVAL_REQUIRED, RESERVED_NAMES } from './rules.js';

export interface TopicEvent {
  /** The topic, such as 'build.finished', or 'task.completed' of Muster's own events. */
  readonly event: string;
  /** Set if it came through the outbox, which may publish it again with the same id. */
  readonly id?: string;
  /** When it was published, ISO 8601. */
  readonly at: string;
  /** The process that published it. */
  readonly source: string;
  /** The root of the tree, if a task's handler published it. */
  readonly root?: string;
  /** The tenant of the work that published it. */
  readonly tenant?: string;
  /** The caller, if it was published over HTTP. */
  readonly by?: string;
  /** Set if untrusted work published it. */
  readonly untrusted?: Untrusted;
  readonly [field: string]: unknown;
}
/** The handler of a subscription, with its context applied. */
export type EventReceiver = (event: TopicEvent) => void | Promise<void>;

/**
 * The tenant of the work that reacts to an event. Muster's own events pass none on: an alert about a spent budget must
 * not be stopped by that budget.
 */
export const tenantPassedOn = (
  { event, tenant }: { event?: unknown; tenant?: unknown },
  ownEvents: readonly unknown[],
): string | undefined =>
  tenant === undefined || ownEvents.includes(event) ? undefined : limitKey.safeParse(tenant).data;

/** Throws INVALID_INPUT. */
export function checkTopic(topic: string): void {
  if (!isTopic(topic)) {
    throw InvalidInput(
      'The topic',
      `${JSON.stringify(topic.slice(0, 40))}: use lower-case words joined by dots, at most 200 characters`,
    );
  }
  if (RESERVED_NAMES.includes(topic)) throw InvalidInput('The topic', `'${topic}' is reserved for the event feed`);
}

/** The same for a topic to which a program publishes. `eventNames`: Muster's own events. */
export function checkOwnTopic(topic: string, eventNames: readonly string[]): void {
  checkTopic(topic);
  if (eventNames.includes(topic)) throw InvalidInput('The topic', `'${topic}' is one of Muster's own events`);
}

/** The bus has one buffer for all unconfirmed messages, and a burst of events must leave room for tasks and replies. */
const MAX_UNCONFIRMED = { maxItems: 500, maxBytes: 16 * 1024 * 1024 };
const MAX_WAITING = { maxItems: Number.POSITIVE_INFINITY, maxBytes: 64 * 1024 * 1024 };
/** These errors concern one message. Any other would meet the waiting ones too, each after its own timeout. */
const OF_ONE_MESSAGE: readonly unknown[] = ['MESSAGE_REFUSED', 'BROKER_REFUSED', 'PAYLOAD_TOO_LARGE', 'INVALID_INPUT'];
/**
 * These events and Muster's own take different channels, so they arrive in any order. The feed follows each as a series
 * of its own, because their numbers are far apart (append.lua).
 */
export const FIRST_NUMBER = 2 ** 40;

interface Publication {
  readonly message: OutgoingMessage;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export type EventOrigin = Pick<TopicEvent, 'id' | 'root' | 'tenant' | 'by' | 'untrusted'> & {
  readonly traceparent?: string;
  readonly traceExtras?: TraceExtras | undefined;
};

export class TopicPublisher {
  readonly #instance: CoreInstance;
  readonly #waiting = new Backlog<Publication>(MAX_WAITING);
  #unconfirmed = 0;
  #unconfirmedBytes = 0;
  #number = FIRST_NUMBER;
  #onFlushed: (() => void) | undefined;

  constructor(instance: CoreInstance) {
    this.#instance = instance;
  }

  /** Rejects with INVALID_INPUT, PAYLOAD_TOO_LARGE, or an error of Bus.publish. Having no subscriber is not an error. */
  async publish(
    topic: string,
    data: unknown,
    { traceparent: parent, traceExtras, ...about }: EventOrigin = {},
  ): Promise<void> {
    const { ports, config, id, modules, blobs, emitter } = this.#instance;
    checkOwnTopic(topic, modules.eventNames);
    // The events of a task belong to accepted work.
    if (about.root === undefined) this.#instance.watermark.checkServers();
    const event = { event: topic, at: new Date(ports.clock.now()).toISOString(), source: id, ...about, data };
    const body = encodeBody(event, 'The event');
    if (body.length > config.MUSTER_MAX_PAYLOAD)
      throw PayloadTooLarge('The event', body.length, config.MUSTER_MAX_PAYLOAD);
    if (topic === APPROVAL_REQUIRED && config.MUSTER_EVENT_ALIASES === 'on')
      await modules.openApproval(data, { ...about, traceparent: parent, traceExtras });
    const exchange = exchangeName(config.MUSTER_PREFIX, 'event');
    const number = ++this.#number;
    const messageId = about.id ?? `${id}-${(number - FIRST_NUMBER).toString(36)}-${ports.names.name(8)}`;
    await publishSpan({ id: messageId, topic, exchange }, parent, traceExtras, (traceparent) =>
      this.send({
        exchange,
        routingKey: eventKey(topic),
        body,
        headers: { [EVENT_NUMBER]: number, ...(traceparent && { traceparent }), ...currentExtras(traceExtras) },
        type: topic,
        messageId,
        appId: 'muster',
      }),
    );
    if (!body.includes('"blob":')) return;
    // The event is published, so a failure must not make the caller repeat it.
    await blobs
      .keepFor(eventsReferrer(ports.clock.now()), body.toString())
      ?.catch((error) => reportFailure(emitter, 'keep the artifacts of an event', error));
  }

  /** Publishes a message that may have no receiver, in the order of the calls. */
  send(message: OutgoingMessage): Promise<void> {
    return new Promise((resolve, reject) => {
      if (!this.#waiting.push({ message, resolve, reject }, message.body.length))
        throw Throttled(`${this.#waiting.size} events and broadcasts are waiting to be published`);
      this.#sendWaiting();
    });
  }

  /** Resolves once nothing is waiting or unconfirmed. For one caller. */
  flushed(): Promise<void> | undefined {
    if (this.#unconfirmed === 0) return undefined;
    return new Promise((resolve) => {
      this.#onFlushed = resolve;
    });
  }

  #sendWaiting(): void {
    while (this.#unconfirmed < MAX_UNCONFIRMED.maxItems && this.#unconfirmedBytes < MAX_UNCONFIRMED.maxBytes) {
      const next = this.#waiting.shift();
      if (next === undefined) break;
      void this.#sendOne(next);
    }
    if (this.#unconfirmed === 0) this.#onFlushed?.();
  }

  async #sendOne({ message, resolve, reject }: Publication): Promise<void> {
    this.#unconfirmed += 1;
    this.#unconfirmedBytes += message.body.length;
    try {
      await this.#instance.ports.bus.publish(message);
      resolve();
    } catch (error) {
      const code = propertyOf(error, 'code');
      if (code === 'UNROUTABLE') resolve();
      else if (OF_ONE_MESSAGE.includes(code)) reject(error);
      else for (const failed of [{ reject }, ...this.#waiting.clear()]) failed.reject(error);
    }
    this.#unconfirmed -= 1;
    this.#unconfirmedBytes -= message.body.length;
    this.#sendWaiting();
  }
}
