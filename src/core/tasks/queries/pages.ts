// Lists task ids in an order independent of task state, so that paging is stable while tasks change.

import type { Redis } from 'ioredis';
import { joinTaskId, splitTaskId } from '../../../base/names.js';
import { pairs } from '../../../base/redis/fields.js';
import { loadScript, runScript } from '../../../base/redis/script.js';
import type { CoreKeys } from '../../catalog.js';
import { EPOCH } from '../../queue/task/keys.js';
import type { RunCursor, TaskCursor } from '../../queue/task/lookup.js';
import { indexedLabels, labelDigest } from '../../queue/task/run-indexes.js';
import { replies } from './reading.js';
import { isNewer } from './records.js';
import type { PageFilter } from './store.js';

export interface TaskPosition extends TaskCursor {
  readonly id: string;
}

/** The number of ids read per call. */
const PAGE = 500;
/** The same among tasks that are known to be in the wanted state, of which a page needs fewer. */
const SHORT_PAGE = 100;
const filterRuns = loadScript('core/tasks/queries', 'filter-runs');

/** Narrows the runs by index. `since` and `until` bound a run's submission time. Callers still check each task. */
type Bounds = Pick<PageFilter, 'since' | 'until' | 'root' | 'labels' | 'sourceId' | 'tenant'> & {
  /** Further indexes, each of which has all wanted runs. */
  readonly indexes?: readonly string[];
};

/**
 * The tenant, if its index can be used. Until a manager has indexed the runs stored before 0.2, a list must scan all
 * runs instead. It must not stop early then, since its cursor would name the run of another tenant.
 */
export async function indexedTenant(
  redis: Redis,
  keys: CoreKeys,
  tenant: string | undefined,
): Promise<string | undefined> {
  const isIndexed = tenant !== undefined && (await redis.hexists(keys.epoch, EPOCH.has_tenant_indexes.stored)) === 1;
  return isIndexed ? tenant : undefined;
}

/**
 * Yields all task ids in batches of up to 500, starting at `from`: newest run first, and in submission order within a
 * run. Some of the tasks may have been deleted since.
 */
export async function* taskPages(
  redis: Redis,
  keys: CoreKeys,
  {
    run,
    from,
    among,
    ...bounds
  }: Bounds & {
    readonly run?: string | undefined;
    readonly from?: TaskCursor | undefined;
    /** Without `run`: reads only the runs of these tasks. */
    readonly among?: ReadonlySet<string> | undefined;
  },
): AsyncGenerator<readonly TaskPosition[]> {
  const found: TaskPosition[] = [];
  const pages =
    run === undefined
      ? among
        ? pagesAmong(redis, keys, among, from)
        : runPages(redis, keys, from, bounds)
      : [await ofTenant(redis, keys, [{ at: '', run }], bounds.tenant)];
  for await (const runs of pages) {
    const firstOf = (name: string): number => (from?.run === name ? from.offset : 0);
    const ids = runs.map((place) => place.run);
    const stored = (await runScript(redis, filterRuns, [keys.prefix, '', 0, ...ids])) as string[];
    // Most runs are short, so one round trip is usually enough.
    const pipeline = redis.pipeline();
    for (const name of stored) pipeline.lrange(keys.members(name), firstOf(name), firstOf(name) + PAGE - 1);
    const lists = stored.length === 0 ? [] : ((await replies(pipeline)) as string[][]);
    const membersOf = new Map(stored.map((name, i) => [name, lists[i]!]));
    for (const place of runs) {
      let offset = firstOf(place.run);
      let members = membersOf.get(place.run) ?? [];
      // A standalone task has no member list.
      if (!membersOf.has(place.run) && offset === 0)
        found.push({ at: place.at, run: place.run, offset, id: place.run });
      while (members.length > 0) {
        for (const key of members) found.push({ ...place, offset: offset++, id: joinTaskId(place.run, key) });
        while (found.length >= PAGE) yield found.splice(0, PAGE);
        members = members.length < PAGE ? [] : await redis.lrange(keys.members(place.run), offset, offset + PAGE - 1);
      }
      while (found.length >= PAGE) yield found.splice(0, PAGE);
    }
    if (among && found.length > 0) yield found.splice(0);
  }
  if (found.length > 0) yield found;
}

/** Yields runs in batches of about 500, newest first. Starts at `from`, inclusive if that run still exists. */
export async function* runPages(
  redis: Redis,
  keys: CoreKeys,
  from: RunCursor | undefined,
  bounds: Bounds = {},
): AsyncGenerator<readonly RunCursor[]> {
  const { root, tenant } = bounds;
  const pages =
    root === undefined
      ? indexPages(redis, await smallestIndex(redis, keys, bounds), from, bounds)
      : treePages(redis, keys, root, from, bounds);
  for await (const places of pages) yield await ofTenant(redis, keys, places, tenant);
}

/** Like runPages(), for the runs of these tasks. */
async function* pagesAmong(
  redis: Redis,
  keys: CoreKeys,
  ids: ReadonlySet<string>,
  from: RunCursor | undefined,
): AsyncGenerator<readonly RunCursor[]> {
  // A standalone task may have the id of a task in a run.
  const runs = [...new Set([...ids].flatMap((id) => [id, splitTaskId(id).run]))];
  const scores = runs.length === 0 ? [] : await redis.zmscore(keys.runs, runs);
  const places = runs
    .flatMap((run, i) => (scores[i] === null ? [] : { run, at: scores[i]! }))
    .filter((place) => from === undefined || !isNewer(place, from))
    .sort((a, b) => (isNewer(a, b) ? -1 : 1));
  while (places.length > 0) yield places.splice(0, SHORT_PAGE);
}

/** Keeps the runs that have a task of the tenant. */
async function ofTenant(
  redis: Redis,
  keys: CoreKeys,
  places: readonly RunCursor[],
  tenant: string | undefined,
): Promise<readonly RunCursor[]> {
  if (tenant === undefined || places.length === 0) return places;
  const scores = await redis.zmscore(
    keys.tenantRuns(tenant),
    places.map(({ run }) => run),
  );
  return places.filter((_, i) => scores[i] !== null);
}

async function* treePages(
  redis: Redis,
  keys: CoreKeys,
  root: string,
  from: RunCursor | undefined,
  bounds: Bounds,
): AsyncGenerator<readonly RunCursor[]> {
  const { since = 0, until = Number.POSITIVE_INFINITY } = bounds;
  // A root is not in its own index.
  const at = await redis.zscore(keys.runs, root);
  let own = at === null || Number(at) < since || Number(at) > until ? undefined : { run: root, at };
  if (own !== undefined && from !== undefined && isNewer(own, from)) own = undefined;
  for await (const places of indexPages(redis, keys.tree(root), from, bounds)) {
    const place = own;
    const position = place === undefined ? -1 : places.findIndex((other) => isNewer(place, other));
    if (position >= 0) own = undefined;
    yield position < 0 ? places : [...places.slice(0, position), place!, ...places.slice(position)];
  }
  if (own !== undefined) yield [own];
}

async function smallestIndex(redis: Redis, keys: CoreKeys, bounds: Bounds): Promise<string> {
  const { labels, sourceId, tenant } = bounds;
  const indexes = Object.entries(indexedLabels(labels, sourceId) ?? {}).flatMap(([name, value]) =>
    value === null ? [] : [keys.label(labelDigest(name, value))],
  );
  if (tenant !== undefined) indexes.push(keys.tenantRuns(tenant));
  indexes.push(...(bounds.indexes ?? []));
  if (indexes.length < 2) return indexes[0] ?? keys.runs;
  const sizes = await Promise.all(indexes.map((index) => redis.zcard(index)));
  return indexes[sizes.indexOf(Math.min(...sizes))]!;
}

async function* indexPages(
  redis: Redis,
  index: string,
  from: RunCursor | undefined,
  { since, until }: Bounds,
): AsyncGenerator<readonly RunCursor[]> {
  // Each read starts at the time of the last run, not at an offset, which would shift as runs are added and deleted.
  let last: RunCursor | undefined;
  for (let size = PAGE; ;) {
    const max = last?.at ?? from?.at ?? until ?? '+inf';
    const found = await redis.zrevrangebyscore(index, max, since ?? '-inf', 'WITHSCORES', 'LIMIT', 0, size);
    const places = Array.from(pairs(found), ([run, at]) => ({ run, at }));
    const isLeft = (place: RunCursor): boolean =>
      (from === undefined || !isNewer(place, from)) && (last === undefined || isNewer(last, place));
    yield places.filter(isLeft);
    if (places.length < size) return;
    last = places.at(-1)!;
    size = PAGE + places.filter(({ at }) => at === last!.at).length;
  }
}
