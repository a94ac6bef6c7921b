// The store of schedules, with one script for each method. The scripts are beside this file.

import type { Redis } from 'ioredis';
import { loadRange, type NameRange } from '../../base/name-range.js';
import { type Command, mayRun, serverTime } from '../../base/redis/commands.js';
import { readHash } from '../../base/redis/fields.js';
import { storeFull, WATERMARK_PERCENT } from '../../base/redis/memory.js';
import { type Argument, loadScript, type Reply, runScript } from '../../base/redis/script.js';
import { withStoreErrors } from '../../base/redis/store-errors.js';
import type { CoreKeys } from '../catalog.js';
import type { BudgetTerms } from '../policies/budgets/contract.js';
import { POLICIES } from '../policies/index.js';
import { fullAnswer, refusedAnswer, submitAnswer } from '../queue/submit/answers.js';
import { acceptedTask } from '../queue/submit/arguments.js';
import type { NewTask, Refused, SubmitContext } from '../queue/submit/store.js';
import type { TaskStoreOptions } from '../queue/task/connection.js';
import type { ReadyTask } from '../queue/task/store-types.js';
import { replies } from '../tasks/queries/reading.js';
import type { ScheduleSpec } from './contract.js';
import { SCHEDULE } from './keys.js';

export interface StoredSchedule {
  readonly spec: ScheduleSpec;
  /** Incremented on every change by a user. A step based on an older revision is refused as stale. */
  readonly revision: number;
  /** Intervals are counted from this time, ms. */
  readonly anchorAt: number;
  readonly createdAt: number;
  readonly updatedAt: number;
  readonly paused: boolean;
  /** The next occurrence in ms. undefined if the schedule is paused or has no further occurrence. */
  readonly nextAt?: number;
  /** The occurrences that wait for an earlier task to end, or for room under a cap or an order key. Oldest first. */
  readonly held: readonly number[];
  /** The task that the oldest of them waited for at the last check. */
  readonly waitsFor?: string;
  readonly lastAt?: number;
  readonly lastTask?: string;
  /** Other tasks whose trees may be unfinished. Cleared when an occurrence passes the overlap policy. */
  readonly earlierTasks?: readonly string[];
  readonly fired: number;
  readonly skipped: number;
}

/** One step of a schedule, decided from its stored state. */
export interface ScheduleStep {
  readonly name: string;
  readonly revision: number;
  /** due: the next occurrence has arrived. queued: retry the oldest held occurrence. by_hand: a manual run. */
  readonly kind: 'due' | 'queued' | 'by_hand';
  /** The next or held occurrence on which this step is based. If another manager has changed it, the step is stale. */
  readonly decidedOn?: number;
  /** The overlap rule of the schedule at this revision. await_previous: cancel_previous has cancelled `busy`. */
  readonly overlap: NonNullable<ScheduleSpec['overlap']> | 'await_previous';
  /** A task that keeps an earlier tree unfinished. The store itself checks only the roots. */
  readonly busy?: string | undefined;
  /** The occurrence to submit a task for. */
  readonly moment: number;
  /** When it is due next. Only for 'due'. */
  readonly nextAt?: number;
  /** The number of occurrences that this step skips. */
  readonly skipped: number;
}

export type FireAnswer =
  | { readonly outcome: 'fired'; readonly ready?: ReadyTask }
  /** The occurrence already has a task, or another task has its id. Nothing was submitted. */
  | { readonly outcome: 'fired_before' }
  /** The order key of the task has too many unfinished tasks. The occurrence is held. */
  | { readonly outcome: 'order_full' }
  | Refused
  /**
   * The tree of the earlier task `by` is unfinished. Depending on the overlap policy, the occurrence is skipped, is queued,
   * keeps waiting, or requires that tree to be cancelled first.
   */
  | { readonly outcome: 'skipped' | 'queued' | 'waits' | 'overlaps'; readonly by: string }
  /** The schedule was changed, fired by another manager, paused or removed, or is not due yet by the store's clock. */
  | { readonly outcome: 'stale' };

const script = (name: string) => loadScript('core/schedules', name);
const scripts = {
  put: script('schedule-put'),
  change: script('schedule-change'),
  due: script('schedule-due'),
  postpone: script('schedule-postpone'),
  track: script('schedule-track'),
  fire: script('schedule-fire'),
};

/**
 * Each method is atomic. Times are on the store's clock. Methods reject with STORE_UNAVAILABLE if the outcome is
 * unknown. fire() also does so while Redis is above its watermark, and the occurrence then stays due.
 */
export class ScheduleStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #options: TaskStoreOptions;

  /** @internal */
  constructor(redis: Redis, keys: CoreKeys, options: TaskStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#options = options;
  }

  #run(name: keyof typeof scripts, args: readonly Argument[]): Promise<Reply> {
    const { now, retentionMs = 86_400_000 } = this.#options;
    const time = now === undefined ? '' : String(now());
    return runScript(this.#redis, scripts[name], [this.#keys.prefix, time, retentionMs, ...args]);
  }

  /**
   * Stores a schedule. `nextAt` is computed from `anchorAt`. A replaced schedule keeps its counters, last task, held
   * occurrences and paused state.
   */
  async put(
    spec: ScheduleSpec,
    { anchorAt, nextAt }: { readonly anchorAt: number; readonly nextAt: number },
    replace: boolean,
  ): Promise<'stored' | 'exists'> {
    const args = [spec.name, JSON.stringify(spec), anchorAt, nextAt, replace ? 1 : 0];
    return (await this.#run('put', args)) as 'stored' | 'exists';
  }

  async find(name: string): Promise<StoredSchedule | undefined> {
    return (await this.#load([name]))[0];
  }

  /** Sorted by name. */
  async list({
    tenant,
    ...range
  }: NameRange & { readonly tenant?: string | undefined } = {}): Promise<readonly StoredSchedule[]> {
    const names = await this.#call(() => this.#redis.zrange(this.#keys.schedules, 0, '-1'));
    return loadRange(names, range, async (some) => {
      // A roster may grant a login only some of them.
      const reads = some.map((name): Command => ['HGETALL', this.#keys.schedule(name)]);
      const isAllowed = await mayRun(this.#redis, this.#keys.prefix, reads);
      const loaded = await this.#load(some.filter((_, i) => isAllowed[i]));
      return loaded.filter(({ spec }) => tenant === undefined || spec.task.tenant === tenant);
    });
  }

  /** Resolves to false if the schedule does not exist. Its tasks are kept. */
  async remove(name: string): Promise<boolean> {
    return (await this.#run('change', [name, 'remove', ''])) === 1;
  }

  async pause(name: string): Promise<boolean> {
    return (await this.#run('change', [name, 'pause', ''])) === 1;
  }

  /** Occurrences missed during the pause are skipped. */
  async resume(name: string, nextAt: number | undefined): Promise<boolean> {
    return (await this.#run('change', [name, 'resume', nextAt ?? ''])) === 1;
  }

  /** The due schedules, most overdue first, and the store's current time. */
  async due(limit: number): Promise<{ readonly now: number; readonly schedules: readonly StoredSchedule[] }> {
    const [now, names] = (await this.#run('due', [limit])) as [number, string[]];
    return { now, schedules: await this.#load(names) };
  }

  /** Hides a schedule from due() for `ms`, after which it follows the schedules that are already due. */
  async postpone(name: string, ms: number): Promise<void> {
    await this.#run('postpone', [name, ms]);
  }

  /** Adds the root of a replayed task to `earlierTasks`. No effect if the schedule does not exist. */
  async track(name: string, id: string): Promise<void> {
    await this.#run('track', [name, id]);
  }

  /** Advances the schedule without submitting a task. `held`: the occurrences that it passes and does not skip. */
  async skip(step: Omit<ScheduleStep, 'moment'>, held: readonly number[] = []): Promise<'skipped' | 'stale'> {
    const [outcome] = (await this.#run('fire', stepArguments(step, held.join(' ')))) as string[];
    return outcome as 'skipped' | 'stale';
  }

  /**
   * Atomically submits the task of an occurrence and advances the schedule, so that concurrent managers create only one
   * task. `digest` is as in TaskStore.submit. `budget` is opened in the same step, and only if the task is stored.
   */
  async fire(
    step: ScheduleStep,
    task: NewTask,
    context: SubmitContext,
    digest: string,
    budget?: BudgetTerms,
  ): Promise<FireAnswer> {
    const reply = (await this.#run('fire', [
      ...stepArguments(step, step.moment),
      budget === undefined ? '' : JSON.stringify(budget),
      WATERMARK_PERCENT,
      ...acceptedTask(task, context, digest, POLICIES),
    ])) as Reply[];
    switch (reply[0]) {
      case 'fired': {
        const accepted = submitAnswer(reply[1]!, task, context);
        return 'ready' in accepted && accepted.ready !== undefined
          ? { outcome: 'fired', ready: accepted.ready }
          : { outcome: 'fired' };
      }
      case 'refused':
        return refusedAnswer(reply);
      case 'full':
        throw storeFull(fullAnswer(reply).memory);
      case 'stale':
      case 'fired_before':
      case 'order_full':
        return { outcome: reply[0] };
      default:
        return { outcome: reply[0] as 'skipped' | 'queued' | 'waits' | 'overlaps', by: reply[1] as string };
    }
  }

  /** The clock of the store, ms. */
  async now(): Promise<number> {
    return this.#options.now?.() ?? this.#call(() => serverTime(this.#redis));
  }

  async #load(names: readonly string[]): Promise<StoredSchedule[]> {
    if (names.length === 0) return [];
    const pipeline = this.#redis.pipeline();
    for (const name of names) pipeline.hgetall(this.#keys.schedule(name));
    const hashes = (await this.#call(() => replies(pipeline))) as Hash[];
    // A schedule may have been removed between the two reads.
    return hashes.filter((hash) => hash[SCHEDULE.revision.stored] !== undefined).map((hash) => toSchedule(hash));
  }

  #call<T>(command: () => Promise<T>): Promise<T> {
    return withStoreErrors(command, 'schedules');
  }
}

function stepArguments(step: Omit<ScheduleStep, 'moment'>, moment: Argument): Argument[] {
  const { name, revision, kind, decidedOn, nextAt, skipped, overlap, busy } = step;
  return [name, revision, kind, decidedOn ?? '', moment, nextAt ?? '', skipped, overlap, busy ?? ''];
}

type Hash = Readonly<Record<string, string>>;

function toSchedule(hash: Hash): StoredSchedule {
  const stored = readHash(SCHEDULE, hash);
  return {
    spec: stored.spec as ScheduleSpec,
    revision: stored.revision!,
    anchorAt: stored.anchor_at!,
    createdAt: stored.created_at!,
    updatedAt: stored.updated_at!,
    paused: stored.paused === true,
    nextAt: stored.next_at,
    held: [stored.queued_at ?? [], stored.queued_later?.split(' ').map(Number) ?? []].flat(),
    waitsFor: stored.waits_for,
    lastAt: stored.last_at,
    lastTask: stored.last_task,
    earlierTasks: stored.earlier_tasks?.split(' '),
    fired: stored.fired ?? 0,
    skipped: stored.skipped ?? 0,
  };
}
