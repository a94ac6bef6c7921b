// The message broker interface, and the guarantees that callers rely on. The RabbitMQ (bus.ts) and in-memory
// implementations pass the same conformance tests.
import type { Bytes } from '../bytes.js';
import type { Json } from '../json/value.js';
import type { Cancel } from '../time/clock.js';

export type HeaderValue = string | number | boolean;

interface Message {
  readonly exchange: string;
  readonly routingKey: string;
  readonly body: Bytes;
  readonly messageId?: string;
  readonly correlationId?: string;
  readonly replyTo?: string;
  readonly type?: string;
  readonly appId?: string;
  readonly contentType?: string;
  readonly contentEncoding?: string;
  readonly timestamp?: number;
}

/** A message to publish. `body` is sent unchanged, and is UTF-8 JSON unless contentType specifies otherwise. */
export interface OutgoingMessage extends Message {
  readonly headers?: Readonly<Record<string, HeaderValue>>;
  /**
   * Transient messages (requests, replies, Muster's own events) are lost when the broker restarts. Default true; false for send().
   */
  readonly persistent?: boolean;
  /** publish() rejects at the first nack instead of retrying, for a caller that must not wait for a full queue. */
  readonly failsOnNack?: boolean;
}

/** A message for send(), which does not wait for the broker's confirm. */
export interface TransientMessage extends OutgoingMessage {
  /** The broker returns the message if it is unroutable; see onReturn(). Default false: the broker drops it. */
  readonly mandatory?: boolean;
}

/** The properties of a mandatory message that was unroutable. */
export interface ReturnedMessage {
  readonly exchange: string;
  readonly routingKey: string;
  readonly messageId?: string | undefined;
  readonly type?: string | undefined;
}

/** A received message. Header values other than strings, numbers and booleans are dropped. */
export interface IncomingMessage extends Message {
  readonly queue: string;
  readonly redelivered: boolean;
  /** The sender's RabbitMQ user, verified by the broker. Absent if the sender omitted user_id. */
  readonly userId?: string;
  readonly headers: Readonly<Record<string, HeaderValue>>;
  /** Only for a consumer with the option `foreign`, and only on RabbitMQ. */
  readonly original?: Original;
}

/** All headers and properties of a message; see original.ts. */
export interface Original {
  readonly headers: Record<string, Json>;
  readonly properties: Record<string, Json>;
}

/**
 * One delivery of a message. It can be settled once: a second call, or one after the channel was lost, returns 'stale'
 * and sends nothing.
 */
export interface Delivery {
  readonly message: IncomingMessage;
  /** Acks are batched, so 'sent' does not prove that the broker has received this one. */
  ack(): 'sent' | 'stale';
  /**
   * Returns the message to the front of its queue, behind the messages that were returned before it. With 'failed', the
   * return counts towards the queue's delivery limit.
   * Otherwise it counts only on RabbitMQ 4.2 and earlier.
   */
  requeue(why?: 'failed'): 'sent' | 'stale';
  /** Moves the message to the queue's dead-letter exchange. For messages that are too large to republish. */
  reject(): 'sent' | 'stale';
  /**
   * Frees body and headers, for consumers that hold very many unsettled deliveries. The broker still has the whole
   * message.
   */
  lighten(): void;
  /** True once its channel is closed: the broker will deliver the message again. */
  readonly lost: boolean;
}

/** A message that get() returned. */
export interface PulledDelivery extends Delivery {
  /** How many ready messages are left in the queue. Exact, since the queue counts them when it delivers this one. */
  readonly behind: number;
}

export interface Subscription {
  /** Resolves when no more deliveries will come; never rejects. Earlier deliveries can still be settled. */
  cancel(): Promise<void>;
  /** Changes the maximum number of unsettled deliveries. */
  setPrefetch(prefetch: number): Promise<void>;
}

export interface ConsumeOptions {
  /** The maximum number of unsettled deliveries. Ignored with noAck. */
  readonly prefetch: number;
  /** The broker forgets each message when it sends it; only for transient messages. */
  readonly noAck?: boolean;
  /** Cancelling returns the unsettled deliveries in their order, before another consumer gets a later one. */
  readonly keepsOrder?: boolean;
  /**
   * For a queue of another application. Implies `keepsOrder`. Messages have `original`. If RabbitMQ ends the consumer,
   * `onEnd` is called, and the consumer is not restarted.
   */
  readonly foreign?: { onEnd(): void } | undefined;
}

export type BusState = 'connecting' | 'ready' | 'blocked' | 'closed';

export type ExchangeType = 'topic' | 'direct' | 'fanout' | 'headers';
export interface Topology {
  readonly exchanges: readonly {
    readonly name: string;
    readonly type: ExchangeType;
    readonly alternate?: string;
    /** Only other exchanges route to it. */
    readonly internal?: boolean;
  }[];
  readonly queues: readonly {
    readonly name: string;
    /**
     * quorum: durable and replicated. instance: classic, exclusive to this connection, deleted with it. lingering:
     * classic and durable; it belongs to one process, and outlives its connection until `x-expires`.
     */
    readonly kind: 'quorum' | 'instance' | 'lingering';
    readonly arguments?: Readonly<Record<string, string | number | boolean>>;
  }[];
  readonly bindings: readonly { readonly exchange: string; readonly queue: string; readonly routingKey: string }[];
  readonly links?: readonly Link[];
  /** A queue and its tap start receiving together if one topology has both. */
  readonly taps?: readonly Tap[];
  /** It is declared even by a process that leaves the shared topology to others. */
  readonly isOwn?: boolean;
}

/** An exchange-to-exchange binding: a matching message is forwarded to the exchange `to` with the same key. */
export interface Link {
  readonly exchange: string;
  readonly to: string;
  readonly routingKey: string;
  /** For a headers exchange: a message matches if this header is `true`. */
  readonly header?: string;
}

/**
 * Copies the messages that a binding routes to a queue, except for those with a certain header. A tap is deleted with
 * its queue, so the messages for a deleted queue are still unroutable.
 */
export interface Tap {
  /** The name of the exchange that implements the tap. */
  readonly name: string;
  readonly exchange: string;
  readonly queue: string;
  readonly routingKey: string;
  /** Messages in which this header is `true` are not copied. */
  readonly unless: string;
  /** The exchange that receives the copies. While it does not exist, nothing is copied. */
  readonly to: string;
  /** If `exchange` forwards the messages to another exchange whose alternate would get those without a queue: that one. */
  readonly via?: string;
}

export interface QueueState {
  /** The ready messages; unacknowledged ones are excluded. */
  readonly messages: number;
  readonly consumers: number;
}

/** The broker. After a reconnect, topology, subscriptions and unconfirmed publishes are restored automatically. */
export interface Bus {
  readonly state: BusState;
  /** It has no login, so its messages have no `userId`. Only the in-memory bus has this. */
  readonly isAnonymous?: true;
  onState(listener: (state: BusState, why?: string) => void): Cancel;
  /** Waits for the first attempt to restore a lost connection, for a few seconds at most. Only a bus with sockets has this. */
  reconnected?(): Promise<void>;
  /** Whether a message waits for a connection, channel or exchange before it can be written. Only a bus with sockets has this. */
  hasUnwritten?(): boolean;
  /** Reports a message that the broker has left unconfirmed without an alarm. Only a bus with sockets has this. */
  onConfirmTimeout?(listener: (message: OutgoingMessage) => void): Cancel;
  /** Whether the queue has a message without this header, even an unacked one. Only the in-memory bus can see that. */
  hasMessageWithout?(queue: string, header: string): boolean;
  /**
   * Declares now and again after every reconnect; with 'once' only now. Idempotent. Rejects if something else exists
   * under the same name.
   */
  declare(topology: Topology, how?: 'once'): Promise<void>;
  /** Stops declaring these queues and bindings after a reconnect. They stay on the broker. */
  forget(topology: Topology): void;
  /** Removes these bindings and taps from the broker. */
  unbind(bindings: Topology['bindings'], taps?: readonly Tap[]): Promise<void>;
  /** Removes a link that was declared with 'once'. Idempotent. */
  unlink(link: Link): Promise<void>;
  /**
   * Publishes a persistent message, and resolves once the broker confirms that a queue has it. For throughput, publish
   * concurrently instead of awaiting each call.
   *
   * Rejects with UNROUTABLE, PUBLISH_NACKED, CONFIRM_TIMEOUT (outcome unknown), THROTTLED (broker blocked or buffer
   * full), BROKER_UNAVAILABLE, PAYLOAD_TOO_LARGE, CLOSED, or MESSAGE_REFUSED (the broker will never accept this
   * message; others are not affected).
   */
  publish(message: OutgoingMessage): Promise<void>;
  /**
   * Sends a transient message immediately, without a confirm. Throws THROTTLED or BROKER_UNAVAILABLE if it cannot be
   * sent now. The broker may still refuse the message, so `onSent` is called once: with the error if it was refused,
   * and without one if it was sent.
   */
  send(message: TransientMessage, onSent?: (refused?: Error) => void): void;
  /** Calls `listener` for every mandatory message from send() that was unroutable. */
  onReturn(listener: (message: ReturnedMessage) => void): Cancel;
  /**
   * Resolves once the broker has accepted the consumer. It is restarted if the broker cancels it or its channel is
   * lost.
   */
  consume(queue: string, options: ConsumeOptions, onDelivery: (delivery: Delivery) => void): Promise<Subscription>;
  /** The next message of a queue; undefined if none is ready. */
  get(queue: string): Promise<PulledDelivery | undefined>;
  /**
   * The number of ready messages and of consumers, or undefined if the queue does not exist. A process that holds
   * unacked messages from get() also counts as a consumer. A quorum queue that is unresponsive for over a second is
   * reported as empty and unused. Inspections run concurrently, and cost the broker no write.
   */
  inspect(queue: string): Promise<QueueState | undefined>;
  removeQueue(queue: string): Promise<void>;
  /** Flushes buffered messages and closes, within 5 s. */
  close(): Promise<void>;
}
