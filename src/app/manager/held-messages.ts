// Tells a caller when this manager has handled the published tasks and runs that it holds. RabbitMQ omits them from the
// length of their queues, so only the manager knows them. core/tasks/unstored.ts asks.

import { inBackground, type Service } from '../../base/async/service.js';
import type { Cancel } from '../../base/time/clock.js';
import type { FlushRequest } from '../../core/messaging/requests/mailbox.js';
import { sendControl } from '../../core/messaging/requests/send-control.js';
import { ingestCheck } from '../../core/tasks/unstored.js';
import type { Instance } from '../instance.js';

export class HeldMessages implements Service {
  /** Called when another process waits for this manager. */
  onHurry: (() => void) | undefined;
  readonly #instance: Instance;
  readonly #handling = new Set<Promise<void>>();
  readonly #awaitIngest: () => Promise<boolean>;
  #stopListening: Cancel | undefined;
  #stopped = false;

  constructor(instance: Instance) {
    this.#instance = instance;
    this.#awaitIngest = ingestCheck(instance);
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
        if (command.command === 'flush') inBackground(emitter, 'flush', this.#confirm(command));
      },
    });
  }

  async #confirm({ id, from: to, reach }: FlushRequest): Promise<void> {
    if (reach === 'queues' && !(await this.#awaitIngest())) return;
    if (reach === undefined) this.onHurry?.();
    if (reach !== 'queues') await Promise.all(this.#handling);
    // A manager that stops gives up its deliveries without storing them.
    if (!this.#stopped) await sendControl(this.#instance, to, { type: 'control', command: 'flushed', id });
  }

  stop(): void {
    this.#stopped = true;
    this.#stopListening?.();
  }
}
