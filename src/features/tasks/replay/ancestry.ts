// Reads the tasks above dead tasks, which may have expired and left only a history or a dead letter.
import type { DeadLetter } from '../../dead-letters/contract.js';
import type { Stores } from '../../stores.js';
import { type HistorySummary, summarizeHistory } from '../../workflows/history-summary.js';
import { deadLetterIdOf } from '../attempts/dead-letter.js';
import type { Task } from '../contract.js';

export type { Awaited } from '../../workflows/history-summary.js';
export type AncestryStores = Pick<Stores, 'tasks' | 'workflows' | 'letters' | 'conversations'>;

export interface Member {
  readonly id: string;
  /** 'deleted': nothing is left from which the task could run again. */
  readonly status: Task['status'] | 'deleted';
  readonly task: Task | undefined;
  /** Read only if the task has expired. */
  readonly letter: DeadLetter | undefined;
  readonly history: HistorySummary | undefined;
}

const MAX_SUMMARIES = 1000;
const ENDED_AS: Partial<Record<string, Task['status']>> = {
  completed: 'completed',
  cancelled: 'cancelled',
  failed: 'dead',
};

/** Results are current: concurrent calls share their reads, and a history is read again whenever it has grown. */
export class Ancestry {
  readonly stores: AncestryStores;
  readonly #reading = new Map<string, Promise<Member>>();
  readonly #summaries = new Map<string, { readonly version: string; readonly summary: HistorySummary }>();

  constructor(stores: AncestryStores) {
    this.stores = stores;
  }

  member(id: string): Promise<Member> {
    const reading = this.#reading.get(id) ?? this.#read(id).finally(() => this.#reading.delete(id));
    this.#reading.set(id, reading);
    return reading;
  }

  /** A dead task is on the list of unpublished dead letters or in their index, until it is replayed or discarded. */
  async isDiscarded({ id, task }: Member): Promise<boolean> {
    if (task?.status !== 'dead' || task.deaths === undefined || task.reason?.startsWith('dependency_')) return false;
    const { tasks, letters } = this.stores;
    if ((await tasks.unpublishedDeadLetters([id])).length > 0) return false;
    if ((await letters.find(deadLetterIdOf(id, task.deaths))) !== undefined) return false;
    const now = await tasks.find(id);
    return now?.status === 'dead' && now.deaths === task.deaths && now.retired_by === undefined;
  }

  async #read(id: string): Promise<Member> {
    const { tasks, workflows, letters } = this.stores;
    // In this order, so that the history is complete unless the task is running or has begun another attempt.
    const task = await tasks.find(id);
    const stored = await workflows.find(id);
    const letter = task ? undefined : await letters.find(deadLetterIdOf(id, stored?.ended?.death ?? 1));
    const statusOfHistory = stored && (ENDED_AS[stored.ended?.as ?? stored.status] ?? 'suspended');
    const status = task?.status ?? (letter ? 'dead' : statusOfHistory) ?? 'deleted';
    if (stored === undefined) return { id, status, task, letter, history: undefined };
    const version = `${stored.startedAt} ${stored.entries}`;
    const known = this.#summaries.get(id);
    const summary = known?.version === version ? known.summary : await summarizeHistory(workflows, stored);
    if (this.#summaries.size >= MAX_SUMMARIES) this.#summaries.clear();
    this.#summaries.set(id, { version, summary });
    return { id, status, task, letter, history: summary };
  }
}
