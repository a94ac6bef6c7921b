// Invariant: if Redis has returned to a state that is older than what PostgreSQL remembers, a task that is unfinished
// there runs only if PostgreSQL knows that it is still wanted. Any other may have ended, and becomes a dead letter,
// unless the erasure of its tenant has cancelled it.

import { errorRecord } from '../../../base/errors/record.js';
import { splitTaskId } from '../../../base/names.js';
import { partitionOf } from '../../../base/partitions.js';
import { ERASE_ACTION } from '../../../core/journal/chain.js';
import { HistoryDeleted } from '../../../core/ports/recovery/errors.js';
import type { Conclusion } from '../../../core/ports/recovery/store.js';
import type { TaskCursor } from '../../../core/queue/task/lookup.js';
import { undoneBy } from '../../../core/queue/task/rules/of-workflow.js';
import type { Task } from '../../../core/tasks/contract.js';
import { readProgress } from '../../../core/workflows/histories/read-progress.js';
import { isOver } from '../../../core/workflows/histories/rules.js';
import type { RecoveryHost } from './ports.js';

const UNFINISHED = ['running', 'suspended', 'blocked', 'scheduled', 'limited', 'retrying', 'ready', 'dispatched'];
const PAGE = 500;
const CONCURRENT = 50;
const ERASED: Conclusion = {
  status: 'cancelled',
  reason: 'cancelled_by_request',
  error: { code: 'CANCELLED_BY_REQUEST', message: 'Its tenant was erased.' },
};

/** Yields the number of tasks that it has checked. */
export async function* holdForgotten(
  instance: RecoveryHost,
  partition: number,
  intactUntil: number,
): AsyncGenerator<number> {
  const { tasks, recoveries } = instance.ports;
  const store = recoveries![partition]!;
  const forgottenUntil = await store.forgottenUntil();
  if (forgottenUntil <= intactUntil) return;
  const memory = new Memory(instance);
  const holdIfForgotten = async (task: Task): Promise<void> => {
    if (await memory.knows(task)) return;
    if (await memory.isErased(task)) return store.conclude(task.id, ERASED);
    const error = errorRecord(HistoryDeleted(task.id));
    await store.conclude(task.id, { status: 'dead', reason: 'not_retryable', error });
  };
  let from: TaskCursor | undefined;
  do {
    const page = await tasks.page({ states: UNFINISHED, outline: true, limit: PAGE }, from);
    const old = page.tasks.filter(
      ({ id, submitted_at }) => partitionOf(id) === partition && Date.parse(submitted_at) <= forgottenUntil,
    );
    while (old.length > 0) await Promise.all(old.splice(0, CONCURRENT).map(holdIfForgotten));
    yield page.tasks.length;
    from = page.next;
  } while (from !== undefined);
}

/** What PostgreSQL says about tasks. Many tasks share a run or a parent, so each is read once. */
class Memory {
  readonly #ports: RecoveryHost['ports'];

  constructor({ ports }: RecoveryHost) {
    this.#ports = ports;
  }

  /** Whether the task has a history, or a workflow with a history depends on it. Holding it would fail that workflow. */
  async knows({ id, run, parent }: Task): Promise<boolean> {
    const { workflows, tasks } = this.#ports;
    if ((await workflows.find(id)) !== undefined || (await this.#isOpen(run))) return true;
    if (parent === undefined) return false;
    const awaited = await this.#awaitedBy(parent);
    if (awaited === undefined) {
      const above = await tasks.find(parent);
      return above !== undefined && above.finished_at === undefined && this.knows(above);
    }
    if (awaited.has(id) || awaited.has(run)) return true;
    const isInRunOfParent = run === splitTaskId(parent).run;
    return isInRunOfParent && undoneBy(JSON.parse((await tasks.body(id)) ?? '{}').parameters) === parent;
  }

  async isErased({ tenant, submitted_at }: Task): Promise<boolean> {
    return tenant !== undefined && Date.parse(submitted_at) <= (await this.#erasedAt(tenant));
  }

  /** 0: never. */
  readonly #erasedAt = cached(async (tenant) => {
    const entries = await this.#ports.journal.read({ limit: PAGE, filter: { action: ERASE_ACTION, object: tenant } });
    const latest = entries.findLast(({ object, outcome }) => object === tenant && outcome === 'done');
    return latest === undefined ? 0 : Date.parse(latest.at);
  });

  /** Whether a workflow of this run has not ended. A run is deleted as a whole. */
  readonly #isOpen = cached(async (run) => {
    const { workflows } = this.#ports;
    const histories = await workflows.findMany(await workflows.submissions!.inRuns([run]));
    return histories.some(({ status }) => !isOver(status));
  });

  /** undefined: the task has no history. */
  readonly #awaitedBy = cached(async (id) => {
    const { workflows } = this.#ports;
    const history = await workflows.find(id);
    if (history === undefined) return undefined;
    return new Set(Array.from((await readProgress(workflows, history)).waits.values(), ({ target }) => target));
  });
}

function cached<T>(read: (id: string) => Promise<T>): (id: string) => Promise<T> {
  const known = new Map<string, Promise<T>>();
  return (id) => known.getOrInsertComputed(id, read);
}
