// The OverviewStore on Redis. Scripts do the counting, since fetching each task would take ten times as long.

import type { Redis } from 'ioredis';
import { CLASSES } from '../../../base/bus/names.js';
import { addCount } from '../../../base/counts.js';
import { inBatches } from '../../../base/in-batches.js';
import { writeAll } from '../../../base/redis/commands.js';
import { pairs } from '../../../base/redis/fields.js';
import { readInfo } from '../../../base/redis/info.js';
import type { KeysOf } from '../../../base/redis/keys.js';
import { type MemoryUse, memoryOf } from '../../../base/redis/memory.js';
import { isInProcess, loadScript, runScript, type ScriptRunner, scriptRunner } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../../core/catalog.js';
import { SUSPECTS } from '../../../core/policies/suspects/rules.js';
import { CHANGED_CODE_ERRORS, OUTAGE_WAIT } from '../../../core/queue/attempt/rules/verdict.js';
import { EPOCH } from '../../../core/queue/task/keys.js';
import type { recoveryKeys } from '../../storage/recovery/keys.js';
import { type Deferred, MAX_DEFERRAL_MS, MAX_SCANNED } from './deferred.js';
import type { OverviewKeys } from './keys.js';
import type { Fields } from './server-rules.js';
import type { CrashingTask, LetterAt, OverviewStore, QuietAttempt, Running } from './store.js';

const script = (name: string) => loadScript('modules/views/overview', name);
const scripts = {
  countDeferred: script('count-deferred'),
  countRunning: script('count-running'),
  findCrashing: script('find-crashing'),
};

const scriptInfo = loadScript('modules/views/overview', 'script-info');

export const scriptsReadInfo = async (redis: Redis, prefix: string): Promise<boolean> =>
  (await runScript(redis, scriptInfo, [prefix])) === 1;

/** Outlasts a restart of the managers. Without managers, a record of a full Redis must not refuse work forever. */
const RECORD_TTL_MS = 30_000;

/** Instances per script call. Kept small because an agent may run thousands of tasks. */
const BATCH = 50;

/** For each priority: how many of the most recently lost suspects are checked for crashes. */
const MAX_SUSPECTS = 500;

type Keys = OverviewKeys & CoreKeys & KeysOf<typeof recoveryKeys>;
type Count = [name: string, tasks: number];

export class RedisOverviewStore implements OverviewStore {
  readonly #redis: Redis;
  readonly #keys: Keys;
  readonly #run: ScriptRunner<typeof scripts>;

  constructor(redis: Redis, keys: Keys) {
    this.#redis = redis;
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, undefined, 0);
  }

  async server(): ReturnType<OverviewStore['server']> {
    if (isInProcess(this.#redis)) return undefined;
    return withStoreErrors(async () => {
      const info = await readInfo(this.#redis);
      if (info.cluster_enabled !== '1') return { info };
      const clusterNodes = await this.#redis.cluster('NODES').catch((error: Error) => {
        // Managed services may lack the command. `muster doctor` reports that.
        if (error.name !== 'ReplyError') throw error;
      });
      return { info, clusterNodes: clusterNodes as string | undefined };
    }, 'info');
  }

  async memory(): Promise<MemoryUse | undefined> {
    if (isInProcess(this.#redis)) return undefined;
    const { epoch, memory } = this.#keys;
    return withStoreErrors(async () => {
      const [{ used, max }, recorded, [until, cause], [seconds]] = await Promise.all([
        this.#reportedMemory(),
        this.#redis.get(memory),
        this.#redis.hmget(epoch, EPOCH.lossy_until.stored, EPOCH.lossy_cause.stored),
        this.#redis.time(),
      ]);
      const isLossy = Number(until) > Number(seconds) * 1000;
      return { used, max: max || Number(recorded?.split(' ')[1] ?? 0), ...(isLossy && { lossy: cause! }) };
    }, 'memory');
  }

  async nodes(): Promise<Fields[]> {
    return [await withStoreErrors(() => readInfo(this.#redis), 'info')];
  }

  async refuseNewWork(cause: string, ms: number): Promise<void> {
    const { prefix, epoch } = this.#keys;
    const [seconds] = await withStoreErrors(() => this.#redis.time(), 'time');
    const fields = [EPOCH.lossy_until.stored, Number(seconds) * 1000 + ms, EPOCH.lossy_cause.stored, cause];
    await writeAll(this.#redis, prefix, [['HSET', epoch, ...fields]]);
  }

  async recordMemory(limit: number | undefined): Promise<boolean> {
    const { prefix, memory } = this.#keys;
    const reported = await this.#reportedMemory();
    const max = reported.max || limit;
    if (max === undefined || (reported.max > 0 && (await scriptsReadInfo(this.#redis, prefix)))) return false;
    await writeAll(this.#redis, prefix, [['SET', memory, `${reported.used} ${max}`, 'PX', RECORD_TTL_MS]]);
    return true;
  }

  #reportedMemory(): Promise<MemoryUse> {
    return withStoreErrors(async () => memoryOf(await readInfo(this.#redis, 'memory')), 'info');
  }

  keyLabel(id: string): Promise<string | undefined> {
    return withStoreErrors(async () => {
      const record = await this.#redis.hget(this.#keys.accessKeys, id).catch((error: Error) => {
        if (!error.message.startsWith('NOPERM')) throw error;
      });
      return typeof record === 'string' ? (JSON.parse(record) as { label: string }).label : undefined;
    });
  }

  async countDeferred(): Promise<Deferred> {
    const reply = await this.#run('countDeferred', [MAX_DEFERRAL_MS, MAX_SCANNED, ...CHANGED_CODE_ERRORS, OUTAGE_WAIT]);
    const [isMore, retrying, ...rows] = reply as [number, string[], ...[string, number, string, string][]];
    const groups = rows.map(([capability, count, example, error]) => ({
      capability,
      count,
      example,
      error: JSON.parse(error),
    }));
    return { groups, retrying, isMore: isMore === 1 };
  }

  async running(instances: readonly string[], before: number): Promise<Running> {
    const counts = new Map<string, number>();
    const held = new Map<string, number>();
    const quiet: QuietAttempt[] = [];
    for (const some of inBatches(instances, BATCH)) {
      const reply = await this.#run('countRunning', [before, ...some]);
      const [rows, attempts, holders] = reply as [Count[], [string, string, string, number, 1?][], Count[]];
      for (const [instance, count] of holders) held.set(instance, count);
      for (const [capability, count] of rows) addCount(counts, capability, count);
      for (const [id, capability, instance, since, isOverrun] of attempts)
        quiet.push({ id, capability, instance, since, ...(isOverrun && { isOverrun: true }) });
    }
    return { counts, held, quiet };
  }

  async crashing(minLostAlone: number): Promise<readonly CrashingTask[]> {
    const lists = CLASSES.map((priority) => this.#keys.withheld(priority, SUSPECTS));
    const reply = await this.#run('findCrashing', [minLostAlone, MAX_SUSPECTS, this.#keys.seats, ...lists]);
    const rows = reply as [string, string, number, number][];
    return rows.map(([id, capability, lost, lostAlone]) => ({ id, capability, lost, lostAlone }));
  }

  reservedSlots(capability: string): Promise<ReadonlyMap<string, number>> {
    return withStoreErrors(async () => {
      const openings = await this.#redis.hgetall(this.#keys.openings(capability));
      const reserved = new Map<string, number>();
      for (const [agent, opening] of Object.entries<string>(openings)) {
        const [slots, urgent] = opening.split(' ', 2).map(Number) as [number, number];
        if (urgent > slots) reserved.set(agent, urgent - slots);
      }
      return reserved;
    }, 'openings');
  }

  async lastLoss(): Promise<number> {
    return Number(await withStoreErrors(() => this.#redis.hget(this.#keys.epoch, EPOCH.lost_at.stored), 'epoch'));
  }

  async hasDatabase(): Promise<boolean> {
    return (await withStoreErrors(() => this.#redis.hexists(this.#keys.recovery, 'database'), 'recovery')) === 1;
  }

  async managerSettings(): Promise<string[]> {
    return JSON.parse((await withStoreErrors(() => this.#redis.get(this.#keys.managerSettings), 'settings')) ?? '[]');
  }

  async setManagerSettings(settings: readonly string[]): Promise<void> {
    const { prefix, managerSettings: key } = this.#keys;
    await writeAll(this.#redis, prefix, [
      settings.length === 0 ? ['DEL', key] : ['SET', key, JSON.stringify(settings)],
    ]);
  }

  countApprovals(): Promise<number> {
    return withStoreErrors(() => this.#redis.zcard(this.#keys.approvals), 'approvals');
  }

  async newestLetters(limit: number): Promise<readonly LetterAt[]> {
    const { letters } = this.#keys;
    const found = await withStoreErrors(() => this.#redis.zrevrange(letters, 0, limit - 1, 'WITHSCORES'), 'letters');
    return Array.from(pairs(found), ([id, diedAt]) => ({ id, diedAt: Number(diedAt) }));
  }
}
