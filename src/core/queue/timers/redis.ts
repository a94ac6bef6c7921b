// The Redis implementation of store.ts.
import { inBatches } from '../../../base/in-batches.js';
import { scanMembers } from '../../../base/redis/scan-members.js';
import { loadScript } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { type Released, releasedTasks } from '../task/answers.js';
import type { TaskConnection } from '../task/connection.js';
import type { ReleaseAnswer, TaskUpkeepStore } from './store.js';

const FOLDER = 'core/queue/timers';
const scripts = {
  release: loadScript(FOLDER, 'release'),
  popFinishedRuns: loadScript(FOLDER, 'pop-finished-runs'),
  expire: loadScript(FOLDER, 'expire'),
  review: loadScript(FOLDER, 'review'),
  tombstones: loadScript(FOLDER, 'change-tombstones'),
  reviewMerges: loadScript(FOLDER, 'review-merges'),
};

/** The number of tasks that one call of a purge deletes. */
const PURGE_BATCH_SIZE = 250;

export function redisUpkeep({ redis, keys, execute }: TaskConnection, hasPostgres: boolean) {
  return {
    async release(limit, assigns = false) {
      return releaseAnswer(
        (await execute(scripts.release, [limit, assigns ? 1 : 0])) as Parameters<typeof releaseAnswer>[0],
      );
    },

    async popFinishedRuns(limit) {
      return ((await execute(scripts.popFinishedRuns, [limit])) as string[]).map((ending) => JSON.parse(ending));
    },

    async namedEnds(since) {
      const read = () => redis.zrangebyscore(keys.namedEnds, since, '+inf', 'WITHSCORES');
      return Array.from(inBatches(await withStoreErrors(read, 'namedEnds'), 2), ([run, at]) => ({
        run: run!,
        at: Number(at),
      }));
    },

    async expire(limit) {
      return (await execute(scripts.expire, [limit, Number(hasPostgres)])) as number;
    },

    async addTombstone(id, capability) {
      await execute(scripts.tombstones, ['add', id, capability]);
    },

    async markIngested(validUntil) {
      return (await execute(scripts.tombstones, ['copies', validUntil])) as string[];
    },

    async clearTombstones(at, busy) {
      const queues = [...busy].flatMap(([capability, classes]) => [capability, classes.join('')]);
      await execute(scripts.tombstones, ['queues', at, ...queues]);
    },

    async *review(purge) {
      const terms = [purge?.before ?? '', purge?.dryRun ? 1 : 0, ` ${purge?.drained?.join(' ') ?? ''} `];
      for await (const ids of scanMembers(redis, keys.retention)) {
        while (ids.length > 0) {
          const reply = await execute(scripts.review, [PURGE_BATCH_SIZE, Number(hasPostgres), ...terms, ...ids]);
          const [done, runs, tasks, needed, replayable, queued] = reply as [
            number,
            number,
            number,
            number,
            number,
            number,
          ];
          ids.splice(0, done);
          yield { deleted: { runs, tasks }, kept: { needed, replayable, queued } };
        }
      }
      if (!purge?.dryRun)
        for await (const ids of scanMembers(redis, keys.mergeChecks)) await execute(scripts.reviewMerges, ids);
      const count = () => Promise.all([redis.zcard(keys.runs), redis.zcard(keys.retention)]);
      const [all, finished] = await withStoreErrors(count, 'review');
      yield { kept: { unfinished: Math.max(0, all - finished) } };
    },
  } satisfies Partial<TaskUpkeepStore>;
}

function releaseAnswer([ready, ended, more, nextInMs]: [...Released, nextInMs: number]): ReleaseAnswer {
  return { ...releasedTasks([ready, ended, more]), ...(nextInMs < 0 ? {} : { nextInMs }) };
}
