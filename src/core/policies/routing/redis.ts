// The Redis implementation of store.ts.

import { batchedOn } from '../../../base/redis/in-process.js';
import { type Argument, loadReader, loadScript, type Reply } from '../../../base/redis/script.js';
import { type GrantReply, grant, type ReadyReply, readyTask, readyTasks } from '../../queue/task/answers.js';
import { BATCH, type TaskConnection } from '../../queue/task/connection.js';
import { NO_PICKS, type PickCounts } from './pick-lists.js';
import type { Picked, PickRequest, RoutingStore } from './store.js';

const FOLDER = 'core/policies/routing';
const scripts = {
  pick: loadScript(FOLDER, 'pick'),
  setOpenings: loadScript(FOLDER, 'set-openings'),
  countPicks: loadReader(FOLDER, 'count-picks'),
};

export function redisRouting({ redis, execute }: TaskConnection): RoutingStore {
  async function pickBatch(items: readonly PickRequest[]): Promise<(Picked | undefined)[]> {
    const args: Argument[] = [];
    for (const { holder, kind, priority, agent, capabilities, failing = [] } of items)
      args.push(holder, kind, priority, agent, failing.join(' '), capabilities.join(' '));
    return ((await execute(scripts.pick, args)) as Reply[]).map(picked);
  }

  return {
    async setOpenings({ agent, instance, capabilities }) {
      const openings = capabilities.flatMap(({ name, slots, urgent, prefetch = 0 }) => [name, slots, urgent, prefetch]);
      return (await execute(scripts.setOpenings, [agent, instance, ...openings])) === 1;
    },

    async countPicks({ agent, holder = '', capabilities }) {
      return pickCounts(await execute(scripts.countPicks, [agent, holder, ...capabilities]));
    },

    pick: batchedOn(redis, BATCH, pickBatch),
  };
}

function pickCounts(reply: Reply): PickCounts {
  const [started, addressed, capabilities] = reply as [] | [number[], number[], string[]];
  return started === undefined ? NO_PICKS : { started, addressed: addressed!, capabilities: capabilities! };
}

function picked(reply: Reply): Picked | undefined {
  const [described, granted, ready] = reply as [] | [ReadyReply, GrantReply, Reply];
  if (described === undefined) return undefined;
  return { task: readyTask(described), grant: grant(described[0], granted!), ready: readyTasks(ready!) };
}
