// Calls a handler for each vote in which an agent or person has yet to cast a ballot.

import { onAbort } from '../../../base/async/on-abort.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Cancel } from '../../../base/time/clock.js';
import { type Watch, watch } from '../../../core/messaging/events/watch.js';
import type { VoteHost } from './ports.js';
import type { StoredVote } from './redis-store.js';

const NAME = 'ballots';
const PAGE_SIZE = 100;

export class BallotWatcher {
  readonly #instance: VoteHost;
  readonly #voter: string;
  readonly #handler: (vote: StoredVote) => Promise<void>;
  /** The ids of open votes that were already passed to the handler. */
  #asked = new Set<string>();
  readonly #watch: Watch;
  readonly #offs: Cancel[] = [];

  constructor(instance: VoteHost, voter: string, handler: (vote: StoredVote) => Promise<void>) {
    this.#instance = instance;
    this.#voter = voter;
    this.#handler = handler;
    this.#watch = watch(NAME, () => this.#poll(), instance);
  }

  async start(): Promise<void> {
    const { ports, ending } = this.#instance;
    ending.throwIfAborted();
    this.#offs.push(await ports.votes.onOpened(this.#voter, () => this.#watch.checkNow()));
    this.#watch.start();
    this.#offs.push(onAbort(ending, () => this.stop()));
  }

  /** Does not interrupt a running handler. */
  stop(): void {
    for (const off of this.#offs) off();
    this.#watch.stop();
  }

  async #poll(): Promise<void> {
    const open = new Set<string>();
    for (let after: StoredVote | undefined; ;) {
      const page = await this.#instance.ports.votes.list({ waitingFor: this.#voter, after, limit: PAGE_SIZE });
      for (const vote of page) {
        open.add(vote.id);
        // Concurrently, since a vote has a deadline and must not wait for the handling of another vote.
        if (!this.#asked.has(vote.id)) void this.#ask(vote);
      }
      after = page.at(-1);
      if (after === undefined) break;
    }
    this.#asked = new Set([...this.#asked].filter((id) => open.has(id)));
  }

  async #ask(vote: StoredVote): Promise<void> {
    this.#asked.add(vote.id);
    try {
      await this.#handler(vote);
    } catch (error) {
      // The next poll passes the vote to the handler again.
      this.#asked.delete(vote.id);
      reportFailure(this.#instance.emitter, NAME, error);
    }
  }
}
