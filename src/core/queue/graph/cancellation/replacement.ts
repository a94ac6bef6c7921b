// Stops the work that a submission with `unique.replace` has marked (submit/replace.lua), and then releases its successors.
// The dependents of a task that an operator has skipped or completed wait in the same way, under the id of that task.
//
// Replaced work has stopped once all its tasks have ended, their handlers have returned or their grace periods are over,
// and its compensation has ended. The submitter makes the first check, and managers repeat it, so either may die.

import { reportFailure } from '../../../../base/async/service.js';
import { waitForAll } from '../../../../base/async/wait-for-all.js';
import { inBatches } from '../../../../base/in-batches.js';
import { splitTaskId } from '../../../../base/names.js';
import type { Emitter } from '../../../emitter.js';
import { isFinal } from '../../../tasks/contract.js';
import type { TreeTask } from '../../task/lookup.js';
import { hasUndoKey } from '../../task/rules/of-workflow.js';
import type { QueueStore } from '../../task/store.js';
import type { SettleAnswer } from '../../task/store-types.js';
import { membersOf } from './members.js';
import { runOfTop } from './rules.js';
import type { ReplacedTree } from './store.js';
import type { TreeCanceller } from './sweep.js';

const BATCH = 100;

export interface ReplacementsDeps {
  readonly tasks: QueueStore;
  readonly emitter: Emitter;
  readonly trees: TreeCanceller;
  readonly release: (released: SettleAnswer) => Promise<void>;
}

export class Replacements {
  readonly #deps: ReplacementsDeps;

  constructor(deps: ReplacementsDeps) {
    this.#deps = deps;
  }

  /** For the submitter. Never rejects, because the successor is stored, and a manager does the rest. */
  begin(digest: string): Promise<void> {
    return this.#advance(digest).catch((error) => reportFailure(this.#deps.emitter, 'replace', error));
  }

  /** For managers. A tree is read again only when the task that held it up has stopped. */
  async advanceAll(): Promise<void> {
    for (const some of inBatches(Object.entries(await this.#deps.tasks.replacements()), BATCH))
      await waitForAll(
        some.map(async ([digest, awaited]) => {
          const [task] = awaited === '' ? [] : await this.#deps.tasks.findTreeTasks([awaited]);
          if (task === undefined || (await this.#hasStopped(task))) await this.#advance(digest);
        }),
      );
  }

  async #advance(digest: string): Promise<void> {
    const { tasks, release } = this.#deps;
    const stopped: string[] = [];
    let awaited: string | undefined;
    for (const tree of await tasks.replacedTrees(digest)) {
      const active = await this.#stop(tree);
      if (active === undefined) stopped.push(tree.top);
      awaited ??= active;
    }
    for (let more = true; more;) {
      const answer = await tasks.releaseSuccessors(digest, stopped.splice(0), awaited);
      await release(answer);
      ({ more } = answer);
    }
  }

  /** Cancels the tree. Resolves to one of its tasks that has not stopped. */
  async #stop(tree: ReplacedTree): Promise<string | undefined> {
    const { tasks, trees } = this.#deps;
    const run = runOfTop(tree.top);
    const isTop = (id: string): boolean => (run === undefined ? id === tree.top : splitTaskId(id).run === run);
    const own = new Set<string>();
    for (const some of inBatches(await trees.cancelReplaced(tree), BATCH)) {
      const found = await tasks.findTreeTasks(some.map(({ id }) => id));
      // The root may have other cancelled subtrees.
      const ofTree = found.filter(({ id, path }) => isTop(id) || path.some(isTop));
      const stopped = await waitForAll(ofTree.map((task) => this.#hasStopped(task)));
      if (stopped.includes(false)) return ofTree[stopped.indexOf(false)]!.id;
      for (const { id } of ofTree) own.add(id);
    }
    // This is read last, because a handler may register compensation until it returns.
    const members = await membersOf(tasks, tree.root);
    return members.find(({ id, status, parent = '' }) => hasUndoKey(id) && !isFinal(status) && own.has(parent))?.id;
  }

  async #hasStopped({ id, status, attempt }: TreeTask): Promise<boolean> {
    if (!isFinal(status)) return false;
    return attempt === 0 || !(await this.#deps.tasks.isStopping(id));
  }
}
