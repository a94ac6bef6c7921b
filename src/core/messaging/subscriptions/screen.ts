// Decides whether a subscriber's handler gets an event of its durable subscription. The SDK and the API share it.
//
// Invariant: a handler gets no event that is meant for another release, and no event of an erased tenant. Only the latter
// is acknowledged without a handler. A tenant's event waits while Redis cannot tell whether the tenant is erased.
// An ordered handler gets no event that RabbitMQ has sorted by its priority.
import { reportFailure } from '../../../base/async/service.js';
import { within } from '../../../base/async/within.js';
import type { IncomingMessage } from '../../../base/bus/port.js';
import { isRanked } from '../../../base/bus/rank.js';
import { decompressed, fieldsOfBody } from '../../../base/json/body.js';
import type { CoreInstance } from '../../instance.js';
import { tenantPassedOn } from '../events/topics.js';
import { type Interest, matchesAny, takerOf } from './releases.js';
import type { SubscriptionQueue } from './subscription-queue.js';

/** Other events flow while Redis is unavailable: a check waits this long for it, and none follows for SKIP_MS. */
const STORE_WAIT_MS = 2000;
const SKIP_MS = 10_000;

export type Taker = ReturnType<typeof takerOf> | 'erased' | 'unchecked' | 'ranked';

export class EventScreen {
  readonly #instance: CoreInstance;
  readonly #maxBytes: number;
  #last = Promise.resolve<Taker>('self');
  #skipsUntil = Number.NEGATIVE_INFINITY;

  constructor(instance: CoreInstance) {
    this.#instance = instance;
    this.#maxBytes = instance.config.MUSTER_MAX_PAYLOAD;
  }

  /**
   * `interest`: undefined if the subscriber has not stated its patterns. Calls resolve in their order, so that handlers
   * start in the order of their events. Never rejects.
   */
  takerOf(
    queue: SubscriptionQueue,
    interest: Interest | undefined,
    message: IncomingMessage,
    isOrdered = interest?.isOrdered,
  ): Promise<Taker> {
    const taker = this.#decide(queue, interest, decompressed(message, this.#maxBytes)).then((decided) =>
      decided === 'self' && isOrdered === true && isRanked(message) ? 'ranked' : decided,
    );
    this.#last = this.#last.then(() => taker);
    return this.#last;
  }

  async #decide(queue: SubscriptionQueue, interest: Interest | undefined, message: IncomingMessage): Promise<Taker> {
    const withheld = message.body.includes('"tenant":') ? await this.#checkTenant(message) : undefined;
    if (withheld !== undefined) return withheld;
    // The type of the message is usually its topic, which saves parsing the body.
    if (interest === undefined || matchesAny(interest.patterns, message.type ?? '')) return 'self';
    const { event: topic } = fieldsOfBody(message, this.#maxBytes);
    if (typeof topic !== 'string' || matchesAny(interest.patterns, topic)) return 'self';
    const known = await this.#read(() => (interest.isOrdered ? queue.attended() : queue.indexed()));
    return known === undefined ? 'other' : takerOf(known, interest, topic);
  }

  async #checkTenant(message: IncomingMessage): Promise<'erased' | 'unchecked' | undefined> {
    const { ports, modules } = this.#instance;
    const fields = fieldsOfBody(message, this.#maxBytes);
    const tenant = tenantPassedOn(fields, modules.eventNames);
    if (tenant === undefined) return undefined;
    const known = await this.#read(async () => ({ erasedAt: await ports.subscriptions.erasedAt(tenant) }));
    if (known === undefined) return 'unchecked';
    return known.erasedAt !== undefined && Date.parse(String(fields.at)) <= known.erasedAt ? 'erased' : undefined;
  }

  /** Resolves to undefined while the store is unavailable. */
  async #read<T>(read: () => Promise<T>): Promise<T | undefined> {
    const { ports, emitter } = this.#instance;
    if (ports.clock.monotonic() < this.#skipsUntil) return undefined;
    let answer: { readonly value: T } | undefined;
    const reading = read().then(
      (value) => {
        answer = { value };
        this.#skipsUntil = Number.NEGATIVE_INFINITY;
      },
      (error) => reportFailure(emitter, 'index of subscriptions', error),
    );
    await within(ports.clock, STORE_WAIT_MS, reading);
    if (answer === undefined) this.#skipsUntil = ports.clock.monotonic() + SKIP_MS;
    return answer?.value;
  }
}
