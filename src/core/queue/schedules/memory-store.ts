// The ScheduleStore in memory. Schedules are part of the task model, since a schedule and its task change atomically.

import type { BudgetTerms } from '../budgets/contract.js';
import { openBudget } from '../budgets/open.js';
import type { MemoryTaskWorld } from '../tasks/memory/store.js';
import type { NewTask, SubmitContext } from '../tasks/store-types.js';
import type { FireAnswer, ScheduleStep, ScheduleStore, StoredSchedule } from './store.js';

export class MemoryScheduleStore implements ScheduleStore {
  readonly #world: MemoryTaskWorld;

  constructor(world: MemoryTaskWorld) {
    this.#world = world;
  }

  async put(...[spec, { anchorAt, nextAt }, replace]: Parameters<ScheduleStore['put']>) {
    return this.#world.carryOut({ do: 'putSchedule', ...structuredClone({ spec }), anchorAt, nextAt, replace });
  }

  async find(name: string): Promise<StoredSchedule | undefined> {
    this.#world.checkAvailable();
    return structuredClone(this.#world.model.schedules.get(name));
  }

  async list(): Promise<readonly StoredSchedule[]> {
    this.#world.checkAvailable();
    const all = structuredClone([...this.#world.model.schedules.values()]);
    return all.sort((a, b) => (a.spec.name < b.spec.name ? -1 : 1));
  }

  async remove(name: string): Promise<boolean> {
    return this.#world.carryOut({ do: 'changeSchedule', name, change: 'remove' });
  }

  async pause(name: string): Promise<boolean> {
    return this.#world.carryOut({ do: 'changeSchedule', name, change: 'pause' });
  }

  async resume(name: string, nextAt: number | undefined): Promise<boolean> {
    return this.#world.carryOut({
      do: 'changeSchedule',
      name,
      change: 'resume',
      nextAt,
    });
  }

  async due(limit: number): ReturnType<ScheduleStore['due']> {
    const names = this.#world.carryOut({ do: 'dueSchedules', limit });
    const { model } = this.#world;
    return { now: model.now, schedules: names.map((name) => structuredClone(model.schedules.get(name)!)) };
  }

  async postpone(name: string, ms: number): Promise<void> {
    this.#world.carryOut({ do: 'postponeSchedule', name, ms });
  }

  async track(name: string, id: string): Promise<void> {
    this.#world.carryOut({ do: 'trackScheduled', name, id });
  }

  async skip(step: ScheduleStep): Promise<'skipped' | 'stale'> {
    return this.#world.carryOut({ do: 'fireSchedule', step }).outcome === 'stale' ? 'stale' : 'skipped';
  }

  async fire(
    step: ScheduleStep,
    task: NewTask,
    context: SubmitContext,
    digest: string,
    budget: BudgetTerms = {},
  ): Promise<FireAnswer> {
    const answer = this.#world.carryOut({ do: 'fireSchedule', step, ...structuredClone({ task, context }), digest });
    // The memory store opens it synchronously, so no agent can claim the task first.
    if (answer.outcome === 'fired') await openBudget(this.#world.budgets, task.id, budget);
    return answer;
  }

  async now(): Promise<number> {
    return this.#world.now();
  }
}
