// Presents each task of a pack as a separate delivery. The pack is acknowledged once every task has been acknowledged
// or republished.
import type { Delivery, IncomingMessage } from '../../../../../base/bus/port.js';

/** How one task needs the pack to be settled. */
export type Settling = 'ack' | 'requeue' | 'reject';
/** Republishes a task's message and reports the result to `onDone`. */
export type Republish = (task: Delivery, form: 'alone' | 'packed', onDone: (how: Settling) => void) => void;

interface OpenPack {
  readonly delivery: Delivery;
  readonly republish: Republish;
  readonly settleOne: (how: Settling) => void;
}

/** `messages` are the contents of the pack in `delivery`. */
export function deliveriesOf(
  delivery: Delivery,
  messages: readonly IncomingMessage[],
  republish: Republish,
): PackedDelivery[] {
  let left = messages.length;
  let settling: Settling = 'ack';
  const settleOne = (how: Settling): void => {
    if (how !== 'ack' && settling !== 'requeue') settling = how;
    left -= 1;
    if (left === 0) delivery[settling]();
  };
  const pack = { delivery, republish, settleOne };
  return messages.map((message) => new PackedDelivery(message, pack));
}

export class PackedDelivery implements Delivery {
  readonly message: IncomingMessage;
  /** Called when this delivery is settled. */
  onSettled: ((delivery: PackedDelivery) => void) | undefined;
  readonly #pack: OpenPack;
  #isSettled = false;

  constructor(message: IncomingMessage, pack: OpenPack) {
    this.message = message;
    this.#pack = pack;
  }

  get lost(): boolean {
    return this.#pack.delivery.lost;
  }

  ack(): 'sent' | 'stale' {
    if (!this.#settle()) return 'stale';
    this.#pack.settleOne('ack');
    return 'sent';
  }

  /** Republishes the task to the end of its queue. The pack could be requeued only after its other tasks finish. */
  requeue(): 'sent' | 'stale' {
    return this.giveBack('alone');
  }

  /** With 'packed', the task shares a message with the other tasks returned in that form. */
  giveBack(form: 'alone' | 'packed'): 'sent' | 'stale' {
    if (!this.#settle()) return 'stale';
    this.#pack.republish(this, form, this.#pack.settleOne);
    return 'sent';
  }

  /** Republishes the task individually. The next consumer rejects that message. */
  reject(): 'sent' | 'stale' {
    return this.requeue();
  }

  /** The body is a slice of the pack's buffer, so there is nothing to free. */
  lighten(): void {}

  /** Returns false if the delivery was already settled, or if the broker will redeliver the pack. */
  #settle(): boolean {
    if (this.#isSettled) return false;
    this.#isSettled = true;
    this.onSettled?.(this);
    return !this.lost;
  }
}
