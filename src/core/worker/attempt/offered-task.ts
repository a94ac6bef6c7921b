// A claimed task with its handler and its slot.
import type { ClaimedTask } from '../../queue/attempt/claimed.js';
import type { Offer } from '../capability.js';
import type { Slot } from '../intake/slots.js';

/** With `refusal`, a pause or a breaker defers the task before its handler. */
export type CheckedOffer = Offer & { readonly refusal?: Error };

/**
 * Not an object literal: under load, V8 would allocate those in its old generation, where each keeps a whole attempt
 * alive until the next full collection.
 */
export class OfferedTask {
  readonly task: ClaimedTask;
  /** undefined: the agent does not offer the task's capability. */
  readonly offer: CheckedOffer | undefined;
  readonly slot: Slot;
  /** Called when the handler waits for other tasks, and `slot` is lent to them. */
  readonly onLent: () => void;

  constructor(task: ClaimedTask, offer: CheckedOffer | undefined, slot: Slot, onLent: () => void) {
    this.task = task;
    this.offer = offer;
    this.slot = slot;
    this.onLent = onLent;
  }
}
