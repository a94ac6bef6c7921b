// Reads the tasks above dead tasks, which may have expired and left only a history or a dead letter.

import { joinTaskId, splitTaskId } from '../../../base/names.js';
import type { DeadLetter, LetterEdit } from '../../queue/dead-letters/contract.js';
import { deadLetterIdOf } from '../../queue/dead-letters/message.js';
import { hasUndoKey } from '../../queue/task/rules/of-workflow.js';
import type { CoreStores } from '../../stores.js';
import { type HistorySummary, summarizeHistory } from '../../workflows/histories/history-summary.js';
import { isFinal, type Task, type TaskMessage } from '../contract.js';
import { eachTask } from '../views/list.js';
import { adoptersAmong } from './client-waits.js';

export type { Awaited } from '../../workflows/histories/history-summary.js';
export type AncestryStores = Pick<CoreStores, 'tasks' | 'workflows' | 'letters' | 'turns'>;

export interface Member {
  readonly id: string;
  /** 'deleted': nothing is left from which the task could run again. */
  readonly status: Task['status'] | 'deleted';
  readonly task: Task | undefined;
  /** Read only if the task has expired. */
  readonly letter: DeadLetter | undefined;
  readonly history: HistorySummary | undefined;
}

/** The id of its dead letter, if it is dead. */
export const letterIdOf = ({ id, status, task, letter }: Member): string | undefined =>
  status === 'dead' && task?.deaths ? deadLetterIdOf(id, task.deaths) : letter?.id;

/** False if later edits have reverted the earlier ones. */
export const changesInput = (edits: readonly LetterEdit[] = []): boolean => edits[0]?.before !== edits.at(-1)?.after;

/** What depends on a failed task within its run. */
export interface Dependents {
  /** The tasks that end with it, the nearest first. */
  readonly fallen: readonly string[];
  /** The tasks that run without it, or without one of `fallen`. */
  readonly continuing: readonly string[];
}

/** By task: its direct dependents. */
type Edges = ReadonlyMap<string, readonly { readonly id: string; readonly continues: boolean }[]>;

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
  readonly #edges = new Map<string, { readonly total: number; readonly edges: Promise<Edges> }>();

  constructor(stores: AncestryStores) {
    this.stores = stores;
  }

  member(id: string): Promise<Member> {
    return this.#reading.getOrInsertComputed(id, () => this.#read(id).finally(() => this.#reading.delete(id)));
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

  /** Whether its input was edited, and its code has yet to run with that input. */
  async hasUnreadEdit(member: Member): Promise<boolean> {
    const { tasks, letters } = this.stores;
    const { id, task, history } = member;
    const letter = letterIdOf(member);
    if (letter !== undefined) return changesInput((await letters.edited([letter])).get(letter)?.edits);
    if (!task?.deaths || isFinal(task.status)) return false;
    const replayed = deadLetterIdOf(id, task.deaths);
    const { edited_in: editedIn } = JSON.parse((await tasks.body(id)) ?? '{}') as Partial<TaskMessage>;
    return editedIn === replayed && history?.editedIn !== replayed;
  }

  /** Whether the dependents of a task at the top of its tree are irrelevant, so that its run need not be read. */
  async isIndependent(id: string): Promise<boolean> {
    const { run } = splitTaskId(id);
    return run !== id && (await this.stores.tasks.neverContinues(run)) && (await this.adopters(id)).length === 0;
  }

  async dependents(id: string): Promise<Dependents> {
    const edges = await this.#edgesOf(splitTaskId(id).run);
    const [ended, continuing] = [new Set([id]), new Set<string>()];
    for (const each of ended)
      for (const dependent of edges.get(each) ?? []) (dependent.continues ? continuing : ended).add(dependent.id);
    return { fallen: [...ended].slice(1), continuing: [...continuing] };
  }

  /** The tasks that have submitted this one without becoming its parent, and have waited for a part of its run. */
  async adopters(id: string, targets?: readonly string[]): Promise<string[]> {
    const runs = new Set([id, splitTaskId(id).run]);
    const readers = await Promise.all([...runs].map((run) => this.stores.tasks.readers(run)));
    return adoptersAmong(readers.flat(), targets);
  }

  async #edgesOf(run: string): Promise<Edges> {
    const total = (await this.stores.tasks.findRun(run))?.total ?? 0;
    if (total < 2) return new Map();
    if (this.#edges.size >= MAX_SUMMARIES) this.#edges.clear();
    if (this.#edges.get(run)?.total !== total) this.#edges.set(run, { total, edges: this.#readEdges(run) });
    return this.#edges.get(run)!.edges;
  }

  async #readEdges(run: string): Promise<Edges> {
    const edges = new Map<string, { id: string; continues: boolean }[]>();
    const tasks = eachTask(this.stores.tasks, { run, outline: true, limit: Number.POSITIVE_INFINITY });
    // A workflow that is replayed after its compensation repeats what was undone.
    for await (const { id, after } of tasks)
      for (const { task, on_failure: rule } of hasUndoKey(id) ? [] : after)
        edges.getOrInsert(joinTaskId(run, task), []).push({ id, continues: rule === 'continue' });
    return edges;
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
