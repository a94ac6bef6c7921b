// An in-memory queue that behaves like RabbitMQ's quorum and exclusive classic queues: ordering, requeuing at the
// front, limits and TTL.

import type { Cancel, Clock } from '../../time/clock.js';
import type { IncomingMessage, Topology } from '../port.js';

/**
 * The RabbitMQ that is imitated. 4.2, like 3.10, counts every return towards the delivery limit. 4.3 counts only
 * failures, and reports all returns in a second header.
 */
export type BrokerVersion = '4.2' | '4.3';

/** A message in a queue. */
export interface Stored {
  readonly message: Omit<IncomingMessage, 'queue' | 'redelivered'>;
  /** How often it was requeued or lost with its consumer. */
  returns: number;
  /** The returns that count towards the delivery limit. */
  failures: number;
  expiresAt: number | undefined;
}

/** A consumer of a queue. */
export interface QueueConsumer {
  /** Identifies the active consumer tag, if there is one. */
  readonly grant: object | undefined;
  hasCapacity(): boolean;
  take(stored: Stored): void;
}

export type DeathReason = 'expired' | 'delivery_limit' | 'maxlen' | 'rejected';

export interface QueueEvents {
  /** Called when a message must be dead-lettered. */
  deadLetter(queue: MemoryQueue, stored: Stored, reason: DeathReason): void;
  /** Called when the queue has been unused for as long as its arguments allow. */
  expired(queue: MemoryQueue): void;
}

export class MemoryQueue {
  readonly spec: Topology['queues'][number];
  /** The connection that owns an exclusive queue. */
  readonly owner: object | undefined;
  readonly consumers: QueueConsumer[] = [];
  /** Dead letters that cannot be routed yet. At-least-once dead-lettering retains them. */
  stranded: { stored: Stored; reason: DeathReason }[] = [];
  readonly version: BrokerVersion;
  readonly #clock: Clock;
  readonly #events: QueueEvents;
  #ready: Stored[] = [];
  #nextConsumer = 0;
  #timer: Cancel | undefined;
  #cancelExpiry: Cancel | undefined;

  constructor(
    spec: Topology['queues'][number],
    owner: object | undefined,
    { clock, version }: { readonly clock: Clock; readonly version: BrokerVersion },
    events: QueueEvents,
  ) {
    this.spec = spec;
    this.owner = owner;
    this.version = version;
    this.#clock = clock;
    this.#events = events;
    this.used();
  }

  get size(): number {
    this.#expire();
    return this.#ready.length;
  }

  get messages(): readonly Stored['message'][] {
    return this.#ready.map(({ message }) => message);
  }

  /** False if the queue is full and refuses the message. */
  accept(message: Stored['message']): boolean {
    const maxLength = this.number('x-max-length');
    if (maxLength !== undefined && this.#ready.length >= maxLength) {
      if (this.spec.arguments?.['x-overflow'] === 'reject-publish') return false;
      const oldest = this.#ready.shift();
      if (oldest !== undefined) this.#events.deadLetter(this, oldest, 'maxlen');
    }
    const ttl = this.number('x-message-ttl');
    const expiresAt = ttl === undefined ? undefined : this.#clock.monotonic() + ttl;
    this.#ready.push({ message, returns: 0, failures: 0, expiresAt });
    this.#scheduleTtl();
    return true;
  }

  /** Puts a delivery behind those returned earlier and ahead of all others, unless it has exceeded the delivery limit. */
  requeue(stored: Stored, why?: 'failed'): void {
    stored.returns += 1;
    if (why === 'failed' || this.version === '4.2') stored.failures += 1;
    const limit = this.number('x-delivery-limit');
    if (limit !== undefined && stored.failures > limit) {
      this.#events.deadLetter(this, stored, 'delivery_limit');
      return;
    }
    let at = 0;
    while (at < this.#ready.length && this.#ready[at]!.returns > 0) at += 1;
    this.#ready.splice(at, 0, stored);
    this.#scheduleTtl();
  }

  /** Moves the message to the dead-letter exchange. */
  reject(stored: Stored): void {
    this.#events.deadLetter(this, stored, 'rejected');
  }

  next(): Stored | undefined {
    this.#expire();
    return this.#ready.shift();
  }

  /** Delivers messages round-robin to consumers with spare capacity. */
  serve(): void {
    this.#expire();
    while (this.#ready.length > 0) {
      const consumer = this.#freeConsumer();
      if (consumer === undefined) return;
      consumer.take(this.#ready.shift()!);
    }
  }

  /** Restarts the expiry timer. Called when the queue is declared, bound or read, or gains or loses a consumer. */
  used(): void {
    this.#cancelExpiry?.();
    const expires = this.number('x-expires');
    const canExpire = expires !== undefined && this.consumers.length === 0;
    this.#cancelExpiry = canExpire ? this.#clock.after(expires, () => this.#events.expired(this)) : undefined;
  }

  remove(): void {
    this.#timer?.();
    this.#cancelExpiry?.();
    this.#ready = [];
    this.stranded = [];
  }

  number(argument: string): number | undefined {
    const value = this.spec.arguments?.[argument];
    return typeof value === 'number' ? value : undefined;
  }

  #freeConsumer(): QueueConsumer | undefined {
    if (this.spec.arguments?.['x-single-active-consumer'] === true)
      return this.consumers[0]?.hasCapacity() ? this.consumers[0] : undefined;
    for (let i = 0; i < this.consumers.length; i++) {
      const at = (this.#nextConsumer + i) % this.consumers.length;
      const consumer = this.consumers[at]!;
      if (!consumer.hasCapacity()) continue;
      this.#nextConsumer = at + 1;
      return consumer;
    }
    return undefined;
  }

  #expire(): void {
    const now = this.#clock.monotonic();
    // Only expires messages at the front, like RabbitMQ. All have the same time to live, so the front is the oldest.
    while (this.#ready.length > 0 && (this.#ready[0]!.expiresAt ?? Number.POSITIVE_INFINITY) <= now) {
      this.#events.deadLetter(this, this.#ready.shift()!, 'expired');
    }
  }

  #scheduleTtl(): void {
    const expiresAt = this.#ready[0]?.expiresAt;
    if (expiresAt === undefined || this.#timer !== undefined) return;
    this.#timer = this.#clock.after(Math.max(0, expiresAt - this.#clock.monotonic()), () => {
      this.#timer = undefined;
      this.#expire();
      this.#scheduleTtl();
    });
  }
}

/** The message as a consumer receives it. */
export function incoming(stored: Stored, queue: MemoryQueue): IncomingMessage {
  const { message, returns, failures } = stored;
  const headers = { ...message.headers };
  if (queue.spec.kind === 'quorum') {
    if (failures > 0) headers['x-delivery-count'] = failures;
    if (returns > 0 && queue.version === '4.3') headers['x-acquired-count'] = returns;
  }
  return {
    ...message,
    headers,
    queue: queue.spec.name,
    redelivered: returns > 0,
  };
}
