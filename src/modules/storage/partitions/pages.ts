// Merges one sorted page from each partition into a single page.

import type { RunCursor, TaskCursor } from '../../../core/queue/task/lookup.js';
import type { TaskStore } from '../../../core/stores.js';
import type { Task } from '../../../core/tasks/contract.js';
import { isNewer } from '../../../core/tasks/queries/records.js';
import type { ListedRun, RunPage, TaskPage } from '../../../core/tasks/queries/store.js';

/** `next` is the partition's cursor, unset at the end of its list. */
export interface PartitionPage<Item, Place> {
  readonly items: readonly Item[];
  readonly next?: Place | undefined;
}

export interface Merged<Item, Place> {
  readonly items: readonly Item[];
  /** Where the next page begins, if a partition stopped scanning before its end. */
  readonly next?: Place;
  /** The page is full and more items follow. Continue after its last item. */
  readonly isFull: boolean;
}

/** `isBefore` defines the order of positions in the list. */
export function mergePages<Item, Place>(
  parts: readonly PartitionPage<Item, Place>[],
  limit: number,
  placeOf: (item: Item, partition: number) => Place,
  isBefore: (one: Place, other: Place) => boolean,
): Merged<Item, Place> {
  const items: Item[] = [];
  const taken = parts.map(() => 0);
  for (;;) {
    let first: { readonly partition: number; readonly place: Place; readonly item?: Item } | undefined;
    for (const [partition, part] of parts.entries()) {
      const item = part.items[taken[partition]!];
      const place = item === undefined ? part.next : placeOf(item, partition);
      if (place === undefined) continue;
      // A cursor at the place of an item would skip it.
      const winsTie = item !== undefined && first?.item === undefined;
      if (first !== undefined && (winsTie ? isBefore(first.place, place) : !isBefore(place, first.place))) continue;
      first = item === undefined ? { partition, place } : { partition, place, item };
    }
    if (first === undefined) return { items, isFull: false };
    if (items.length === limit) return { items, isFull: true };
    if (first.item === undefined) return { items, isFull: false, next: first.place };
    items.push(first.item);
    taken[first.partition]! += 1;
  }
}

const runPlace = ({ run }: ListedRun): RunCursor => ({ run: run.id, at: String(Date.parse(run.submitted_at)) });

export function joinRunPages(pages: readonly RunPage[], limit: number): RunPage {
  const parts = pages.map(({ runs, next }) => ({ items: runs, next }));
  const { items, next, isFull } = mergePages(parts, limit, runPlace, isNewer);
  const place = isFull ? runPlace(items.at(-1)!) : next;
  return { runs: items, ...(place === undefined ? {} : { next: place }) };
}

const isEarlier = (one: TaskCursor, other: TaskCursor): boolean =>
  one.run === other.run ? one.offset < other.offset : isNewer(one, other);

/** The store that has a run. */
type StoreOf = (run: string) => Pick<TaskStore, 'findRun' | 'runTasks'>;

export async function joinTaskPages(pages: readonly TaskPage[], limit: number, storeOf: StoreOf): Promise<TaskPage> {
  const places = await placesOf(
    storeOf,
    pages.flatMap(({ tasks }) => tasks),
  );
  const parts = pages.map(({ tasks, next }) => ({ items: tasks, next }));
  const placeOf = ({ id }: Task): TaskCursor => places.get(id)!;
  const { items, next, isFull } = mergePages(parts, limit, placeOf, isEarlier);
  if (!isFull) return { tasks: items, ...(next === undefined ? {} : { next }) };
  const last = items.at(-1)!;
  const { run } = placeOf(last);
  // Use the partition's cursor if its page ended at the same task. Otherwise look up the position.
  const known = pages.find((page) => page.tasks.at(-1) === last)?.next;
  if (known?.run === run) return { tasks: items, next: known };
  const offset = (await storeOf(run).runTasks(run)).indexOf(last.id) + 1;
  return { tasks: items, next: { ...placeOf(last), offset } };
}

/** By task: the list position of its run. */
async function placesOf(storeOf: StoreOf, tasks: readonly Task[]): Promise<ReadonlyMap<string, TaskCursor>> {
  // A task may have been added to its run later.
  const ids = [...new Set(tasks.flatMap(({ run, key }) => (key === '' ? [] : [run])))];
  const found = await Promise.all(ids.map((id) => storeOf(id).findRun(id)));
  const runs = new Map(ids.map((id, i) => [id, found[i]]));
  // Another program may publish a standalone task with an id of the form '<run>.<key>'.
  const isMember = async ({ id, run }: Task): Promise<boolean> =>
    runs.get(run)?.total === 1 ? (await storeOf(run).runTasks(run)).includes(id) : runs.get(run) !== undefined;
  const placeOf = async (task: Task): Promise<[string, TaskCursor]> => {
    const { id, submitted_at } = (await isMember(task)) ? runs.get(task.run)! : task;
    return [task.id, { run: id, at: String(Date.parse(submitted_at)), offset: 0 }];
  };
  return new Map(await Promise.all(tasks.map(placeOf)));
}
