// The WorkflowStore in memory. All clients of one world share it.

import { chronologicalKey } from '../../../base/paging.js';
import type { Clock } from '../../../base/time/clock.js';
import { applyChange, countOf, isOver, type KeptWorkflow } from './rules.js';
import {
  type Change,
  FIRST_CHECK_MS,
  type ListPlace,
  type StoredEntry,
  type StoredWorkflow,
  type WorkflowQuery,
  type WorkflowStore,
  type Written,
} from './store.js';

const CHECK_MS = 60_000;

export class MemoryWorkflowStore implements WorkflowStore {
  readonly #clock: Clock;
  readonly #workflows = new Map<string, KeptWorkflow & { readonly log: StoredEntry[]; readonly keys: Set<string> }>();
  readonly #checkTimes = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async write(id: string, change: Change): Promise<Written> {
    const before = this.#workflows.get(id);
    const now = this.#clock.now();
    const { once, forgets = [], checkInMs = Number.POSITIVE_INFINITY } = change;
    const keys = before?.keys ?? new Set<string>();
    const isRepeated = once !== undefined && keys.has(once);
    const { answer, kept, entries = [] } = applyChange(id, before, structuredClone(change), now, isRepeated);
    if (kept === undefined) return structuredClone(answer);
    const log = before?.log ?? [];
    for (const text of entries) log.push({ number: log.length + 1, at: now, text });
    for (const key of forgets) keys.delete(key);
    if (once !== undefined) keys.add(once);
    this.#workflows.set(id, { ...kept, log, keys });
    this.#checkTimes.set(id, Math.min(this.#checkTimes.get(id) ?? now + FIRST_CHECK_MS, now + checkInMs));
    return structuredClone(answer);
  }

  async find(id: string): Promise<StoredWorkflow | undefined> {
    return structuredClone(this.#workflows.get(id)?.workflow);
  }

  async findMany(ids: readonly string[]): Promise<readonly StoredWorkflow[]> {
    return ids.flatMap((id) => structuredClone(this.#workflows.get(id)?.workflow) ?? []);
  }

  async log(id: string, after: number, limit: number): Promise<readonly StoredEntry[]> {
    return (this.#workflows.get(id)?.log ?? []).slice(after, after + limit);
  }

  async list({ type, after, limit }: WorkflowQuery): ReturnType<WorkflowStore['list']> {
    const placeOf = ({ id, startedAt }: StoredWorkflow): string => chronologicalKey({ id, openedAt: startedAt });
    const found = this.#listed()
      .filter(
        (each) => (type === undefined || each.type === type) && (!after || placeOf(each) < chronologicalKey(after)),
      )
      .sort((a, b) => (placeOf(a) > placeOf(b) ? -1 : 1));
    const some = structuredClone(found.slice(0, limit));
    const last = some.at(-1);
    return found.length > limit ? { found: some, next: { id: last!.id, openedAt: last!.startedAt } } : { found: some };
  }

  async underway(): Promise<ReadonlyMap<string, number>> {
    return countOf(this.#listed().flatMap(({ status, type }) => (isOver(status) ? [] : [type])));
  }

  async unfinished(): Promise<readonly ListPlace[]> {
    return this.#listed().flatMap(({ id, status, startedAt }) => (isOver(status) ? [] : { id, openedAt: startedAt }));
  }

  #listed(): StoredWorkflow[] {
    return [...this.#workflows.values()].flatMap(({ workflow }) => (workflow.isHidden === true ? [] : [workflow]));
  }

  async due(limit: number): Promise<readonly StoredWorkflow[]> {
    const now = this.#clock.now();
    const due = [...this.#checkTimes].filter(([, at]) => at <= now).sort((a, b) => a[1] - b[1]);
    return due.slice(0, limit).map(([id]) => {
      this.#checkTimes.set(id, now + CHECK_MS);
      return structuredClone(this.#workflows.get(id)!.workflow);
    });
  }

  async *scan(): ReturnType<WorkflowStore['scan']> {
    const all = [...this.#checkTimes].map(([id, checkAt]) => ({
      workflow: this.#workflows.get(id)!.workflow,
      checkAt,
    }));
    yield structuredClone(all);
  }

  async scheduleCheck(id: string, at: number): Promise<void> {
    if (this.#checkTimes.has(id)) this.#checkTimes.set(id, at);
  }

  async delete(id: string, startedAt?: number): Promise<void> {
    if (startedAt !== undefined && this.#workflows.get(id)?.workflow.startedAt !== startedAt) return;
    this.#workflows.delete(id);
    this.#checkTimes.delete(id);
  }
}
