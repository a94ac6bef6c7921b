// The working copy of the configuration, in Redis.
import type { Redis } from 'ioredis';
import { StoreUnavailable } from '../../../base/errors/errors.js';
import { type Argument, loadScript, type Reply, runScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { systemNames } from '../../../base/time/clock.js';
import { KINDS } from './kinds.js';
import type { ConfigurationKeys } from './ports.js';
import type { WorkingItem } from './rules.js';
import type { Kind } from './store.js';

/** One comparison with PostgreSQL. Its writes are refused if Redis has lost data since it began. */
export interface Turn {
  readonly id: string;
  /** µs by the Redis clock. */
  readonly at: number;
}

export interface Settled {
  readonly item: WorkingItem;
  readonly revision: number;
  /** Replaces the item. Without it, only its base changes. */
  readonly restore?: { readonly value: string | undefined };
}

const mark = loadScript('modules/storage/configuration', 'mark');

export const lostData = (): Error => StoreUnavailable('it lost data while the configuration was being saved');

export class WorkingCopy {
  readonly #redis: Redis;
  readonly #keys: ConfigurationKeys;

  constructor(redis: Redis, keys: ConfigurationKeys) {
    this.#redis = redis;
    this.#keys = keys;
  }

  /** For each kind, the revision up to which Redis has every save. */
  async checks(kinds: readonly Kind[]): Promise<number[]> {
    const read = () => this.#redis.hmget(this.#keys.configurationChecks, ...kinds);
    return (await withStoreErrors(read, 'configuration')).map((text) => Number(text?.split(' ')[1] ?? 0));
  }

  /** The names that have a value or a base. */
  async names(kind: Kind): Promise<readonly string[]> {
    return (await this.#sync(kind, ['names'])) as string[];
  }

  async read(kind: Kind, names: readonly string[]): Promise<WorkingItem[]> {
    const items = (await this.#sync(kind, ['read', ...names])) as [string, string, string, string][];
    return items.map(([value, digest, base, changedAt], i) => {
      const [revision, known] = base.split(' ');
      return {
        name: names[i]!,
        value: value || undefined,
        digest,
        base: known === undefined ? undefined : { revision: Number(revision), digest: known },
        changedAt: changedAt === '' ? undefined : Number(changedAt),
      };
    });
  }

  /** Resolves to false if an item to restore has changed since it was read, or if Redis has lost data. */
  async settle(kind: Kind, turn: Turn, items: readonly Settled[]): Promise<boolean> {
    const args = items.flatMap(({ item, revision, restore }) => [
      ...[item.name, item.digest, item.changedAt ?? '', revision],
      ...(restore === undefined ? ['keep', ''] : ['restore', restore.value ?? '']),
    ]);
    return (await this.#sync(kind, ['settle', this.#keys.configurationChecks, turn.id, ...args])) === 1;
  }

  async beginTurn(): Promise<Turn> {
    const id = systemNames.name(16);
    return { id, at: await this.#mark(['begin turn', this.#keys.configurationChecks, id]) };
  }

  /** Records the check of each kind, with the revision that it reached. */
  async endTurn(turn: Turn, revisions: ReadonlyMap<Kind, number>): Promise<void> {
    await this.#mark(['end turn', this.#keys.configurationChecks, turn.id, ...[...revisions].flat()]);
  }

  /** Resolves to the function that marks the item as changed, and resolves to the time of that in µs. */
  async beginChange(kind: Kind, name: string): Promise<() => Promise<number>> {
    const key = this.#keys.configurationChange(systemNames.name(16));
    await this.#mark(['begin change', key]);
    return () => this.#mark(['end change', key, this.#keys.configurationBases(kind), name]);
  }

  async #mark(args: readonly Argument[]): Promise<number> {
    const at = (await runScript(this.#redis, mark, [this.#keys.prefix, ...args])) as number;
    if (at === 0) throw lostData();
    return at;
  }

  #sync(kind: Kind, args: readonly Argument[]): Promise<Reply> {
    const { script, keys } = KINDS[kind];
    const hash = this.#keys[keys[0]];
    const places = [typeof hash === 'string' ? hash : '', this.#keys.configurationBases(kind)];
    return runScript(this.#redis, script, [this.#keys.prefix, '', 0, ...places, ...args]);
  }
}
