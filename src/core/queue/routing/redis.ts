// The Redis implementation of store.ts.

import { batchedOn } from '../../../base/redis/in-process.js';
import { type Argument, loadReader, loadScript, type Reply } from '../../../base/redis/script.js';
import { readyTask, readyTasks } from '../task/answers.js';
import { BATCH, type TaskConnection } from '../task/connection.js';
import type { AssignedTask } from '../task/store-types.js';
import { NO_PICKS } from './pick-lists.js';
import type { Picked, PickRequest, RoutingStore } from './store.js';

const FOLDER = 'core/queue/routing';
const scripts = {
  pick: loadScript(FOLDER, 'pick'),
  setOpenings: loadScript(FOLDER, 'set-openings'),
  countPicks: loadReader(FOLDER, 'count-picks'),
};

export function redisRouting({ redis, execute }: TaskConnection): RoutingStore {
  async function pickBatch(items: readonly PickRequest[]): Promise<Picked[]> {
    const args: Argument[] = [];
    for (const { holder, kind, priority, agent, capabilities, failing = [] } of items)
      args.push(holder, kind, priority, agent, failing.join(' '), capabilities.join(' '));
    const [ready, ...picked] = (await execute(scripts.pick, args)) as Reply[];
    return picked.map((task, i) => ({
      task: task === 0 ? undefined : (readyTask(task) as AssignedTask),
      ready: i === 0 ? readyTasks(ready!) : [],
    }));
  }

  return {
    async setOpenings({ instance, capabilities }) {
      const openings = capabilities.flatMap(({ name, slots, urgent, prefetch = 0 }) => [name, slots, urgent, prefetch]);
      return (await execute(scripts.setOpenings, [instance, ...openings])) === 1;
    },

    async countPicks({ agent, holder = '', capabilities }) {
      const reply = await execute(scripts.countPicks, [agent, holder, ...capabilities]);
      const [isOverdue, held, started, unstarted] = reply as [number, number, number[]?, number[]?];
      const counts = started === undefined ? NO_PICKS : { started, new: unstarted! };
      return { counts, held, hasOverdueTimers: isOverdue === 1 };
    },

    pick: batchedOn(redis, BATCH, pickBatch),
  };
}
