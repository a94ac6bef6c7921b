// The store of recent mismatches and missing versions.
import type { Redis } from 'ioredis';
import { writeAll } from '../../../base/redis/commands.js';
import { loadScript, type ScriptRunner, scriptRunner } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../catalog.js';
import type { WorkflowStoreOptions } from '../histories/redis-store.js';
import {
  KEPT_MS,
  MAX_TYPES,
  MAX_WORKFLOWS,
  MISSING_KEPT_MS,
  type MismatchedType,
  type MismatchedWorkflow,
  type MissingVersion,
} from './store.js';

const script = (name: string) => loadScript('core/workflows/mismatches', name);
const scripts = { add: script('add'), recent: script('recent'), erase: script('erase') };

type Row = [type: string, count: number, id: string, at: string, behind: string | null, unreached: string | null];

/** Methods reject with STORE_UNAVAILABLE, and are safe to retry. */
export class MismatchStore {
  readonly #redis: Redis;
  readonly #keys: CoreKeys;
  readonly #run: ScriptRunner<typeof scripts>;

  /** @internal */
  constructor(redis: Redis, keys: CoreKeys, options: WorkflowStoreOptions = {}) {
    this.#redis = redis;
    this.#keys = keys;
    this.#run = scriptRunner(redis, scripts, keys.prefix, options.now);
  }

  /** A workflow counts once, and keeps its first step of each kind. */
  async add({ id, type, tenant, steps }: MismatchedWorkflow): Promise<void> {
    const details = Object.entries({ ...steps, ...(tenant !== undefined && { tenant }) }).flat();
    await this.#run('add', [KEPT_MS, MAX_TYPES, MAX_WORKFLOWS, type, id, ...details]);
  }

  /** The types with mismatches in the last KEPT_MS, in any order. */
  async recent(): Promise<readonly MismatchedType[]> {
    const rows = (await this.#run('recent', [KEPT_MS])) as Row[];
    return rows.map(([type, count, example, at, behind, unreached]) => ({
      type,
      count,
      example,
      steps: { ...(behind !== null && { behind }), ...(unreached !== null && { unreached }) },
      at: Number(at),
    }));
  }

  /** Replaces the missing versions. */
  async setMissing(missing: readonly MissingVersion[]): Promise<void> {
    const key = this.#keys.missingVersions;
    await writeAll(this.#redis, this.#keys.prefix, [
      missing.length === 0 ? ['DEL', key] : ['SET', key, JSON.stringify(missing), 'PX', MISSING_KEPT_MS],
    ]);
  }

  async missing(): Promise<readonly MissingVersion[]> {
    return JSON.parse((await withStoreErrors(() => this.#redis.get(this.#keys.missingVersions), 'mismatches')) ?? '[]');
  }

  /** Deletes the mismatches of the workflows that `owns` accepts. */
  async erase(owns: (id: string, tenant: string | undefined) => Promise<boolean>): Promise<void> {
    const members = (key: string) => withStoreErrors(() => this.#redis.zrange(key, 0, '-1'), 'mismatches');
    for (const type of await members(this.#keys.mismatchedTypes)) {
      const details = await withStoreErrors(() => this.#redis.hgetall(this.#keys.mismatchDetails(type)), 'mismatches');
      for (const id of await members(this.#keys.mismatchedWorkflows(type)))
        if (await owns(id, details[`tenant ${id}`])) await this.#run('erase', [type, id]);
    }
  }
}
