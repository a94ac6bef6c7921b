// Selects the events of one tree. Only readers that follow a tree pay for it: most events do not name their root, so
// the filter asks the tree's index about the runs that it has not seen, once per batch of events. The index is written
// with each task, before any of its events, so the order in which events arrive does not matter.
import { untilStored } from '../../base/async/retry-call.js';
import type { FailureEmitter } from '../../base/async/service.js';
import { splitTaskId, TASK_ID_PATTERN } from '../../base/names.js';
import type { Clock } from '../../base/time/clock.js';
import type { TaskStore } from '../stores.js';
import { findRoot } from './views/list.js';

const MAX_REMEMBERED = 20_000;

type Content = Readonly<Record<string, unknown>>;

export interface TreeFilterDeps {
  readonly ports: { readonly tasks: Pick<TaskStore, 'find' | 'page' | 'runsInTree'>; readonly clock: Clock };
  readonly emitter: FailureEmitter;
}

export class TreeFilter {
  readonly #deps: TreeFilterDeps;
  readonly #root: string;
  /** By run: whether it belongs to the tree. */
  readonly #known = new Map<string, boolean>();

  /** `id`: any task or run of the tree. Rejects with STORE_UNAVAILABLE. */
  static async of(deps: TreeFilterDeps, id: string): Promise<TreeFilter> {
    return new TreeFilter(deps, await findRoot(deps.ports.tasks, id));
  }

  private constructor(deps: TreeFilterDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
  }

  /**
   * For each event, whether it belongs to the tree. Waits while the store is unavailable, and rejects with
   * STORE_UNAVAILABLE only once `isOver` returns true. Calls must not overlap.
   */
  async test(events: readonly Content[], isOver: () => boolean): Promise<boolean[]> {
    const { ports, emitter } = this.#deps;
    const root = this.#root;
    if (this.#known.size > MAX_REMEMBERED) this.#known.clear();
    const runs = events.map((event) => (typeof event.root === 'string' ? undefined : runOf(event)));
    const unknown = [...new Set(runs)].filter((run) => run !== undefined).filter((run) => !this.#known.has(run));
    if (unknown.length > 0) {
      const retries = { what: 'follow a tree', clock: ports.clock, emitter, isOver };
      const members = new Set(await untilStored(retries, () => ports.tasks.runsInTree(root, unknown)));
      for (const run of unknown) this.#known.set(run, run === root || members.has(run));
    }
    return runs.map((run, i) => (run === undefined ? events[i]!.root === root : this.#known.get(run) === true));
  }
}

function runOf({ task, workflow, run }: Content): string | undefined {
  const id = task ?? workflow ?? run;
  return typeof id === 'string' && TASK_ID_PATTERN.test(id) ? splitTaskId(id).run : undefined;
}
