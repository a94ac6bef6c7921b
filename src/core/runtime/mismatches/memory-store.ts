// The MismatchStore in memory. All clients of one world share it.
import type { Clock } from '../../../base/time/clock.js';
import {
  KEPT_MS,
  MAX_TYPES,
  MAX_WORKFLOWS,
  MISSING_KEPT_MS,
  type MismatchedType,
  type MismatchedWorkflow,
  type MismatchStore,
  type MissingVersion,
} from './store.js';

export class MemoryMismatchStore implements MismatchStore {
  readonly #clock: Clock;
  /** By type and id, the latest last. */
  readonly #types = new Map<string, Map<string, MismatchedWorkflow & { readonly at: number }>>();
  #missing = { versions: [] as readonly MissingVersion[], until: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async add(workflow: MismatchedWorkflow): Promise<void> {
    const { id, type } = workflow;
    const workflows = this.#types.get(type) ?? new Map();
    const steps = { ...workflow.steps, ...workflows.get(id)?.steps };
    setLatest(workflows, id, { ...workflow, steps, at: this.#clock.now() }, MAX_WORKFLOWS);
    setLatest(this.#types, type, workflows, MAX_TYPES);
  }

  async recent(): Promise<readonly MismatchedType[]> {
    return [...this.#types].flatMap(([type, workflows]) => {
      const recent = [...workflows.values()].filter(({ at }) => at > this.#clock.now() - KEPT_MS);
      const latest = recent.at(-1);
      if (latest === undefined) return [];
      return [{ type, count: recent.length, example: latest.id, steps: latest.steps, at: latest.at }];
    });
  }

  async setMissing(versions: readonly MissingVersion[]): Promise<void> {
    this.#missing = { versions, until: this.#clock.now() + MISSING_KEPT_MS };
  }

  async missing(): Promise<readonly MissingVersion[]> {
    return this.#clock.now() < this.#missing.until ? this.#missing.versions : [];
  }

  async erase(tenant: string): Promise<void> {
    for (const workflows of this.#types.values())
      for (const [id, workflow] of workflows) if (workflow.tenant === tenant) workflows.delete(id);
  }
}

/** Puts an entry last, and drops the first if there are more than `max`. */
function setLatest<Value>(map: Map<string, Value>, key: string, value: Value, max: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > max) map.delete(map.keys().next().value!);
}
