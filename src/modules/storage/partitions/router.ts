// Routes store calls: a call about one run goes to that run's partition, and other calls go to all partitions.

import { waitForAll } from '../../../base/async/wait-for-all.js';
import { addCount } from '../../../base/counts.js';
import { partitionOf } from '../../../base/partitions.js';

export type Report = (error: unknown) => void;

/** Stores of the same kind, one for each partition. */
export class PartitionRouter<Store> {
  readonly first: Store;
  readonly stores: readonly Store[];

  readonly #report: Report;
  /** Partitions whose last call failed. */
  readonly #unavailable = new Set<Store>();

  /** `report` is called with the first error of each partition that becomes unavailable. */
  constructor(stores: readonly Store[], report: Report = () => undefined) {
    this.stores = stores;
    this.first = stores[0]!;
    this.#report = report;
  }

  of(id: string): Store {
    return this.stores[partitionOf(id)] ?? this.first;
  }

  all<Answer>(ask: (store: Store, partition: number) => Promise<Answer>): Promise<Answer[]> {
    return waitForAll(this.stores.map(ask));
  }

  /** Calls each partition with its share of the items. The results are in the order of the items. */
  async split<Item, Answer>(
    items: readonly Item[],
    idOf: (item: Item) => string,
    ask: (store: Store, items: readonly Item[]) => Promise<readonly Answer[]>,
  ): Promise<Answer[]> {
    const parts = Map.groupBy(items.keys(), (i) => this.of(idOf(items[i]!)));
    const answers: Answer[] = Array(items.length);
    await waitForAll(
      [...parts].map(async ([store, places]) => {
        const some = await ask(
          store,
          places.map((i) => items[i]!),
        );
        for (const [n, i] of places.entries()) answers[i] = some[n]!;
      }),
    );
    return answers;
  }

  /** Like split(), but without results. */
  async send<Item>(
    items: readonly Item[],
    idOf: (item: Item) => string,
    act: (store: Store, items: readonly Item[]) => Promise<unknown>,
  ): Promise<void> {
    await this.split(items, idOf, async (store, some) => {
      await act(store, some);
      return some;
    });
  }

  /** Returns the ids that their partitions select, in their original order. */
  async filter(
    ids: readonly string[],
    choose: (store: Store, ids: readonly string[]) => Promise<readonly string[]>,
  ): Promise<readonly string[]> {
    const isChosen = await this.split(
      ids,
      (id) => id,
      async (store, some) => {
        const chosen = new Set(await choose(store, some));
        return some.map((id) => chosen.has(id));
      },
    );
    return ids.filter((_, i) => isChosen[i]);
  }

  /**
   * Like all(), for calls that hand out tasks or pop items: one partition's results must not be lost because another is
   * unavailable. Rejects only if all partitions fail.
   */
  async available<Answer>(ask: (store: Store) => Promise<Answer>): Promise<Answer[]> {
    return answersOf(await Promise.all(this.stores.map((store) => this.#try(store, ask))));
  }

  #next = 0;
  /** Collects up to `limit` items from the partitions in turn, rotating the start. Fails like available(). */
  async upTo<Item>(
    limit: number,
    ask: (store: Store, limit: number) => Promise<readonly Item[]>,
  ): Promise<readonly Item[]> {
    const tried: Tried<readonly Item[]>[] = [];
    const first = this.#next++;
    let left = limit;
    for (let i = 0; i < this.stores.length && left > 0; i++) {
      const store = this.stores[(first + i) % this.stores.length]!;
      const one = await this.#try(store, () => ask(store, left));
      if ('answer' in one) left -= one.answer.length;
      tried.push(one);
    }
    return answersOf(tried).flat();
  }

  async #try<Answer>(store: Store, ask: (store: Store) => Promise<Answer>): Promise<Tried<Answer>> {
    try {
      const answer = await ask(store);
      this.#unavailable.delete(store);
      return { answer };
    } catch (error) {
      if (!this.#unavailable.has(store)) this.#report(error);
      this.#unavailable.add(store);
      return { error };
    }
  }
}

type Tried<Answer> = { readonly answer: Answer } | { readonly error: unknown };

/** Throws the first error if every call failed. */
function answersOf<Answer>(tried: readonly Tried<Answer>[]): Answer[] {
  const answers = tried.flatMap((one) => ('answer' in one ? [one.answer] : []));
  const [first] = tried;
  if (answers.length === 0 && first !== undefined && 'error' in first) throw first.error;
  return answers;
}

/** Adds up the counts of the partitions, by name. */
export function addCounts(all: readonly ReadonlyMap<string, number>[]): Map<string, number> {
  const total = new Map<string, number>();
  for (const counts of all) for (const [name, count] of counts) addCount(total, name, count);
  return total;
}
