// The Redis implementation of store.ts.

import { batchedOn } from '../../../base/redis/in-process.js';
import { type Argument, loadReader, loadScript, type Reply } from '../../../base/redis/script.js';
import { withStoreErrors } from '../../../base/redis/store-errors.js';
import { unlessArchived } from '../../ports/archive/refusal.js';
import type { Policies } from '../policy.js';
import { type Released, readyTasks, releasedTasks } from '../task/answers.js';
import { BATCH, type TaskConnection } from '../task/connection.js';
import type { QueueStore } from '../task/store.js';
import type { TaskUpkeepStore } from '../timers/store.js';
import { fullAnswer, refusedAnswer, submitAnswer } from './answers.js';
import { acceptedTask, chunkRun, lineageArgument, runHead } from './arguments.js';
import { validateAddition } from './rules/graph.js';
import type { NewTask, SubmitContext } from './store.js';

const FOLDER = 'core/queue/submit';
const scripts = {
  submit: loadScript(FOLDER, 'submit'),
  submitRun: loadScript(FOLDER, 'submit-run'),
  uniqueHolder: loadReader(FOLDER, 'read-unique-holder'),
  fingerprints: loadScript(FOLDER, 'read-fingerprints'),
  addOutOfTurn: loadScript(FOLDER, 'add-out-of-turn'),
  giveUpOrder: loadScript(FOLDER, 'give-up-order'),
  survivorOf: loadReader(FOLDER, 'read-survivor'),
  wasErased: loadReader(FOLDER, 'read-erased'),
};

/** The number of concurrent script calls that submit one run. */
const MAX_CONCURRENT_CHUNKS = 4;
/** The number of dependents handled per release() call. */
const RELEASE_TASKS = 250;

/** An agent defers a task several times within this period. */
const OUT_OF_TURN_MS = 10_000;

interface Submission {
  readonly task: NewTask;
  readonly context: SubmitContext;
  readonly digest: string;
  readonly assigns: boolean | undefined;
}

export function redisNewTasks(
  { redis, keys, execute, storeTime }: TaskConnection,
  { release }: Pick<TaskUpkeepStore, 'release'>,
  policies: Policies,
) {
  const submit = batchedOn(redis, BATCH, submitBatch);

  async function submitBatch(items: readonly Submission[]): Promise<Reply[]> {
    const args: Argument[] = [];
    // Tasks that are submitted together, as by a workflow, must not take the free slots from a more urgent one among them.
    const mostUrgent = Math.min(...items.map(({ task }) => task.priority));
    for (const { task, context, digest, assigns } of items) {
      const { maxDescendants: max, root, watermark = '' } = context;
      args.push(watermark, max === undefined ? '' : `${max} ${root}`, lineageArgument(task, context));
      args.push(...acceptedTask(task, context, digest, policies, assigns && task.priority === mostUrgent));
    }
    return (await execute(scripts.submit, args)) as Reply[];
  }

  return {
    submit: (task: NewTask, context: SubmitContext, digest: string, assigns?: boolean) =>
      submit({ task, context, digest, assigns }).then((reply) => submitAnswer(unlessArchived(reply), task, context)),

    async fingerprints(ids) {
      return ids.length === 0 ? [] : ((await execute(scripts.fingerprints, ids)) as string).split(' ');
    },

    async addOutOfTurn(id) {
      await execute(scripts.addOutOfTurn, [id, OUT_OF_TURN_MS]);
    },

    countOutOfTurn: () =>
      withStoreErrors(
        async () => redis.zcount(keys.outOfTurn, (await storeTime()) - OUT_OF_TURN_MS, '+inf'),
        'countOutOfTurn',
      ),

    async submitRun(run, context) {
      if (run.append) validateAddition(run.tasks);
      const chunks = chunkRun(run, policies);
      const send = async (i: number): Promise<Reply[]> => {
        const mode = run.append ? 'append' : i === 0 ? 'new' : 'more';
        const head = runHead(run, context, { mode, last: i === chunks.length - 1, total: run.tasks.length });
        return unlessArchived(await execute(scripts.submitRun, head.concat(chunks[i]!))) as Reply[];
      };
      // The first call checks that the run can be stored, and the middle calls run concurrently. The last call starts the
      // run, so it waits for all others: if Redis refused one (out of memory), its tasks would be missing.
      let answer = await send(0);
      const last = chunks.length - 1;
      for (let from = 1; from <= last && answer[0] === 'accepted';) {
        const until = from === last ? chunks.length : Math.min(from + MAX_CONCURRENT_CHUNKS, last);
        const answers = await Promise.all(chunks.slice(from, until).map((_, n) => send(from + n)));
        answer = answers.find((each) => each[0] !== 'accepted') ?? answers[answers.length - 1]!;
        from = until;
      }
      const [outcome, ...rest] = answer;
      switch (outcome) {
        case 'accepted': {
          const released = releasedTasks(rest as Released);
          const ready = [...released.ready];
          let { more } = released;
          if (more && run.leaveRest === true) return { outcome, ready, more };
          while (more) {
            const next = await release(RELEASE_TASKS, run.assigns);
            ready.push(...next.ready);
            more = next.more;
          }
          return { outcome, ready };
        }
        case 'refused':
          return refusedAnswer(answer);
        case 'full':
          return fullAnswer(answer);
        case 'tree_cancelled':
          return { outcome, top: rest[0] as string };
        case 'deduplicated':
        case 'replaced':
          return { outcome, id: rest[0] as string };
        case 'order_full':
        case 'task_exists':
          return { outcome, key: rest[0] as string };
        case 'unknown_dependency': {
          const [task, dependency] = rest as [string, string];
          return { outcome, task, dependency };
        }
        default:
          return { outcome: outcome as 'duplicate' | 'conflict' | 'busy' | 'early' | 'erased' | 'no_run' };
      }
    },

    async uniqueHolder(id, digest) {
      return ((await execute(scripts.uniqueHolder, [id, digest])) as string) || undefined;
    },

    async hasOrderKey(_id, key) {
      return (await withStoreErrors(() => redis.exists(keys.orderQueue(key)))) === 1;
    },

    async giveUpOrder(id) {
      return readyTasks(await execute(scripts.giveUpOrder, [id]));
    },

    async wasErased(id) {
      return (await execute(scripts.wasErased, [id])) === 1;
    },

    async survivorOf(id) {
      return ((await execute(scripts.survivorOf, [id])) as string) || undefined;
    },

    placeInOrder(id, key) {
      const queue = keys.orderQueue(key);
      return withStoreErrors(async () => {
        const [ahead, [head]] = await Promise.all([redis.zrank(queue, id), redis.zrange(queue, 0, '0')]);
        return ahead === null || head === undefined ? undefined : { head, ahead };
      }, 'placeInOrder');
    },

    async missing(ids) {
      if (ids.length === 0) return [];
      const there = await withStoreErrors(() => redis.exists(ids.map((id) => keys.task(id))), 'missing');
      if (there === ids.length) return [];
      const each = await withStoreErrors(() => Promise.all(ids.map((id) => redis.exists(keys.task(id)))), 'missing');
      return ids.filter((_, i) => each[i] === 0);
    },
  } satisfies Partial<QueueStore>;
}
