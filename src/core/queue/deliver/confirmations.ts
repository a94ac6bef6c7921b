// Collects publisher confirms and writes them to the store in delayed batches. Most tasks have finished by then and
// need no write. If a confirm is not written, because the store is unreachable or this process dies, a relay
// republishes the task and the claim drops the duplicate.

import { reportFailure } from '../../../base/async/service.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { QueueStore } from '../task/store.js';
import type { ReadyTask } from '../task/store-types.js';
import { RECHECK_MS } from './rules/outbox.js';
import type { ConfirmedMessage } from './store.js';

/** Half of the 2 s after which a relay would republish the task. */
const FLUSH_MS = 1000;

export interface ConfirmationsDeps {
  readonly tasks: QueueStore;
  readonly clock: Clock;
  readonly emitter: Emitter;
}

/** Identifies the confirmed message exactly: by the time the store is updated, the task may be at a later attempt. */
export function messageOf({ id, priority, attempt, deaths = 0 }: ReadyTask, checks = 0): ConfirmedMessage {
  return { id, priority, attempt, deaths, checks };
}

export class Confirmations {
  readonly #deps: ConfirmationsDeps;
  readonly #confirmed = new Map<string, { readonly confirmed: ConfirmedMessage; readonly nextInMs: number }>();
  #timer: Cancel | undefined;

  constructor(deps: ConfirmationsDeps) {
    this.#deps = deps;
  }

  /** Records that the task's message is in its queue. Relays recheck it after `nextInMs`. */
  add(confirmed: ConfirmedMessage, nextInMs = RECHECK_MS): void {
    this.#confirmed.set(confirmed.id, { confirmed, nextInMs });
    this.#timer ??= this.#deps.clock.after(FLUSH_MS, () => void this.flush());
  }

  /** Whether the store has yet to learn of the confirm of this task's message. */
  has({ id, attempt }: ReadyTask): boolean {
    return this.#confirmed.get(id)?.confirmed.attempt === attempt;
  }

  /** The task has finished, so its publisher confirm need not be stored. */
  ended(id: string): void {
    this.#confirmed.delete(id);
  }

  /** Writes all collected confirms to the store now. Never rejects; a failure is emitted as an event. */
  async flush(): Promise<void> {
    this.stop();
    const all = [...this.#confirmed.values()];
    this.#confirmed.clear();
    try {
      for (const [time, same] of Map.groupBy(all, ({ nextInMs }) => nextInMs)) {
        await this.#deps.tasks.dispatched(
          same.map(({ confirmed }) => confirmed),
          time,
        );
      }
    } catch (error) {
      reportFailure(this.#deps.emitter, 'dispatched', error);
    }
  }

  stop(): void {
    this.#timer?.();
    this.#timer = undefined;
  }
}
