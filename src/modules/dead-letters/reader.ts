// The queries of dead letters. They need only the stores and a connection to RabbitMQ, so a command opens no client.

import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { type ArrivalDeps, type ArrivalOptions, waitForLetters } from './arrivals.js';
import { type LetterOrder, selectLetters } from './find.js';
import { type GroupDeps, type GroupRange, groupsOf, type LetterStats, statsOf } from './groups.js';
import type { LetterFilter } from './rules/filter.js';
import type { LetterGroup } from './rules/groups.js';
import { type Judged, withSuperseded } from './superseded.js';
import { talliesOf } from './tallies.js';

export class LetterReader {
  readonly #deps: ArrivalDeps & GroupDeps;
  #coming = 0;

  constructor(deps: ArrivalDeps & GroupDeps) {
    this.#deps = deps;
  }

  /** Number of dead tasks that the last selection missed because no manager published or indexed their dead letters. */
  get coming(): number {
    return this.#coming;
  }

  /** Selects dead letters, oldest first, after waiting for everything that died before this call to be indexed. */
  async select(filter: LetterFilter, limit?: number, options?: ArrivalOptions): Promise<DeadLetter[]> {
    await this.waitForIndex(filter, options);
    return selectLetters(this.#deps, filter, limit);
  }

  /** Adds the field `superseded` to the dead letters whose work is no longer wanted. */
  judge(letters: readonly DeadLetter[]): Promise<Judged<DeadLetter>[]> {
    return withSuperseded(this.#deps, letters);
  }

  /** Like `select`, but newest first, and only those before a dead letter's time and id. */
  async newest(filter: LetterFilter, limit: number, before?: LetterOrder['before']): Promise<DeadLetter[]> {
    await this.waitForIndex(filter);
    return selectLetters(this.#deps, filter, limit, { oldestFirst: false, before });
  }

  /** May include dead letters that have just become invalid. */
  async count(filter: LetterFilter): Promise<number> {
    return (await talliesOf(this.#deps, filter, {})).reduce((sum, { count }) => sum + count, 0);
  }

  async groups(filter: LetterFilter, range: GroupRange = {}): Promise<LetterGroup[]> {
    await this.waitForIndex(filter);
    return groupsOf(this.#deps, filter, range);
  }

  async stats(filter: LetterFilter): Promise<LetterStats> {
    await this.waitForIndex(filter);
    return statsOf(this.#deps, filter);
  }

  /** Waits until the dead letters of a selection are indexed, and sets and returns `coming`. */
  protected async waitForIndex(filter: LetterFilter, options?: ArrivalOptions): Promise<number> {
    this.#coming = await waitForLetters(this.#deps, filter, options);
    return this.#coming;
  }
}
