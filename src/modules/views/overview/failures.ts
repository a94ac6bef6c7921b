// Groups the dead letters that are not superseded by fingerprint. Caches what it has read, since few change between
// calls.

import { Memoized } from '../../../base/async/memoized.js';
import { countOf } from '../../../base/counts.js';
import type { ErrorRecord } from '../../../base/errors/record.js';
import { isStoreOutage } from '../../../base/errors/store-outage.js';
import { splitTaskId } from '../../../base/names.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import type { DeadLetterStore } from '../../../core/queue/dead-letters/store.js';
import { remedyCommand } from '../../../core/tasks/replay/advice.js';
import type { AncestryStores } from '../../../core/tasks/replay/ancestry.js';
import { mayBeRefused } from '../../dead-letters/plan.js';
import { editCommand, needsEdit } from '../../dead-letters/rules/advice.js';
import { causesOfCallers } from '../../dead-letters/rules/causes.js';
import { callerOf, type Positioned, standingsOf } from '../../dead-letters/superseded.js';
import type { OverviewReader } from './ports.js';
import type { FailureGroup } from './rules.js';
import type { LetterAt, OverviewStore } from './store.js';

/** Only this many of the newest dead letters are counted. */
const MAX_LETTERS = 5000;
/** The whole index is reread at this interval, even if its size and its newest entry are unchanged. */
const RESCAN_MS = 10_000;
/** The newest task is examined for this many of the newest groups. */
const MAX_EXAMINED = 20;

interface Seen {
  readonly failures: readonly FailureGroup[];
  /** The counts are lower bounds. */
  readonly failuresAreMore: boolean;
}

type Known = Positioned &
  Pick<DeadLetter, 'id' | 'fingerprint' | 'capability' | 'died_at' | 'death' | 'subscription'> & {
    readonly code: string;
    readonly message: string;
    readonly isTask: boolean;
    readonly needsEdit: boolean;
    readonly remedy: string | undefined;
    isWanted?: boolean;
    caller?: string | undefined;
    waiter?: string | undefined;
  };

export class Failures {
  /** Keyed by nameOf(). undefined marks an index entry whose dead letter is no longer valid. */
  #known = new Map<string, Known | undefined>();
  #last: { readonly mark: string; readonly atMs: number; readonly seen: Seen } | undefined;

  #judgedAtMs = Number.NEGATIVE_INFINITY;

  /** `nowMs` is a monotonic time. */
  async read(stores: AncestryStores, overviews: OverviewStore, nowMs: number, isRefused?: RefusalCheck): Promise<Seen> {
    const [count, [newest]] = await Promise.all([stores.letters.count(), overviews.newestLetters(1)]);
    const mark = `${count} ${newest === undefined ? '' : nameOf(newest)}`;
    if (this.#last?.mark !== mark || nowMs - this.#last.atMs > RESCAN_MS)
      this.#last = { mark, atMs: nowMs, seen: await this.#readAll(stores, overviews, nowMs, isRefused) };
    return this.#last.seen;
  }

  async #readAll(
    stores: AncestryStores,
    overviews: OverviewStore,
    nowMs: number,
    isRefused?: RefusalCheck,
  ): Promise<Seen> {
    const listed = await overviews.newestLetters(MAX_LETTERS + 1);
    const newest = listed.slice(0, MAX_LETTERS);
    const missing = newest.filter((letter) => !this.#known.has(nameOf(letter)));
    const found = missing.length === 0 ? this.#known : await this.#load(stores.letters, missing);
    this.#known = new Map(newest.map((letter) => [nameOf(letter), found.get(nameOf(letter))]));
    const valid = [...this.#known.values()].filter((letter) => letter !== undefined);
    const isRescan = nowMs - this.#judgedAtMs > RESCAN_MS;
    if (isRescan) this.#judgedAtMs = nowMs;
    // A step looks superseded for an instant before its workflow fails too, so only `true` is kept until a rescan.
    // A caller usually dies after its task, which is then judged again.
    const added = new Set(missing.map((letter) => found.get(nameOf(letter))?.task));
    const hasNewCaller = ({ position }: Known): boolean => position?.ancestors.some((id) => added.has(id)) === true;
    const linked = new Set(await stores.letters.linkedRuns());
    const isLinked = ({ task = '' }: Known): boolean => linked.has(splitTaskId(task).run);
    for (const letter of valid) if (!isLinked(letter)) letter.isWanted = true;
    const unsure = valid.filter((letter) => isLinked(letter) && (isRescan || !letter.isWanted || hasNewCaller(letter)));
    for (const [i, standing] of (await standingsOf(stores, unsure, { isLenient: true })).entries()) {
      unsure[i]!.isWanted = standing.superseded === undefined;
      unsure[i]!.caller = callerOf(standing);
      unsure[i]!.waiter = standing.waiter;
    }
    const callers = new Set(valid.flatMap(({ caller }) => caller ?? []));
    const causes = causesOfCallers(valid.filter(({ isWanted }) => isWanted));
    const wanted = valid.filter(({ id, isWanted }) => isWanted && !causes.has(id));
    const withTask = async (each: FailureGroup): Promise<FailureGroup> => {
      const newest = wanted.find(({ fingerprint }) => fingerprint === each.fingerprint)!;
      if (newest.task === undefined) return each;
      const [task, letter] = await Promise.all([stores.tasks.find(newest.task), stores.letters.find(newest.id)]);
      const needsPreview = each.instead === undefined && letter !== undefined && (await isRefused?.(letter));
      return { ...each, ...(task?.pinned && { pinnedTo: task.release }), ...(needsPreview && { needsPreview }) };
    };
    const groups = group(wanted, callers, countOf(causes.values()));
    const failures = [
      ...(await Promise.all(groups.slice(0, MAX_EXAMINED).map(withTask))),
      ...groups.slice(MAX_EXAMINED),
    ];
    return { failures, failuresAreMore: listed.length > MAX_LETTERS };
  }

  async #load(letters: DeadLetterStore, missing: readonly LetterAt[]): Promise<Map<string, Known | undefined>> {
    const found = new Map(this.#known);
    // New index entries are usually among the newest dead letters, so the range is short.
    const range = { since: missing.at(-1)!.diedAt, until: missing[0]!.diedAt };
    for await (const page of letters.all(range)) {
      for (const letter of page) {
        const { id, task, root, position, fingerprint, capability, died_at, death, reason, error, subscription } =
          letter;
        const known = { fingerprint, capability, died_at, death, code: error.code, message: error.message };
        found.set(nameOf({ id, diedAt: Date.parse(died_at) }), {
          ...known,
          id,
          needsEdit: needsEdit(letter),
          task,
          root,
          position,
          subscription,
          isTask: task !== undefined,
          remedy: task === undefined ? undefined : remedyCommand({ task, root, reason, error: error as ErrorRecord }),
        });
      }
    }
    return found;
  }
}

const nameOf = ({ id, diedAt }: LetterAt): string => `${id}@${diedAt}`;

function remedyOf(all: readonly Known[]): string | undefined {
  const { id, fingerprint, needsEdit: isMalformed, remedy } = all[0]!;
  return isMalformed ? editCommand(id, fingerprint, all.length) : remedy;
}

export type RefusalCheck = (letter: DeadLetter) => Promise<boolean>;

/** Asks the planner of replays. A status must also work while PostgreSQL, which the planner reads, is unavailable. */
export function refusalCheck(stores: OverviewReader, nowMs: number): RefusalCheck {
  const agents = new Memoized(() => stores.agents.all());
  const deps = { ...stores, clock: { now: () => nowMs } };
  return async (letter) =>
    mayBeRefused(deps, await agents.get(), letter).catch((error) => {
      if (!isStoreOutage(error)) throw error;
      return false;
    });
}

/** `letters` must be sorted newest first. `callers`: the tasks that wait for superseded ones. */
function group(
  letters: readonly Known[],
  callers: ReadonlySet<string>,
  diedOf: ReadonlyMap<string, number>,
): FailureGroup[] {
  return [...Map.groupBy(letters, ({ fingerprint }) => fingerprint)].map(([fingerprint, all]) => {
    const { code, message, isTask, died_at: lastAt } = all[0]!;
    const capabilities = [...new Set(all.map(({ capability }) => capability))].sort();
    const subscriptions = all.flatMap(({ subscription }) => subscription ?? []);
    const firstAt = all.at(-1)!.died_at;
    const waiting = all.filter(({ task }) => callers.has(task ?? ''));
    const stuck = all.every(({ death }) => death > 1) && waiting.length === all.length;
    const instead = stuck ? `muster task why ${all[0]!.task}` : remedyOf(all);
    return {
      fingerprint,
      count: all.length,
      ...(diedOf.has(fingerprint) && { callers: diedOf.get(fingerprint)! }),
      code,
      message,
      capabilities,
      ...(subscriptions.length === all.length && { subscriptions: [...new Set(subscriptions)].sort() }),
      isOfTasks: isTask,
      firstAt,
      lastAt,
      ...(waiting.length > 0 && { awaitsSuperseded: true }),
      ...(instead !== undefined && { instead }),
    };
  });
}
