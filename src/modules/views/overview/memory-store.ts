// The OverviewStore in memory.

import { isSuspect } from '../../../core/queue/admission/memory/suspects.js';
import type { MemoryLetterWorld } from '../../../core/queue/dead-letters/memory-store.js';
import type { MemoryTaskWorld } from '../../../core/queue/tasks/memory/store.js';
import { waitingForApproval } from '../../../core/queue/tasks/memory/views.js';
import { SUSPECTS } from '../../../core/queue/tasks/rules/suspects.js';
import { CHANGED_CODE_ERRORS } from '../../../core/queue/tasks/rules/verdict.js';
import { WAIT_NOTE } from '../../../core/queue/tasks/rules/wait-note.js';
import { type Deferred, type DeferredGroup, joinGroups } from './deferred.js';
import type { CrashingTask, LetterAt, OverviewStore, QuietAttempt, Running } from './store.js';

export class MemoryOverviewStore implements OverviewStore {
  readonly #tasks: MemoryTaskWorld;
  readonly #letters: MemoryLetterWorld;

  constructor(tasks: MemoryTaskWorld, letters: MemoryLetterWorld) {
    this.#tasks = tasks;
    this.#letters = letters;
  }

  async server(): Promise<undefined> {
    return undefined;
  }

  async memory(): Promise<undefined> {
    return undefined;
  }

  async recordMemory(): Promise<boolean> {
    return false;
  }

  /** API keys are stored only in Redis. */
  async keyLabel(): Promise<undefined> {
    return undefined;
  }

  async countDeferred(): Promise<Deferred> {
    this.#tasks.checkAvailable();
    const { tasks, timers, ready } = this.#tasks.model;
    const groups: DeferredGroup[] = [];
    for (const id of [timers, ...ready].flatMap((index) => [...index.keys()])) {
      const { task, state, error, dueAt = 0, suspendedAt = 0 } = tasks.get(id)!;
      if (error === undefined || !CHANGED_CODE_ERRORS.includes(error.code)) continue;
      if (state === 'retrying' || (state === 'ready' && dueAt > suspendedAt))
        groups.push({ capability: task.capability, count: 1, example: id, error });
    }
    return { groups: joinGroups(groups), isMore: false };
  }

  async running(instances: readonly string[], before: number): Promise<Running> {
    this.#tasks.checkAvailable();
    const { tasks, held } = this.#tasks.model;
    const counts = new Map<string, number>();
    const quiet: QuietAttempt[] = [];
    for (const id of instances.flatMap((instance) => [...(held.get(instance) ?? [])])) {
      const { task, holder, startedAt = 0, activeAt = 0, progress } = tasks.get(id)!;
      counts.set(task.capability, (counts.get(task.capability) ?? 0) + 1);
      const isWaiting = progress?.note?.startsWith(WAIT_NOTE) && activeAt >= startedAt;
      const since = Math.max(startedAt, activeAt);
      if (task.timeoutMs === undefined && !isWaiting && since <= before)
        quiet.push({ id, capability: task.capability, instance: holder!, since });
    }
    return { counts, held: new Map(instances.map((instance) => [instance, held.get(instance)?.size ?? 0])), quiet };
  }

  async crashing(minLostAlone: number): Promise<readonly CrashingTask[]> {
    this.#tasks.checkAvailable();
    const { tasks, seats } = this.#tasks.model;
    const seated = new Set([...seats.values()].flat());
    return [...tasks.values()]
      .filter(({ task, withheldBy }) => withheldBy === SUSPECTS || seated.has(task.id))
      .filter((record) => record.finishedAt === undefined && isSuspect(record) && record.lostAlone! >= minLostAlone)
      .map(({ task, lost, lostAlone = 0 }) => ({ id: task.id, capability: task.capability, lost, lostAlone }));
  }

  async reservedSlots(capability: string): Promise<ReadonlyMap<string, number>> {
    this.#tasks.checkAvailable();
    const openings = [...(this.#tasks.model.openings.get(capability) ?? [])];
    return new Map(openings.flatMap(([agent, { slots, urgent }]) => (urgent > slots ? [[agent, urgent - slots]] : [])));
  }

  async lastLoss(): Promise<number> {
    return 0;
  }

  async countApprovals(): Promise<number> {
    this.#tasks.checkAvailable();
    return waitingForApproval(this.#tasks.model, Number.POSITIVE_INFINITY).tasks.length;
  }

  async newestLetters(limit: number): Promise<readonly LetterAt[]> {
    this.#tasks.checkAvailable();
    return [...this.#letters.letters.values()]
      .map(({ id, died_at }) => ({ id, diedAt: Date.parse(died_at) }))
      .sort((a, b) => b.diedAt - a.diedAt || (a.id < b.id ? 1 : -1))
      .slice(0, limit);
  }
}
