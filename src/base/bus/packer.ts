// Combines the messages that are published to the same queue in one tick into packs. No message waits for a pack to fill.
import { nextTick } from '../async/event-loop.js';
import type { Bus, OutgoingMessage } from './port.js';

export interface PackFormat {
  readonly maxMessages: number;
  /** The messages have the same exchange and routing key. */
  readonly pack: (messages: readonly OutgoingMessage[]) => OutgoingMessage;
}

/** The maximum total size of the bodies in a pack. */
const PACK_BYTES = 65_536;

interface Gathered {
  readonly messages: OutgoingMessage[];
  bytes: number;
  /** Resolves to false if the messages must be published individually. */
  readonly isPublished: Promise<boolean>;
}

export class Packer {
  readonly #bus: Pick<Bus, 'publish'>;
  readonly #format: PackFormat;
  /** Routing key -> the pack that still accepts messages. */
  readonly #open = new Map<string, Gathered>();

  constructor(bus: Pick<Bus, 'publish'>, format: PackFormat) {
    this.#bus = bus;
    this.#format = format;
  }

  /** Like Bus.publish(). Messages with the same routing key must have the same exchange. */
  async publish(message: OutgoingMessage): Promise<void> {
    const { routingKey, body } = message;
    const open = this.#open.get(routingKey);
    const fits =
      open !== undefined && open.messages.length < this.#format.maxMessages && open.bytes + body.length <= PACK_BYTES;
    const gathered = fits ? open : this.#begin(routingKey);
    gathered.messages.push(message);
    gathered.bytes += body.length;
    if (!(await gathered.isPublished)) await this.#bus.publish(message);
  }

  #begin(routingKey: string): Gathered {
    const messages: OutgoingMessage[] = [];
    const isPublished = new Promise<boolean>((resolve) => {
      nextTick(() => {
        this.#open.delete(routingKey);
        resolve(messages.length > 1 && this.#publishPack(messages));
      });
    });
    const gathered = { messages, bytes: 0, isPublished };
    this.#open.set(routingKey, gathered);
    return gathered;
  }

  async #publishPack(messages: readonly OutgoingMessage[]): Promise<boolean> {
    try {
      await this.#bus.publish(this.#format.pack(messages));
      return true;
    } catch (error) {
      // The pack exceeds a size limit of this process or the broker, but its individual messages may not.
      const { code } = error as { code?: unknown };
      if (code === 'PAYLOAD_TOO_LARGE' || code === 'MESSAGE_REFUSED') return false;
      throw error;
    }
  }
}
