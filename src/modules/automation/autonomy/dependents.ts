// Tracks the tasks that depend on a decision: the ancestors of its task, and tasks that opened or await a vote.
import { splitTaskId } from '../../../base/names.js';
import type { EventData } from '../../../core/messaging/events/parse-event.js';

/** Beyond this number, the oldest links are dropped. */
const MAX_LINKS = 100_000;
export const VOTE = '#vote:';

/** Kept in memory: storing the links would cost a write per subtask, and few subtasks ever need a person. */
export class Dependents {
  /** By id of a task or run, or by `#vote:<id>`. */
  readonly #links = new Map<string, readonly string[]>();

  /** Records the links implied by an event. */
  record(event: string, data: () => EventData): void {
    if (event === 'task.submitted') this.#link(data().task, data().parent);
    else if (event === 'run.submitted') this.#link(data().run, data().parent);
    else if (event === 'vote.opened') this.#link(`${VOTE}${data().vote}`, data().task);
    else if (event === 'task.suspended')
      for (const target of String(data().waiting_for).split(/[\s,]+/))
        if (target.startsWith(VOTE)) this.#link(target, data().task);
  }

  /** Returns the id and all of its direct and transitive dependents. */
  including(id: string): readonly string[] {
    const found = new Set([id]);
    for (const each of found) {
      const ofRun = each.startsWith(VOTE) ? undefined : this.#links.get(splitTaskId(each).run);
      for (const dependent of [...(this.#links.get(each) ?? []), ...(ofRun ?? [])]) found.add(dependent);
    }
    return [...found];
  }

  forget(id: string): void {
    this.#links.delete(id);
  }

  #link(id: unknown, dependent: unknown): void {
    if (typeof id !== 'string' || typeof dependent !== 'string') return;
    const known = this.#links.get(id) ?? [];
    if (!known.includes(dependent)) this.#links.set(id, [...known, dependent]);
    if (this.#links.size > MAX_LINKS) this.#links.delete(this.#links.keys().next().value!);
  }
}
