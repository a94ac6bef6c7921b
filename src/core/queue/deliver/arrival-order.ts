// Keeps published tasks in the order of their arrival where that order matters. Only the manager that reads the ingest
// queue sees them all in order, so an agent briefly waits for it before storing such a task itself.

import { Turns } from '../../../base/async/turns.js';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { AgentStore } from '../../registry/store.js';
import type { TaskMessage } from '../../tasks/contract.js';
import { findOrSurvivor } from '../task/merged.js';
import type { QueueStore } from '../task/store.js';

const POLL_MS = 20;
/** While it waits, an agent asks the managers this often to end their head start. One of them may be new. */
const HURRY_MS = 100;
/** The maximum time for which a manager leaves a burst of published tasks to the agents (app/manager/head-start.ts). */
export const HEAD_START_MS = 5000;
const MAX_WAIT_MS = HEAD_START_MS + 2000;
/** After a wait in vain, this process does not wait for this long: no manager may be storing tasks. */
const IMPATIENT_MS = 60_000;

interface Ports {
  readonly tasks: QueueStore;
  readonly agents: AgentStore;
  readonly clock: Clock;
}

/** What the order of storing decides: the positions in an order key, and which input of a unique key runs. */
export function orderedBy({ order_key, unique }: TaskMessage): string[] {
  const subjects = order_key === undefined ? [] : [`order ${order_key}`];
  return unique === undefined ? subjects : [...subjects, `unique ${unique.key}`];
}

export class ArrivalOrder {
  /** Whether this process has stored the latest published task that it tried to store, ahead of the manager. */
  isAheadOfManager = false;
  readonly #ports: Ports;
  readonly #turns = new Turns();
  readonly #hurry: (manager: string) => void;
  #hurriedAt = Number.NEGATIVE_INFINITY;
  #impatientUntil = Number.NEGATIVE_INFINITY;

  constructor(ports: Ports, hurry: (manager: string) => void) {
    this.#ports = ports;
    this.#hurry = hurry;
  }

  /** Calls `store` when it no longer overtakes an earlier task. */
  inOrder<T>(id: string, task: TaskMessage, store: () => Promise<T>): Promise<T> {
    const subjects = orderedBy(task);
    if (subjects.length === 0) return store();
    return this.#turns.run(subjects, () => this.#awaitManager(id).then(store));
  }

  async #awaitManager(id: string): Promise<void> {
    const { tasks, agents, clock } = this.#ports;
    const began = clock.monotonic();
    while (clock.monotonic() >= this.#impatientUntil) {
      if ((await findOrSurvivor(tasks, id)) !== undefined) return;
      const managers = await agents.managers();
      if (managers.length === 0) return;
      const now = clock.monotonic();
      if (now - Math.max(began, this.#hurriedAt) >= HURRY_MS) {
        this.#hurriedAt = now;
        for (const manager of managers) this.#hurry(manager);
      }
      if (now - began >= MAX_WAIT_MS) this.#impatientUntil = now + IMPATIENT_MS;
      else await sleep(clock, POLL_MS);
    }
  }
}
