// What is found of a tenant's data.

/** Some records of one kind. */
export interface Found {
  readonly count: number;
  /** Their lines in an export. */
  readonly lines?: () => Iterable<object> | AsyncIterable<object>;
  readonly erase?: () => Promise<unknown>;
}

/** A dimension of costs, which is `tenant` or `label:NAME`, and its value. */
export type Owner = readonly [dimension: string, value: string];
export type Conversation = 'thread' | 'vote' | 'session';
export type Fields = Readonly<Record<string, unknown>>;

/** The items that `test` accepts. The tests run concurrently. */
export async function selected<Item>(items: readonly Item[], test: (item: Item) => Promise<boolean>): Promise<Item[]> {
  const accepted = await Promise.all(items.map(test));
  return items.filter((_, i) => accepted[i]);
}
