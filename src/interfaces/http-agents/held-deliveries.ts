// The events and broadcasts that HTTP agents have claimed. Each stays unacknowledged at the broker until its agent
// acknowledges it, so it is redelivered if the agent or this process dies. Only the process that holds a delivery can
// settle it: a receipt names that process, and other processes forward acknowledgements to it.

import type { Instance } from '../../app/instance.js';
import { onAbort } from '../../base/async/on-abort.js';
import type { Delivery } from '../../base/bus/port.js';
import type { Cancel } from '../../base/time/clock.js';
import type { AckCommand } from '../../core/messaging/requests/mailbox.js';
import { sendControl } from '../../core/messaging/requests/send-control.js';
import type { HeldEvent } from '../../core/messaging/subscriptions/held-event.js';
import type { EventVerdict } from '../../core/messaging/subscriptions/rules.js';

/** A retry needs the body. Beyond this size, bodies are left to the broker, which can only requeue or reject them. */
const MAX_BODY_BYTES = 128 * 1024 * 1024;

/** The failure that comes with the outcome `failed`. `keep`: the agent retries the event itself. */
export interface ReportedFailure {
  readonly attempt: number;
  readonly verdict: EventVerdict;
  readonly keep: boolean;
}

export type Acknowledgement = Omit<AckCommand, 'type' | 'command'> & { readonly failure?: ReportedFailure };

export interface Claimed {
  readonly agent: string;
  readonly delivery: Delivery;
  /** Unset for a broadcast. */
  readonly event?: HeldEvent;
  readonly ackMs: number;
  readonly onSettled: () => void;
}

interface Held extends Claimed {
  /** 0 if the body was freed. */
  readonly bytes: number;
  cancelTimer: Cancel;
}

export class HeldDeliveries {
  readonly #instance: Instance;
  /** By receipt. */
  readonly #held = new Map<string, Held>();
  #bytes = 0;

  constructor(instance: Instance) {
    this.#instance = instance;
    instance.mailbox.add({
      onControl: (command) => {
        if (command.command === 'ack_events') this.#apply(command);
      },
    });
    onAbort(instance.ending, () => {
      for (const receipt of this.#held.keys()) this.#take(receipt).delivery.requeue();
    });
  }

  /** Returns the receipt. */
  hold(claimed: Claimed): string {
    const { id, ports } = this.#instance;
    const receipt = `${id}.${ports.names.name(20)}`;
    const { length } = claimed.delivery.message.body;
    const bytes = claimed.event === undefined || this.#bytes + length > MAX_BODY_BYTES ? 0 : length;
    if (bytes === 0) claimed.delivery.lighten();
    this.#bytes += bytes;
    this.#held.set(receipt, { ...claimed, bytes, cancelTimer: this.#expire(receipt, claimed.ackMs) });
    return receipt;
  }

  /** Ignores receipts that have expired, are already settled, or belong to another agent. */
  async acknowledge({ receipts, ...rest }: Acknowledgement): Promise<void> {
    const holderOf = (receipt: string): string => receipt.slice(0, receipt.lastIndexOf('.'));
    for (const [holder, held] of Map.groupBy(receipts, holderOf)) {
      const own = { ...rest, receipts: held };
      if (holder === this.#instance.id) this.#apply(own);
      else await sendControl(this.#instance, holder, { type: 'control', command: 'ack_events', ...own });
    }
  }

  #apply({ agent, receipts, outcome, failure }: Acknowledgement): void {
    for (const receipt of receipts) {
      const held = this.#held.get(receipt);
      if (held?.agent !== agent) continue;
      if (failure !== undefined) void this.#fail(receipt, held, failure);
      else if (outcome === 'working') this.#renew(receipt, held);
      else if (outcome !== 'done') this.#take(receipt).delivery.requeue(outcome === 'failed' ? 'failed' : undefined);
      else if (this.#take(receipt).event === undefined) held.delivery.ack();
      else held.event!.complete();
    }
  }

  /** Never rejects. */
  async #fail(receipt: string, held: Held, { attempt, verdict, keep }: ReportedFailure): Promise<void> {
    const { event, delivery, bytes } = held;
    // The agent has repeated its report.
    if (event === undefined || attempt < event.attempt) return;
    const isKept = keep && verdict.do === 'retry';
    if (isKept) this.#renew(receipt, held);
    else this.#take(receipt);
    if (bytes === 0 && verdict.do === 'die') delivery.reject();
    else if (!(await event.fail(verdict, isKept || bytes === 0)) && !isKept) delivery.requeue('failed');
  }

  #renew(receipt: string, held: Held): void {
    held.cancelTimer();
    held.cancelTimer = this.#expire(receipt, held.ackMs);
  }

  #expire(receipt: string, ms: number): Cancel {
    return this.#instance.ports.clock.after(ms, () => this.#take(receipt).delivery.requeue('failed'));
  }

  /** The caller must settle the delivery. */
  #take(receipt: string): Held {
    const held = this.#held.get(receipt)!;
    this.#held.delete(receipt);
    this.#bytes -= held.bytes;
    held.cancelTimer();
    held.onSettled();
    return held;
  }
}
