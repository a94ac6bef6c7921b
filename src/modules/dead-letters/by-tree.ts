// Selects the dead letters of a replay by their trees.
//
// A filter says little about what is safe, so the tasks above each dead letter decide (tasks/replay/superseded.ts):
// - a task that they have given up, cancelled or will replace is skipped;
// - a task whose failure they may have handled unobserved is held, until the operator names it or forces the replay;
// - a caller that has died of its task belongs to the same failure group, and is replayed after that task.
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import type { AncestryStores } from '../../core/tasks/replay/ancestry.js';
import type { Standing } from '../../core/tasks/replay/superseded.js';
import { pagesOf, selectLetters } from './find.js';
import { type LetterFilter, matches } from './rules/filter.js';
import { type Judged, judged, standingsOf, withCancelled } from './superseded.js';

export interface SelectionOptions {
  readonly filter: LetterFilter;
  /** Maximum number of dead letters that match the filter. */
  readonly limit?: number;
  /** The reason for replaying despite a refusal. It covers a superseded or held task only if the filter names it. */
  readonly force?: string;
  /** The ids in the filter are the result of another filter, so they do not count as named. */
  readonly isPreselected?: boolean;
}

export interface Selection {
  /** Oldest first. Those to skip have `superseded`, and do not count towards the limit. */
  readonly letters: readonly Judged<DeadLetter>[];
  /** By dead letter: why it is refused. */
  readonly held: ReadonlyMap<string, string>;
  /** By dead letter of a caller: the selected dead letters of the tasks that it waits for. */
  readonly awaited: ReadonlyMap<string, readonly DeadLetter[]>;
}

export const namesTasks = ({ filter, isPreselected }: SelectionOptions): boolean =>
  isPreselected !== true && (filter.ids ?? filter.task) !== undefined;

export async function selectByTree(stores: AncestryStores, options: SelectionOptions): Promise<Selection> {
  const { filter, limit, force } = options;
  const letters: Judged<DeadLetter>[] = [];
  const held = new Map<string, string>();
  const awaited = new Map<string, DeadLetter[]>();
  if (namesTasks(options)) return { letters: await selectLetters(stores, filter, limit), held, awaited };

  /** Resolves to the remaining room. */
  const add = async (page: readonly DeadLetter[], room: number): Promise<number> => {
    const standings = await standingsOf(stores, page);
    const all = page.map((letter, i) => judged(letter, standings[i]!));
    let left = room;
    for (const [i, letter] of (await withCancelled(stores, all)).entries()) {
      if (left <= 0) break;
      const { waiter, unobserved } = standings[i]!;
      letters.push(letter);
      if (waiter !== undefined) awaited.getOrInsert(waiter, []).push(letter);
      if (letter.superseded !== undefined) continue;
      if (unobserved !== undefined && force === undefined) held.set(letter.id, heldText(unobserved));
      left -= 1;
    }
    return left;
  };
  let room = limit ?? Number.POSITIVE_INFINITY;
  for await (const page of pagesOf(stores, filter)) {
    room = await add(page, room);
    if (room <= 0) break;
  }

  // The other conditions describe the failure, but these two may be the scope of the caller's credentials.
  const { fingerprint, tenant, capability } = filter;
  const seen = new Set(letters.map(({ id }) => id));
  // Each round adds one generation of callers.
  while (fingerprint !== undefined) {
    const ids = [...awaited.keys()].filter((id) => !seen.has(id));
    if (ids.length === 0) break;
    for (const id of ids) seen.add(id);
    const callers = await Promise.all(ids.map((id) => stores.letters.find(id)));
    const matching = callers.flatMap((caller) => (caller && matches(caller, { tenant, capability }) ? caller : []));
    await add(matching, Number.POSITIVE_INFINITY);
  }
  return { letters, held, awaited };
}

const heldText = (unobserved: NonNullable<Standing['unobserved']>): string =>
  `${unobserved}. Check that, and replay it by its id or with --force. Submit such a task with detached: true if nothing depends on its outcome`;
