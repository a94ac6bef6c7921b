// Cancels the tasks that a mark (store.ts) covers. Every step is idempotent, and a manager repeats each sweep, so the
// caller may die at any point after the mark is stored.

import { batched } from '../../../../base/async/batch.js';
import { waitForAll } from '../../../../base/async/wait-for-all.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { splitTaskId } from '../../../../base/names.js';
import type { Emitter } from '../../../emitter.js';
import { isFinal, type TaskReason } from '../../../tasks/contract.js';
import type { TaskBackup } from '../../task/backup.js';
import { TaskNotFound } from '../../task/errors.js';
import type { QueueStore } from '../../task/store.js';
import { membersOf } from './members.js';
import { cancelledText, cancelOrder, exemptTask, isNamed, runOfTop, successorOf } from './rules.js';
import type { CancelMark, CoveredTask, Marked, ReplacedTree, Sweep } from './store.js';
import { type FindUndoable, runningUndoable } from './undoable.js';

export interface Cancelled {
  /** False if the task had already finished. */
  readonly cancelled: boolean;
  /** The state of the task after the call. */
  readonly state: string;
  /** The number of descendants that this call cancelled. */
  readonly descendants: number;
}

/** The same type as `Cancelled`. */
export type CancelledTree = Cancelled;

export interface CancelledRun {
  /** The number of the run's own tasks that this call cancelled. */
  readonly cancelled: number;
  /** The number of their descendants outside the run that this call cancelled. */
  readonly descendants: number;
}

export interface TreeCancellerDeps {
  readonly tasks: QueueStore;
  readonly emitter: Emitter;
  readonly backup?: TaskBackup | undefined;
  readonly findUndoable: FindUndoable;
  /** Ends one task that a mark covers, and resolves to false if it had finished. Rejects with TASK_NOT_FOUND. */
  readonly end: (id: string, reason: TaskReason, note?: string, by?: string) => Promise<boolean>;
}

/** The number of tasks that are cancelled concurrently. */
const BATCH = 100;
/** The number of marks that share a pass over their trees. */
const MAX_MARKS = 1000;

export class TreeCanceller {
  readonly #deps: TreeCancellerDeps;
  /** Concurrent cancellations in one tree read it once, so that a bulk cancellation does not take quadratic time. */
  readonly #sweepShared = batched(MAX_MARKS, (all: readonly Marked[]) => this.#sweepEach(all));

  constructor(deps: TreeCancellerDeps) {
    this.#deps = deps;
  }

  /** Cancels the descendants of a task whose mark is stored. Resolves to their number. */
  async cancelBelow(marked: Marked): Promise<number> {
    const descendants = await this.#sweepShared(marked);
    if (descendants > 0) this.#announce(marked);
    return descendants;
  }

  /** Cancels the tasks of a run and their descendants. */
  async cancelRun(run: string, by?: string): Promise<CancelledRun> {
    const { tasks, backup } = this.#deps;
    if (backup !== undefined && (await tasks.runTasks(run)).length === 0) await backup.recoverUnfinished(run);
    const marked = await tasks.markCancelled({ id: run, isRun: true, by: by ?? '' });
    if (marked.outcome !== 'marked') throw TaskNotFound(run);
    try {
      await tasks.copyMarks(marked.root, [marked.mark]);
    } catch (error) {
      // No sweep succeeds while a partition is unavailable, but the named tasks need only their own partition.
      await this.#cancelAll(await this.#named(marked.root, [marked.mark]));
      throw error;
    }
    this.#announce(marked);
    const ended = await this.#sweep(marked.root, [marked.mark]);
    const cancelled = ended.filter(({ id }) => id === run || splitTaskId(id).run === run).length;
    return { cancelled, descendants: ended.length - cancelled };
  }

  /** Cancels replaced work, whose mark is stored. Resolves to all covered tasks of its root, as they are afterwards. */
  async cancelReplaced({ root, top }: ReplacedTree): Promise<readonly CoveredTask[]> {
    const [first] = await this.#sweep(root, [{ top }]);
    if (first !== undefined) this.#announce({ root, mark: first.mark });
    return (await this.#covered(root, await this.#named(root, [{ top }]), true)).covered;
  }

  /** Carries out a sweep that a manager has reserved. The marks are kept as long as a task that they cover. */
  async finish(sweep: Sweep): Promise<void> {
    const { tasks } = this.#deps;
    const { root } = sweep;
    const entries = await tasks.marks(root);
    const marks = entries.filter((entry) => exemptTask(entry) === undefined);
    const named = await this.#named(root, marks);
    // The caller may have died before every partition had the mark.
    await this.#spread(root, named);
    const { covered, due } = await this.#covered(root, named, true);
    await this.#cancelAll(due);
    if (due.length < covered.length) return tasks.postponeSweep(root);
    // Another root may have the same mark, so an exemption must last as long as its task.
    const exempt = entries.flatMap((entry) => exemptTask(entry) ?? []);
    const isNeeded = covered.length > 0 || (exempt.length > 0 && (await tasks.missing(exempt)).length < exempt.length);
    await tasks.finishSweep(sweep, isNeeded);
  }

  /**
   * Cancels a running task whose submission was refused, before the sweep reaches it. Its handler would otherwise fail
   * with the refusal, and leave a dead letter.
   */
  async cancelRefused(root: string, parent: string): Promise<void> {
    await this.#cancelAll(await this.#deps.tasks.covered(root, [parent]));
  }

  #announce({ root, mark: { top, by } }: Marked): void {
    this.#deps.emitter.emit('tree.cancelled', { root, top, ...(by !== '' && { by }) });
  }

  /** Resolves to the number of descendants that it cancelled for each mark. */
  async #sweepEach(all: readonly Marked[]): Promise<readonly number[]> {
    const sweeps = [...Map.groupBy(all, ({ root }) => root)].map(([root, ofRoot]) =>
      this.#sweep(
        root,
        ofRoot.map(({ mark }) => mark),
      ),
    );
    const descendants = (await waitForAll(sweeps)).flat().filter((task) => !isNamed(task));
    const byTop = Map.groupBy(descendants, ({ mark }) => mark.top);
    return all.map(({ mark }) => byTop.get(mark.top)?.length ?? 0);
  }

  /** Resolves to the tasks that it cancelled. */
  async #sweep(root: string, marks: readonly Pick<CancelMark, 'top'>[]): Promise<readonly CoveredTask[]> {
    const named = await this.#named(root, marks);
    const ended: (readonly CoveredTask[])[] = [];
    for (const each of await this.#spread(root, named)) {
      const { due } = await this.#covered(each, named, false);
      const own = due.filter((task) => task.root === each);
      ended.push(await this.#cancelAll(own, () => this.#deps.tasks.postponeSweep(each)));
    }
    return ended.flat();
  }

  /** The tasks that the marks name. They need not be in the index of the root. */
  async #named(root: string, marks: readonly Pick<CancelMark, 'top'>[]): Promise<readonly CoveredTask[]> {
    const { tasks } = this.#deps;
    const ids = await waitForAll(
      marks.map(async ({ top }) => {
        const run = runOfTop(top);
        return run === undefined ? [top] : tasks.runTasks(run);
      }),
    );
    return tasks.covered(root, [...new Set(ids.flat())]);
  }

  /**
   * Copies the marks to every partition, and to the root of each named task: a handler may add tasks to any run, and
   * they stay in the handler's tree. Resolves to all roots.
   */
  async #spread(root: string, named: readonly CoveredTask[]): Promise<readonly string[]> {
    const byRoot = new Map([[root, new Map<string, CancelMark>()]]);
    for (const { root: own, mark } of named)
      for (const each of [root, own]) byRoot.set(each, (byRoot.get(each) ?? new Map()).set(mark.top, mark));
    for (const [each, marks] of byRoot) await this.#deps.tasks.copyMarks(each, [...marks.values()]);
    return [...byRoot.keys()];
  }

  /**
   * No covered task can be added once every partition has the mark, so one pass finds them all. `due`: without those
   * that may finish their attempt.
   */
  async #covered(root: string, named: readonly CoveredTask[], withFinished: boolean) {
    const { tasks, findUndoable } = this.#deps;
    const known = new Set(named.map(({ id }) => id));
    const members = await membersOf(tasks, root);
    const others = members.filter(({ id, status }) => !known.has(id) && (withFinished || !isFinal(status)));
    const below = await tasks.covered(
      root,
      others.map(({ id }) => id),
    );
    const spared = below.some(({ state }) => state === 'running')
      ? await runningUndoable(members, findUndoable)
      : undefined;
    return { covered: [...named, ...below], due: [...named, ...below.filter(({ id }) => !spared?.has(id))] };
  }

  async #cancelAll(covered: readonly CoveredTask[], beforeBatch?: () => Promise<void>): Promise<CoveredTask[]> {
    const ordered = cancelOrder(covered);
    const ended: CoveredTask[] = [];
    for (let from = 0; from < ordered.length; from += BATCH) {
      await beforeBatch?.();
      const batch = ordered.slice(from, from + BATCH);
      const answers = await waitForAll(batch.map((task) => this.#cancel(task)));
      ended.push(...batch.filter((_, i) => answers[i]));
    }
    return ended;
  }

  async #cancel(task: CoveredTask): Promise<boolean> {
    const { id, mark } = task;
    const { end } = this.#deps;
    const isReplaced = successorOf(mark) !== undefined;
    const answer = isNamed(task)
      ? end(
          id,
          isReplaced ? 'replaced' : 'cancelled_by_request',
          isReplaced ? `The ${cancelledText(mark)}.` : undefined,
          mark.by || undefined,
        )
      : end(id, 'tree_cancelled', `Its tree is cancelled: ${cancelledText(mark)}.`);
    try {
      return await answer;
    } catch (error) {
      // It has finished since it was read, and retention has deleted it.
      if (errorRecord(error).code === 'TASK_NOT_FOUND') return false;
      throw error;
    }
  }
}
