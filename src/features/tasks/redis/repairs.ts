// The repair methods of the Redis TaskStore, and script execution.
import type { Redis } from 'ioredis';
import { type Argument, type Reply, runScript, type Script } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { Keys } from '../../catalog.js';
import type { TaskState } from '../contract.js';
import { EPOCH } from '../keys.js';
import type {
  DataLossCheck,
  RecountAnswer,
  RecountRequest,
  RepairAnswer,
  RepairRequest,
  TaskRepair,
} from '../recovery/repair-store.js';
import type { TaskStore } from '../store.js';
import type { TaskCount } from '../store-types.js';
import { readApprovals } from './approvals.js';
import { TaskQueries } from './queries.js';
import { completeIndexes, reindex, setTenantsIndexed } from './reindex.js';
import { readyTasks } from './replies.js';
import { taskScript } from './scripts.js';

const scripts = {
  repair: taskScript('repair-task'),
  recount: taskScript('recount'),
  detectDataLoss: taskScript('detect-data-loss'),
  reconcile: taskScript('reconcile'),
  countTasks: taskScript('count-tasks'),
};

/** The number of tasks counted per call, which takes Redis far less than 50 ms. */
const COUNT_BATCH_SIZE = 1000;

export interface TaskStoreOptions {
  /** How long finished runs are retained, in ms. Default: 24 h. */
  readonly retentionMs?: number;
  /** Charges are stored in PostgreSQL, so a budget can be deleted with its tree. */
  readonly hasPostgres?: boolean;
  /** For tests: the time in ms that scripts use instead of the Redis clock. */
  readonly now?: () => number;
}

export class TaskRepairs extends TaskQueries implements TaskRepair {
  readonly #options: TaskStoreOptions;
  readonly #now: (() => number) | undefined;

  constructor(redis: Redis, keys: Keys, options: TaskStoreOptions) {
    super(redis, keys);
    this.#options = options;
    this.#now = options.now;
  }

  protected execute(script: Script, args: readonly Argument[]): Promise<Reply> {
    const now = this.#now === undefined ? '' : String(this.#now());
    return runScript(this.redis, script, [this.keys.prefix, now, this.#options.retentionMs ?? 86_400_000, ...args]);
  }

  protected override async storeTime(): Promise<number> {
    return this.#now === undefined ? super.storeTime() : this.#now();
  }

  approvals(...args: Parameters<TaskStore['approvals']>): ReturnType<TaskStore['approvals']> {
    return readApprovals(this.#deps, ...args);
  }

  completeIndexes(...args: Parameters<TaskStore['completeIndexes']>): Promise<number> {
    return completeIndexes(this.#deps, ...args);
  }

  suspendTenantIndexes(): Promise<void> {
    return setTenantsIndexed(this.#deps, false);
  }

  get #deps() {
    return { redis: this.redis, keys: this.keys, execute: this.execute.bind(this) };
  }

  async countTasks(run: string): Promise<readonly TaskCount[]> {
    const counts = new Map<string, { capability: string; status: TaskState; tasks: number }>();
    for (let first = 0; ; first += COUNT_BATCH_SIZE) {
      const reply = await this.execute(scripts.countTasks, [run, first, first + COUNT_BATCH_SIZE - 1]);
      const [seen, ...some] = reply as [number, ...[capability: string, status: TaskState, tasks: number][]];
      for (const [capability, status, tasks] of some) {
        const known = counts.get(`${capability} ${status}`);
        if (known === undefined) counts.set(`${capability} ${status}`, { capability, status, tasks });
        else known.tasks += tasks;
      }
      if (seen < COUNT_BATCH_SIZE) return [...counts.values()];
    }
  }

  async repair({ id, holder, agent, unique, slot, line, dependency, ...is }: RepairRequest): Promise<RepairAnswer> {
    const args = [id, holder ?? '', agent ?? '', dependency ?? '', is.redispatch === true ? 1 : 0, unique ?? ''];
    args.push(slot ?? '', line ?? '', is.letter === true ? 1 : 0);
    const [done, ready] = (await this.execute(scripts.repair, args)) as [string[], Reply];
    if (is.indexes === true && (await reindex(this.#deps, [id])) > 0) done.push('indexes');
    return { done, ready: readyTasks(ready) };
  }

  async recount({ run, seen, counted }: RecountRequest): Promise<RecountAnswer> {
    const args = [seen, counted].flatMap(({ total, done, failed }) => [total, done, failed]);
    return (await this.execute(scripts.recount, [run, ...args])) as RecountAnswer;
  }

  async detectDataLoss(
    ...[manager, last, next]: Parameters<TaskRepair['detectDataLoss']>
  ): ReturnType<TaskRepair['detectDataLoss']> {
    const args = [manager, await this.runId(), last ?? '', next];
    const [epoch, cause, until] = (await this.execute(scripts.detectDataLoss, args)) as [number, string, string];
    return {
      epoch,
      ...(cause === '' ? {} : { cause: cause as NonNullable<DataLossCheck['cause']> }),
      ...(until === '' ? {} : { reconcile: Number(until) }),
    };
  }

  async lastDataLoss(): Promise<number> {
    return Number(await withStoreErrors(() => this.redis.hget(this.keys.epoch, EPOCH.noticed_at.stored), 'epoch'));
  }

  async reconcile(
    ...[until, recheckMs, limit]: Parameters<TaskRepair['reconcile']>
  ): ReturnType<TaskRepair['reconcile']> {
    const [count, more] = (await this.execute(scripts.reconcile, [until, recheckMs, limit])) as [number, number];
    return { count, more: more === 1 };
  }
}
