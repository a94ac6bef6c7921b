// Delivers the messages of an agent or person to a handler. The store sends a notification for each new message. Since
// notifications can be lost, unread messages are also polled.

import { onAbort } from '../../../base/async/on-abort.js';
import { reportFailure } from '../../../base/async/service.js';
import { toMessageId } from '../../../base/names.js';
import type { Cancel } from '../../../base/time/clock.js';
import { type Watch, watch } from '../../../core/messaging/events/watch.js';
import type { MessageRecord } from './contract.js';
import type { ThreadHost } from './ports.js';
import { toMessage } from './records.js';
import type { StoredMessage, UnreadCursor } from './redis-store.js';

const NAME = 'messages';
const PAGE_SIZE = 100;

export class Inbox {
  readonly #instance: ThreadHost;
  readonly #who: string;
  readonly #handler: (message: MessageRecord) => void | Promise<void>;
  /** The ids of unread messages that were already delivered to the handler. */
  #seen = new Set<string>();
  /** Serializes the handling of messages. */
  #tail: Promise<void> = Promise.resolve();
  readonly #watch: Watch;
  readonly #offs: Cancel[] = [];
  #isOver = false;

  constructor(instance: ThreadHost, who: string, handler: (message: MessageRecord) => void | Promise<void>) {
    this.#instance = instance;
    this.#who = who;
    this.#handler = handler;
    this.#watch = watch(NAME, () => this.#pollUnread(), instance);
  }

  async start(): Promise<void> {
    const { ports, ending } = this.#instance;
    ending.throwIfAborted();
    // Subscribe before the first poll, so that no message is missed in between.
    const off = await ports.threads.onMessage(
      this.#who,
      (thread, number) => void this.#queue(() => this.#fetch(thread, number)),
    );
    this.#offs.push(off);
    this.#watch.start();
    this.#offs.push(onAbort(ending, () => this.stop()));
  }

  /** Does not interrupt a running handler. */
  stop(): void {
    this.#isOver = true;
    for (const off of this.#offs) off();
    this.#watch.stop();
  }

  #queue(work: () => Promise<void>): Promise<void> {
    this.#tail = this.#tail.then(async () => {
      if (this.#isOver) return;
      await work().catch((error) => reportFailure(this.#instance.emitter, NAME, error));
    });
    return this.#tail;
  }

  async #fetch(thread: string, number: number): Promise<void> {
    const [message] = await this.#instance.ports.threads.messages(thread, number - 1, 1);
    if (message !== undefined) await this.#handle(message);
  }

  /** Delivers unread messages, and forgets those that were read since the last poll. */
  #pollUnread(): Promise<void> {
    return this.#queue(async () => {
      const unread = new Set<string>();
      for (let after: UnreadCursor | undefined; !this.#isOver;) {
        const { messages, next } = await this.#instance.ports.threads.unread(this.#who, PAGE_SIZE, after);
        for (const message of messages) {
          await this.#handle(message);
          unread.add(toMessageId(message.thread, message.number));
        }
        if (next === undefined) break;
        after = next;
      }
      this.#seen = new Set([...this.#seen].filter((id) => unread.has(id)));
    });
  }

  async #handle(message: StoredMessage): Promise<void> {
    const record = toMessage(message);
    if (this.#isOver || this.#seen.has(record.id) || record.read_by.some(({ by }) => by === this.#who)) return;
    this.#seen.add(record.id);
    try {
      await this.#handler(record);
    } catch (error) {
      // The next poll delivers the message again.
      this.#seen.delete(record.id);
      reportFailure(this.#instance.emitter, NAME, error);
    }
  }
}
