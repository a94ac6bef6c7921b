// A process without MUSTER_POSTGRES_URL cannot read the archive. It says so, instead of reporting work as missing.

import type { Redis } from 'ioredis';
import { overlay } from '../../../base/overlay.js';
import { Archived } from '../../../core/ports/archive/errors.js';
import { refusalOf } from '../../../core/ports/archive/refusal.js';
import type { TaskStore } from '../../../core/stores.js';
import type { ArchiveKeys } from './keys.js';
import { Marks } from './marks.js';

export function refusingArchived(live: TaskStore, redis: Redis, keys: ArchiveKeys): TaskStore {
  const marks = new Marks(redis, keys);
  const unless = async <T>(found: T, missing: T, id: string): Promise<T> => {
    if (found === missing && (await marks.locate(id)).place === 'archive') throw refusalOf(id);
    return found;
  };
  const listing = async <T>(
    list: Promise<T>,
    { states, run, root }: { states?: readonly string[]; run?: string; root?: string },
  ): Promise<T> => {
    if (states?.some((state) => ENDED.includes(state)) === false) return list;
    const id = run ?? root;
    const [found, { place, isUsed }] = await Promise.all([list, marks.locate(id ?? '')]);
    if (id === undefined ? isUsed : place === 'archive')
      throw id === undefined ? Archived('Finished work') : refusalOf(id);
    return found;
  };
  return overlay(live, {
    find: async (id) => unless(await live.find(id), undefined, id),
    findRun: async (id) => unless(await live.findRun(id), undefined, id),
    watch: async (id, watcher) => unless(await live.watch(id, watcher), 'unknown', id),
    list: (filter) => listing(live.list(filter), filter),
    page: (filter, from) => listing(live.page(filter, from), filter),
    runs: (filter, from) => listing(live.runs(filter, from), filter),
  });
}

const ENDED = ['completed', 'dead', 'cancelled', 'failed'];
