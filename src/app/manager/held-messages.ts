// Tells a repair when this manager has handled the published tasks and runs that it holds. RabbitMQ omits them from the
// length of their queues, so only the manager knows them. modules/backlog/unstored.ts asks.

import { inBackground, type Service } from '../../base/async/service.js';
import type { Cancel } from '../../base/time/clock.js';
import { sendControl } from '../../core/messaging/requests/send-control.js';
import type { Instance } from '../instance.js';

export class HeldMessages implements Service {
  /** Called when a repair or an agent asks. */
  onFlush: (() => void) | undefined;
  readonly #instance: Instance;
  readonly #handling = new Set<Promise<void>>();
  #stopListening: Cancel | undefined;
  #stopped = false;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  /** Records the handling of a delivery, which must never reject. */
  add(handling: Promise<void>): void {
    this.#handling.add(handling);
    void handling.then(() => this.#handling.delete(handling));
  }

  async start(): Promise<void> {
    const { mailbox, emitter } = this.#instance;
    this.#stopListening = mailbox.add({
      onControl: (command) => {
        if (command.command === 'flush') inBackground(emitter, 'flush', this.#confirm(command.id, command.from));
      },
    });
  }

  async #confirm(id: string, to: string): Promise<void> {
    this.onFlush?.();
    await Promise.all(this.#handling);
    // A manager that stops gives up its deliveries without storing them.
    if (!this.#stopped) await sendControl(this.#instance, to, { type: 'control', command: 'flushed', id });
  }

  stop(): void {
    this.#stopped = true;
    this.#stopListening?.();
  }
}
