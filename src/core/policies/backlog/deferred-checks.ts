// Ends the deferral of checks (rules/outbox.ts) in time, so that a long queue's losses are found as soon as any other's.
//
// Invariant: a queue delivers in order, so a task whose message is lost becomes one of its oldest. These keep their
// checks, and those of the other tasks stay deferred only while the oldest find the queue long and in order.

import type { Clock } from '../../../base/time/clock.js';
import type { Deferrals } from '../../queue/deliver/relay.js';
import { RECHECK_MS } from '../../queue/deliver/rules/outbox.js';
import type { ReadyTask } from '../../queue/task/store-types.js';
import type { BacklogGroup } from './groups.js';
import type { BacklogStore } from './store.js';

/** How many tasks of a queue count as its oldest, and how many one call of the store reads. */
const PAGE = 250;
const EVERY_MS = 30_000;

export interface DeferredChecksDeps {
  readonly tasks: BacklogStore;
  readonly clock: Clock;
}

export class DeferredChecks implements Deferrals {
  readonly #deps: DeferredChecksDeps;
  /** The destinations whose checks must all be restored. */
  readonly #doubted = new Set<string>();
  /** By destination: when that last happened. A purge is found many times, and must not cost a pass each time. */
  readonly #restoredAt = new Map<string, number>();
  #nextAt: number;

  constructor(deps: DeferredChecksDeps) {
    this.#deps = deps;
    this.#nextAt = deps.clock.monotonic() + EVERY_MS;
  }

  doubt(task: ReadyTask): void {
    const destination = destinationOf(task);
    if (!this.#doubted.has(destination) && !this.#restoredAt.has(destination)) this.#nextAt = 0;
    this.#doubted.add(destination);
  }

  async restore(): Promise<void> {
    const { tasks, clock } = this.#deps;
    const now = clock.monotonic();
    if (now < this.#nextAt) return;
    this.#nextAt = now + EVERY_MS;
    for (const [destination, at] of this.#restoredAt) if (now - at >= RECHECK_MS) this.#restoredAt.delete(destination);
    const whole = new Set([...this.#doubted].filter((destination) => !this.#restoredAt.has(destination)));
    // The first check comes after RECHECK_MS, so no check of a younger group can be due soon.
    const readyBefore = clock.now() - RECHECK_MS / 2;
    for (const group of (await tasks.backlog()).groups) {
      if (group.kind !== 'ready' || group.agent !== undefined) continue;
      if (whole.has(destinationOf(group))) await this.#restoreAll(group);
      else if (group.since < readyBefore) await tasks.restoreChecks(group.name, 0, PAGE);
    }
    for (const destination of whole) {
      this.#doubted.delete(destination);
      this.#restoredAt.set(destination, now);
    }
  }

  /** From the end, because tasks move to the front as earlier ones start. */
  async #restoreAll({ name, count }: BacklogGroup): Promise<void> {
    for (let page = Math.floor(count / PAGE); page >= 0; page--)
      await this.#deps.tasks.restoreChecks(name, page * PAGE, PAGE);
  }
}

/** Tasks with the same destination have the same queue. */
const destinationOf = (task: Pick<ReadyTask, 'capability' | 'priority' | 'assignedTo'>): string =>
  `${task.capability} ${task.priority} ${task.assignedTo ?? ''}`;
