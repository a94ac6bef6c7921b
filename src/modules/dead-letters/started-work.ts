// Follows the work of one canary: its task, and then the tasks that this has started without waiting for them.
import { propertyOf } from '../../base/errors/record.js';
import { DELIVERY_CAPABILITY } from '../../core/ports/reserved-names.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { membersOf } from '../../core/queue/graph/cancellation/members.js';
import { rootOfTask } from '../../core/queue/task/lineage.js';
import type { TreeTask } from '../../core/queue/task/lookup.js';
import { hasUndoKey } from '../../core/queue/task/rules/of-workflow.js';
import { APPROVAL } from '../../core/queue/task/rules/reserved-keys.js';
import { isFinal, type TaskOutcome } from '../../core/tasks/contract.js';
import { Ancestry } from '../../core/tasks/replay/ancestry.js';
import { findSupersededTask } from '../../core/tasks/replay/superseded.js';
import type { LetterDeps } from './find.js';

/** How many waiting tasks of a canary are checked for an approval. */
const MAX_CHECKED = 100;

export class StartedWork {
  readonly #deps: LetterDeps;
  readonly #letter: DeadLetter;
  /** The task or run that is awaited, together with its descendants. */
  #top: string;

  constructor(deps: LetterDeps, letter: DeadLetter, task: string) {
    this.#deps = deps;
    this.#letter = letter;
    this.#top = task;
  }

  /** Resolves to the first failure that no caller has handled, or to undefined once all of the work has ended. */
  async failure(): Promise<TaskOutcome | undefined> {
    let outcome = await this.#outcome(this.#top);
    // The work of a trigger is a new tree.
    const isDelivery = this.#letter.capability === DELIVERY_CAPABILITY;
    if (isDelivery && propertyOf(outcome.output, 'outcome') === 'started') {
      this.#top = String(propertyOf(outcome.output, 'task'));
      outcome = await this.#outcome(this.#top);
    }
    if (outcome.status !== 'completed') return outcome;

    const ancestry = new Ancestry(this.#deps);
    const diedAt = Date.parse(this.#letter.died_at);
    const seen = new Set<string>();
    const isOpen = ({ id, status, submittedAt }: TreeTask): boolean =>
      !seen.has(id) && status !== 'completed' && status !== 'scheduled' && submittedAt >= diedAt;
    for (;;) {
      const open = (await this.#descendants()).filter(isOpen);
      if (open.length === 0) return undefined;
      for (const { id } of open) {
        seen.add(id);
        const end = await this.#outcome(id);
        if (end.status === 'dead' && (await findSupersededTask(ancestry, id)) === undefined) return end;
      }
    }
  }

  /** A task of this work that waits for an approval, if any. */
  async awaitingApproval(): Promise<string | undefined> {
    const waiting = (await this.#descendants()).filter(({ status }) => !isFinal(status)).slice(0, MAX_CHECKED);
    const tasks = await Promise.all([this.#top, ...waiting.map(({ id }) => id)].map((id) => this.#deps.tasks.find(id)));
    return tasks.find((task) => task?.waiting_for.some((what) => what.startsWith(APPROVAL)))?.id;
  }

  /** Without compensation, and without detached tasks, which may last indefinitely. */
  async #descendants(): Promise<TreeTask[]> {
    const { tasks } = this.#deps;
    const top = await tasks.find(this.#top);
    if (top === undefined) return [];
    return (await membersOf(tasks, rootOfTask(top))).filter(({ id, path, detached, detachedAncestor }) => {
      if (!path.includes(top.id) || detached) return false;
      const below = [...path.slice(path.indexOf(top.id) + 1), id];
      return !below.some((each) => each === detachedAncestor || hasUndoKey(each));
    });
  }

  /** For a run, reports only whether it has completed. */
  async #outcome(id: string): Promise<TaskOutcome> {
    const { outcomes } = this.#deps;
    try {
      return await outcomes.wait(id);
    } catch (error) {
      if (propertyOf(error, 'code') !== 'INVALID_INPUT') throw error;
      const { status } = await outcomes.waitForRun(id);
      return { id, status: status === 'completed' ? status : 'dead', attempt: 0 };
    }
  }
}
