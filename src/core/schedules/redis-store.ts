// The ScheduleStore on Redis, with one script for each method. The scripts are beside this file.

import type { Redis } from 'ioredis';
import { loadRange } from '../../base/name-range.js';
import { type Command, mayRun } from '../../base/redis/commands.js';
import { readHash } from '../../base/redis/fields.js';
import { storeFull, WATERMARK_PERCENT } from '../../base/redis/memory.js';
import { type Argument, loadScript, type Reply, runScript } from '../../base/redis/script.js';
import { storeError, withStoreErrors } from '../../base/redis/store-errors.js';
import type { CoreKeys } from '../catalog.js';
import type { BudgetTerms } from '../policies/budgets/contract.js';
import { fullAnswer, refusedAnswer, submitAnswer } from '../queue/submit/answers.js';
import { acceptedTask } from '../queue/submit/arguments.js';
import type { NewTask, SubmitContext } from '../queue/submit/store.js';
import type { TaskStoreOptions } from '../queue/task/connection.js';
import type { ScheduleSpec } from './contract.js';
import { SCHEDULE } from './keys.js';
import type { FireAnswer, ScheduleStep, ScheduleStore, StoredSchedule } from './store.js';

const script = (name: string) => loadScript('core/schedules', name);
const scripts = {
  put: script('schedule-put'),
  change: script('schedule-change'),
  due: script('schedule-due'),
  postpone: script('schedule-postpone'),
  track: script('schedule-track'),
  fire: script('schedule-fire'),
};

export class RedisScheduleStore implements ScheduleStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #options: TaskStoreOptions;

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

  async put(...[spec, { anchorAt, nextAt }, replace]: Parameters<ScheduleStore['put']>) {
    const args = [spec.name, JSON.stringify(spec), anchorAt, nextAt, replace ? 1 : 0];
    return (await this.#run('put', args)) as 'stored' | 'exists';
  }

  async find(name: string): Promise<StoredSchedule | undefined> {
    return (await this.#load([name]))[0];
  }

  async list({ tenant, ...range }: Parameters<ScheduleStore['list']>[0] = {}): Promise<readonly StoredSchedule[]> {
    const names = await this.#call(() => this.#redis.zrange(this.#keys.schedules, 0, '-1'));
    return loadRange(names, range, async (some) => {
      // A roster may grant a login only some of them.
      const reads = some.map((name): Command => ['HGETALL', this.#keys.schedule(name)]);
      const isAllowed = await mayRun(this.#redis, this.#keys.prefix, reads);
      const loaded = await this.#load(some.filter((_, i) => isAllowed[i]));
      return loaded.filter(({ spec }) => tenant === undefined || spec.task.tenant === tenant);
    });
  }

  async remove(name: string): Promise<boolean> {
    return (await this.#run('change', [name, 'remove', ''])) === 1;
  }

  async pause(name: string): Promise<boolean> {
    return (await this.#run('change', [name, 'pause', ''])) === 1;
  }

  async resume(name: string, nextAt: number | undefined): Promise<boolean> {
    return (await this.#run('change', [name, 'resume', nextAt ?? ''])) === 1;
  }

  async due(limit: number): ReturnType<ScheduleStore['due']> {
    const [now, names] = (await this.#run('due', [limit])) as [number, string[]];
    return { now, schedules: await this.#load(names) };
  }

  async postpone(name: string, ms: number): Promise<void> {
    await this.#run('postpone', [name, ms]);
  }

  async track(name: string, id: string): Promise<void> {
    await this.#run('track', [name, id]);
  }

  async skip(step: Omit<ScheduleStep, 'moment'>, held: readonly number[] = []): Promise<'skipped' | 'stale'> {
    const [outcome] = (await this.#run('fire', stepArguments(step, held.join(' ')))) as string[];
    return outcome as 'skipped' | 'stale';
  }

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
      ...acceptedTask(task, context, digest),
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

  async now(): Promise<number> {
    if (this.#options.now !== undefined) return this.#options.now();
    const [seconds, micros] = await this.#call(() => this.#redis.time());
    return Number(seconds) * 1000 + Math.floor(Number(micros) / 1000);
  }

  async #load(names: readonly string[]): Promise<StoredSchedule[]> {
    if (names.length === 0) return [];
    const pipeline = this.#redis.pipeline();
    for (const name of names) pipeline.hgetall(this.#keys.schedule(name));
    const stored = (await this.#call(() => pipeline.exec())) ?? [];
    return stored.flatMap(([error, hash]) => {
      if (error !== null) throw storeError(error, 'schedules');
      // The schedule was removed between the two reads.
      return (hash as Hash)[SCHEDULE.revision.stored] === undefined ? [] : [toSchedule(hash as Hash)];
    });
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
    lastAt: stored.last_at,
    lastTask: stored.last_task,
    earlierTasks: stored.earlier_tasks?.split(' '),
    fired: stored.fired ?? 0,
    skipped: stored.skipped ?? 0,
  };
}
