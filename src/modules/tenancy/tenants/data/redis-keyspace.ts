// Paged reads and bounded writes on the keys of one partition.
import type { Redis } from 'ioredis';
import { cursorPages } from '../../../../base/cursor-pages.js';
import { inBatches } from '../../../../base/in-batches.js';
import { type Command, readAll, writeAll } from '../../../../base/redis/commands.js';
import type { NamesOf } from '../../../../base/redis/keys.js';
import { type Argument, loadScript, type Reply, runScript, type Script } from '../../../../base/redis/script.js';
import { withStoreErrors } from '../../../../base/redis/store-errors.js';
import type { CoreKeys } from '../../../../core/catalog.js';
import type { modelKeys } from '../../../../integrations/ai/models/keys.js';
import type { autonomyKeys } from '../../../automation/autonomy/keys.js';
import type { riskKeys } from '../../../automation/autonomy/risk/keys.js';
import type { triggerKeys } from '../../../automation/triggers/keys.js';
import type { sessionKeys } from '../../../collaboration/sessions/keys.js';
import type { threadKeys } from '../../../collaboration/threads/keys.js';
import type { voteKeys } from '../../../collaboration/votes/keys.js';
import type { archiveKeys } from '../../../storage/archive/keys.js';
import type { throughputKeys } from '../../../views/throughput/keys.js';
import type { erasureKeys } from './keys.js';

export type TenantKeys = CoreKeys &
  NamesOf<
    typeof erasureKeys &
      typeof archiveKeys &
      typeof autonomyKeys &
      typeof modelKeys &
      typeof riskKeys &
      typeof sessionKeys &
      typeof threadKeys &
      typeof throughputKeys &
      typeof triggerKeys &
      typeof voteKeys
  >;

const REMOVE_ITEMS = loadScript('modules/tenancy/tenants/data', 'remove-items');
export const PAGE = 250;

export class Keyspace {
  readonly redis: Redis;
  readonly keys: TenantKeys;

  constructor(redis: Redis, keys: TenantKeys) {
    this.redis = redis;
    this.keys = keys;
  }

  run(script: Script, args: readonly Argument[]): Promise<Reply> {
    return runScript(this.redis, script, [this.keys.prefix, ...args]);
  }

  async read<Answer>(...command: Command): Promise<Answer> {
    return (await readAll(this.redis, this.keys.prefix, [command]))[0] as Answer;
  }

  /** In order. Up to PAGE commands are atomic. */
  async write(commands: readonly Command[]): Promise<void> {
    for (const some of inBatches(commands, PAGE)) await writeAll(this.redis, this.keys.prefix, some);
  }

  async removeItems(list: string, items: readonly string[]): Promise<void> {
    if (items.length > 0) await this.run(REMOVE_ITEMS, [list, ...items]);
  }

  /** The names of the keys that match a pattern. */
  names(pattern: string): AsyncGenerator<string[]> {
    return scanned((cursor) => this.redis.scan(cursor, 'MATCH', pattern, 'COUNT', 4 * PAGE));
  }

  members(set: string): AsyncGenerator<string[]> {
    return scanned((cursor) => this.redis.sscan(set, cursor, 'COUNT', PAGE));
  }

  async *fields(hash: string): AsyncGenerator<(readonly [field: string, value: string])[]> {
    for await (const flat of scanned((cursor) => this.redis.hscan(hash, cursor, 'COUNT', PAGE)))
      yield flat.flatMap((field, i) => (i % 2 === 0 ? [[field, flat[i + 1]!] as const] : []));
  }
}

const scanned = (next: (cursor: string) => Promise<[string, string[]]>): AsyncGenerator<string[]> =>
  cursorPages((cursor) => withStoreErrors(() => next(cursor), 'scan'));
