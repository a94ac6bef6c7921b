// client.coordination: barriers between agents, and work that is split, joined and merged. Patterns offer the same in
// YAML.

import { InvalidInput } from '../../../base/errors/errors.js';
import { checkJson } from '../../../base/json/encode.js';
import { joinTaskId } from '../../../base/names.js';
import { checkOptions } from '../../../base/validation/options.js';
import type { RunHandle } from '../../../core/tasks/client.js';
import type { FailureRule, RunSpec } from '../../../core/tasks/contract.js';
import { MERGES, type Merge } from '../../automation/patterns/contract.js';
import { merge } from '../../automation/patterns/merge.js';
import type { SyncHost } from './ports.js';
import { type SyncDeps, type SyncOptions, sync } from './sync.js';

export type { SyncOptions };

export interface SplitOptions {
  /** The capability of a join task, which reads the results of all parts with context.dependencies(). */
  readonly join?: string;
  /** The input of the join task. */
  readonly input?: unknown;
  /** What happens to the join task if a part fails: 'fail' (default), 'skip' or 'continue'. */
  readonly onFailure?: FailureRule;
}

export interface Split {
  /** The id of the run. */
  readonly run: string;
  /** The ids of the parts, in the order of their inputs. */
  readonly parts: readonly string[];
  /** The id of the join task. */
  readonly join?: string;
}

interface CoordinationDeps extends SyncDeps {
  readonly run: (spec: RunSpec) => Promise<RunHandle>;
}

const MAX_PARTS = 10_000;

/** Barriers, and splitting and merging work, as `client.coordination`. See docs/guides/patterns.md. */
export class Coordination {
  readonly #instance: SyncHost;
  readonly #parts: CoordinationDeps;

  /** Use client.coordination. */
  constructor(instance: SyncHost, parts: CoordinationDeps) {
    this.#instance = instance;
    this.#parts = parts;
  }

  /**
   * Arrives at a sync point (a barrier), and waits until enough parties have arrived. Resolves to those parties, or to
   * undefined if too few arrived in time. A name can be reused: each party's next call belongs to the next round.
   */
  sync(name: string, options: SyncOptions): Promise<readonly string[] | undefined> {
    return sync(this.#instance, this.#parts, name, options);
  }

  /** Submits one run with a task for each input. With `join`, the run also has a task that waits for all the others. */
  async split(capability: string, inputs: readonly unknown[], options: SplitOptions = {}): Promise<Split> {
    checkOptions('coordination.split', options, { join: true, input: true, onFailure: true });
    if (!Array.isArray(inputs) || inputs.length === 0 || inputs.length > MAX_PARTS)
      throw InvalidInput('The argument of split()', `the inputs must be an array of 1 to ${MAX_PARTS} items`);
    const { join, input = {}, onFailure = 'fail' } = options;
    const parts = inputs.map((parameters, i) => ({ key: `part-${i + 1}`, capability, parameters }));
    const joining = { key: 'join', capability: join, parameters: input, after: parts.map(({ key }) => key) };
    const tasks = [...parts, ...(join === undefined ? [] : [{ ...joining, on_failure: onFailure }])];
    checkJson({ tasks }, 'The run');
    const call = { name: 'coordination.split', content: tasks, by: this.#parts.identity, target: capability };
    const named = tasks.map((task, i) => ({ ...task, step: i < parts.length ? `${capability} ${i + 1}` : 'join' }));
    const run = await this.#parts.calls.once(call, async ({ key }) => {
      const { id } = await this.#parts.run({
        tasks: named,
        ...(key !== undefined && { idempotency_key: key }),
      } as RunSpec);
      const { emitter } = this.#instance;
      emitter.emit('coordination.split.created', { run: id, capability, parts: parts.length });
      if (join !== undefined)
        emitter.emit('coordination.join.created', { run: id, task: joinTaskId(id, joining.key), capability: join });
      return id;
    });
    const ids = parts.map(({ key }) => joinTaskId(run, key));
    return join === undefined ? { run, parts: ids } : { run, parts: ids, join: joinTaskId(run, joining.key) };
  }

  /** Merges several results into one like merge(), and emits an event. */
  merge(results: readonly unknown[], how: Merge = 'combine'): unknown {
    if (!MERGES.includes(how)) throw InvalidInput('The merge strategy', `it must be one of ${MERGES.join(', ')}`);
    const merged = merge(results, how);
    this.#instance.emitter.emit('coordination.merge.completed', { strategy: how, results: results.length });
    return merged;
  }
}
