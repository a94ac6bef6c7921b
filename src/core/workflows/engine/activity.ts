// The activity of a workflow, for display: its steps in progress and the agents involved. It is stored with the next
// write.
import type { Cancel } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import { isInternal, type StepEntry, type WaitEntry } from '../histories/history.js';
import type { Change, ShownWait } from '../histories/store.js';
import type { History } from './history.js';

/** A step that runs for this long is shown without waiting for the next write. */
const SHOW_AFTER_MS = 250;
export const MAX_NAMED = 100;
const MAX_AGENTS = 100;

export class Activity {
  readonly #instance: CoreInstance;
  readonly #history: History;
  readonly #onError: (error: unknown) => void;
  /** By step, in start order: its start time, or its wait. */
  readonly #steps = new Map<string, number | WaitEntry>();
  readonly #agents: Set<string>;
  /** Shown between two steps. */
  #last: readonly [name: string, since: number] | undefined;
  #cancelTimer: Cancel | undefined;

  constructor(instance: CoreInstance, history: History, onError: (error: unknown) => void) {
    this.#instance = instance;
    this.#history = history;
    this.#onError = onError;
    this.#agents = new Set(history.workflow.agents);
  }

  /** `what`: the start time of the step, or its wait. */
  began(name: string, what: number | WaitEntry): void {
    if (isInternal(name)) return;
    this.#steps.set(name, what);
    const { doing, waits = {} } = this.#history.workflow;
    if (Object.hasOwn(doing, name) && Object.hasOwn(waits, name)) return;
    this.#cancelTimer ??= this.#instance.ports.clock.after(SHOW_AFTER_MS, () => this.flush());
  }

  ended({ name, agent, at = 0, ms = 0 }: StepEntry): void {
    if (isInternal(name)) return;
    this.#steps.delete(name);
    this.#last = [name, at - ms];
    if (agent !== undefined && this.#agents.size < MAX_AGENTS) this.#agents.add(agent);
  }

  /** Writes any pending changes. */
  flush(): void {
    if (this.#cancelTimer !== undefined) this.#history.append([]).catch(this.#onError);
    this.stop();
  }

  stop(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  fields(): NonNullable<Change['set']> {
    this.stop();
    const { workflow } = this.#history;
    const doing: (readonly [string, number])[] = [];
    const waits: [string, ShownWait][] = [];
    for (const [name, what] of this.#steps) {
      if (typeof what !== 'number' && what.for !== 'step') {
        const { for: kind, target, inbox, until } = what;
        waits.push([name, { kind, task: kind === 'task' ? target : undefined, inbox, until }]);
      }
      if (doing.push([name, typeof what === 'number' ? what : what.at]) === MAX_NAMED) break;
    }
    if (doing.length === 0 && this.#last !== undefined) doing.push(this.#last);
    const hasNoWaits = waits.length === 0 && workflow.waits !== undefined && Object.keys(workflow.waits).length === 0;
    return {
      ...(doing.length > 0 && { doing: byName(doing) }),
      ...(doing.length > 0 && !hasNoWaits && { waits: byName(waits) }),
      ...(this.#agents.size > workflow.agents.length && { agents: [...this.#agents] }),
    };
  }
}

/** Object.fromEntries() would make V8 build a hidden class for each name, in every write of a fan-out. */
function byName<T>(entries: readonly (readonly [string, T])[]): Record<string, T> {
  const record: Record<string, T> = Object.create(null);
  for (const [name, value] of entries) record[name] = value;
  return record;
}
