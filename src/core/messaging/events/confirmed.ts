// Publishes those of this process's events that a durable subscription or a trigger receives, and that the store does not
// keep (queue/replies/owed-events.ts). Other events are sent without a confirm (publish.ts).
//
// Invariant: while the process lives, such an event reaches the broker, or `message.dropped` reports it.

import { RETRY_DELAY_MS } from '../../../base/async/retry-call.js';
import { reportFailure } from '../../../base/async/service.js';
import type { OutgoingMessage } from '../../../base/bus/port.js';
import { eventKey, exchangeName } from '../../../base/bus/topology.js';
import { propertyOf } from '../../../base/errors/record.js';
import type { Cancel } from '../../../base/time/clock.js';
import type { EmittedRecord } from '../../catalog.js';
import type { CoreInstance } from '../../instance.js';

const MAX_UNCONFIRMED = 100_000;
const MAX_UNCONFIRMED_BYTES = 32 * 1024 * 1024;
/** An announcement may be missed, and Redis may lose the patterns, so a process that has subscribers reads them again. */
const MAX_AGE_MS = 10_000;

type OwnEvent = OutgoingMessage & { readonly type: string };

export class ConfirmedEvents {
  readonly #instance: CoreInstance;
  #names: ReadonlySet<string> = new Set();
  #readAt = 0;
  #number = 0;
  #unconfirmed = 0;
  #unconfirmedBytes = 0;
  /** The events that wait for their next attempt, and its timer. */
  readonly #failed: OwnEvent[] = [];
  #retry: Cancel | undefined;
  #isStopped = false;

  constructor(instance: CoreInstance) {
    this.#instance = instance;
  }

  /** Learns which events have such a receiver. Never rejects. */
  async read(): Promise<void> {
    const { ports, emitter } = this.#instance;
    this.#readAt = ports.clock.monotonic();
    try {
      this.#names = new Set(await ports.subscriptions.otherEventsRead());
    } catch (error) {
      if (!this.#isStopped) reportFailure(emitter, 'read durable subscriptions', error);
    }
  }

  /** Reads again in the background, unless the last read is recent. */
  refresh(): void {
    if (this.#instance.ports.clock.monotonic() - this.#readAt >= MAX_AGE_MS) void this.read();
  }

  has(event: string): boolean {
    return this.#names.has(event);
  }

  publish(record: EmittedRecord): void {
    const { config, id } = this.#instance;
    const body = Buffer.from(JSON.stringify(record));
    if (this.#unconfirmed >= MAX_UNCONFIRMED || this.#unconfirmedBytes + body.length > MAX_UNCONFIRMED_BYTES) {
      this.#report(record.event);
      return;
    }
    this.#unconfirmed += 1;
    this.#unconfirmedBytes += body.length;
    void this.#attempt({
      exchange: exchangeName(config.MUSTER_PREFIX, 'event'),
      routingKey: eventKey(record.event),
      body,
      type: record.event,
      messageId: `${id}-own-${++this.#number}`,
      appId: 'muster',
    });
  }

  /** Never rejects. */
  async #attempt(message: OwnEvent): Promise<void> {
    const { topics, ports } = this.#instance;
    try {
      await topics.send(message);
    } catch (error) {
      if (propertyOf(error, 'retryable') === true && !this.#isStopped) {
        this.#failed.push(message);
        this.#retry ??= ports.clock.after(RETRY_DELAY_MS, () => this.#retryNow());
        return;
      }
      this.#report(message.type);
    }
    this.#unconfirmed -= 1;
    this.#unconfirmedBytes -= message.body.length;
  }

  #retryNow(): void {
    this.#retry?.();
    this.#retry = undefined;
    for (const message of this.#failed.splice(0)) void this.#attempt(message);
  }

  /** The report is an event too, whose own loss must not cause another. */
  #report(event: string): void {
    if (event !== 'message.dropped') this.#instance.losses.add({ kind: 'event', name: event, reason: 'unpublished' });
  }

  /** Makes a last attempt. Call before the process flushes its publications. */
  stop(): void {
    this.#isStopped = true;
    this.#retryNow();
  }
}
