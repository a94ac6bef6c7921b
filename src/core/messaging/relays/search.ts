// Searches all outboxes for tasks. It asks their relays, and reads a database itself only if its relay does not answer.
import { randomUUID } from 'node:crypto';
import { type Clock, sleep } from '../../../base/time/clock.js';
import type { ReadOutbox, WaitingTask } from '../../ports/outbox.js';
import type { Relay, RelayStore } from './store.js';

/** A relay announces itself every second. */
const STOPPED_MS = 5000;
const ANSWER_MS = 2000;
const MAX_POLL_MS = 50;

export interface SearchDeps {
  readonly relays: RelayStore;
  readonly clock: Clock;
  readonly readOutbox: ReadOutbox;
}

export interface SearchResult {
  readonly waiting: readonly WaitingTask[];
  /** Every outbox was read. */
  readonly isComplete: boolean;
}

export class OutboxSearch {
  readonly #deps: SearchDeps;
  #running: Promise<unknown> = Promise.resolve();
  /** A running search may have missed a commit, so callers share the one after it. */
  #next: { readonly ids: Set<string>; readonly result: Promise<SearchResult> } | undefined;

  constructor(deps: SearchDeps) {
    this.#deps = deps;
  }

  /** The result may include the tasks of other callers. undefined: the installation has no outbox. */
  async find(id: string): Promise<SearchResult | undefined> {
    const relays = await this.#deps.relays.list();
    if (relays.length === 0) return undefined;
    if (this.#next === undefined) {
      const ids = new Set<string>();
      const result = this.#running.then(() => {
        this.#next = undefined;
        return this.#search(relays, [...ids]);
      });
      this.#next = { ids, result };
      this.#running = Promise.allSettled([result]);
    }
    this.#next.ids.add(id);
    return this.#next.result;
  }

  async #search(relays: readonly Relay[], ids: readonly string[]): Promise<SearchResult> {
    const read = async ({ database, silentMs }: Relay) => {
      const answer = silentMs < STOPPED_MS ? await this.#ask(database, ids) : undefined;
      return answer ?? this.#deps.readOutbox(database, ids);
    };
    const answers = await Promise.all(relays.map(read));
    return { waiting: answers.flatMap((answer) => answer ?? []), isComplete: !answers.includes(undefined) };
  }

  async #ask(database: string, ids: readonly string[]): Promise<readonly WaitingTask[] | undefined> {
    const { relays, clock } = this.#deps;
    const name = randomUUID();
    await relays.ask(database, { name, ids });
    const until = clock.monotonic() + ANSWER_MS;
    for (let delayMs = 5; ; delayMs = Math.min(1.5 * delayMs, MAX_POLL_MS)) {
      await sleep(clock, delayMs);
      const answer = await relays.findAnswer(name);
      if (answer !== undefined || clock.monotonic() >= until) return answer;
    }
  }
}
