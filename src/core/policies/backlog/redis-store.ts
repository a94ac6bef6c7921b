// The BacklogStore on Redis.

import { loadRange } from '../../../base/name-range.js';
import { writeAll } from '../../../base/redis/commands.js';
import { loadReader, loadScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { chosenRelease } from '../../queue/routing/names.js';
import { refusedAnswer } from '../../queue/submit/answers.js';
import { subjectsOf } from '../../queue/submit/arguments.js';
import type { TaskConnection } from '../../queue/task/connection.js';
import { releaseOfBreaker } from '../breakers/rules.js';
import { type Cap, subjectOf } from './caps.js';
import { type Backlog, joinGroups, MAX_GROUPS, type QueuedTasks, readGroup, tasksIn } from './groups.js';
import type { BacklogStore } from './store.js';
import { redisWaitlists } from './waitlist/redis-store.js';

const FOLDER = 'core/policies/backlog';
const scripts = {
  restoreChecks: loadScript(FOLDER, 'restore-checks'),
  read: loadReader(FOLDER, 'read'),
  queued: loadReader(FOLDER, 'queued'),
  repair: loadScript(FOLDER, 'repair'),
  fullCap: loadReader(FOLDER, 'full-cap'),
};

/** How many ready tasks are read while the index is out of date. */
const MAX_SAMPLED = 2000;
const BATCH = 250;

type Row = [name: string, count: number, since: number, first: string, startedAt: number];

type QueuedRow = [name: string, since: number, ...counts: [number, number, number, number]];

function queuedIn([name, since, fresh, freshEarlier, started, startedEarlier]: QueuedRow): QueuedTasks[] {
  const group = readGroup(name);
  const alike = { ...group, since, isWithheld: group.kind === 'withheld' };
  return [
    { ...alike, isStarted: false, isEarlier: true, count: freshEarlier },
    { ...alike, isStarted: false, isEarlier: false, count: fresh - freshEarlier },
    { ...alike, isStarted: true, isEarlier: true, count: startedEarlier },
    { ...alike, isStarted: true, isEarlier: false, count: started - startedEarlier },
  ].filter(({ count }) => count > 0);
}

export function redisBacklog(connection: TaskConnection): BacklogStore {
  const { redis, keys, execute } = connection;

  async function read(maxSampled: number): Promise<Backlog> {
    const reply = await execute(scripts.read, [MAX_GROUPS, maxSampled]);
    const [isMore, isOutdated, rows] = reply as [number, number, Row[]];
    const stored = rows.map(([name, count, since, first, startedAt]) => ({ name, count, since, first, startedAt }));
    return { groups: joinGroups(stored), isMore: isMore === 1, isOutdated: isOutdated === 1 };
  }

  async function* membersOf(key: string, signal: AbortSignal): AsyncGenerator<string[]> {
    let cursor = '0';
    while (!signal.aborted) {
      const [next, entries] = await withStoreErrors(() => redis.zscan(key, cursor, 'COUNT', BATCH), 'backlog');
      if (entries.length > 0) yield entries.filter((_, i) => i % 2 === 0);
      if (next === '0') return;
      cursor = next;
    }
  }

  async function setField(key: string, field: string, value: number | undefined): Promise<void> {
    await writeAll(redis, keys.prefix, [value === undefined ? ['HDEL', key, field] : ['HSET', key, field, value]]);
  }

  async function caps(only?: string): Promise<Cap[]> {
    if (only !== undefined) {
      const max = await withStoreErrors(() => redis.hget(keys.backlogCaps, only), 'caps');
      return max === null ? [] : [{ name: only, max: Number(max) }];
    }
    const stored = await withStoreErrors(() => redis.hgetall(keys.backlogCaps), 'caps');
    return Object.keys(stored)
      .sort()
      .map((name) => ({ name, max: Number(stored[name]) }));
  }

  return {
    ...redisWaitlists(connection),
    restoreChecks: (...args) => execute(scripts.restoreChecks, args) as Promise<number>,
    backlog: () => read(MAX_SAMPLED),
    waitingIn: (group, limit) =>
      withStoreErrors(() => redis.zrange(keys.backlogGroup(group), 0, String(limit - 1)), 'backlog'),
    caps,

    async queueAround(id, readyAt) {
      const reply = await execute(scripts.queued, [MAX_GROUPS, id, readyAt]);
      const [isLowerBound, isStarted, list, gate, rows] = reply as [number, number, string, string, QueuedRow[]];
      const release = chosenRelease(list) ?? releaseOfBreaker(gate);
      const own = { release, isStarted: isStarted === 1, isWithheld: gate !== '' };
      return { queued: rows.flatMap(queuedIn), isLowerBound: isLowerBound === 1, own };
    },

    async capStates(which = {}) {
      let backlog: Promise<Backlog> | undefined;
      const waitingUnder = async (name: string): Promise<number> => {
        const subject = subjectOf(name);
        if ('tenant' in subject)
          return withStoreErrors(() => redis.zcard(keys.backlogGroup(`~${subject.tenant}`)), 'caps');
        backlog ??= read(0);
        return tasksIn((await backlog).groups.filter(({ capability }) => capability === subject.capability));
      };
      const [only, range] = typeof which === 'string' ? [which, {}] : [undefined, which];
      const maxima = new Map((await caps(only)).map(({ name, max }) => [name, max]));
      const stateOf = async (name: string) => ({ name, max: maxima.get(name)!, waiting: await waitingUnder(name) });
      return loadRange([...maxima.keys()], range, (some) => Promise.all(some.map(stateOf)));
    },

    async fullCap(tasks) {
      const reply = await execute(scripts.fullCap, [subjectsOf(tasks)]);
      return Array.isArray(reply) ? refusedAnswer(reply) : undefined;
    },

    setCap: (name, max) => setField(keys.backlogCaps, name, max),

    async overflows() {
      const stored = await withStoreErrors(() => redis.hgetall(keys.backlogOverflows), 'caps');
      return new Map(Object.entries(stored).map(([capability, tasks]) => [capability, Number(tasks)]));
    },

    async addOverflow(capability) {
      await writeAll(redis, keys.prefix, [['HINCRBY', keys.backlogOverflows, capability, 1]]);
    },

    setOverflow: (capability, tasks) => setField(keys.backlogOverflows, capability, tasks),

    async repairBacklog(signal, isForced) {
      if (!isForced && !(await read(0)).isOutdated) return;
      const repair = async (key: string, group = ''): Promise<void> => {
        for await (const ids of membersOf(key, signal)) await execute(scripts.repair, [group, ...ids]);
      };
      for await (const groups of membersOf(keys.backlogGroups, signal))
        for (const group of groups) await repair(keys.backlogGroup(group), group);
      for (const priority of [0, 1, 2, 3] as const) await repair(keys.ready(priority));
      await repair(keys.timers);
    },
  };
}
