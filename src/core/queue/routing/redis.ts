// The Redis implementation of store.ts.

import type { Redis } from 'ioredis';
import { Channels } from '../../../base/redis/channels.js';
import { batchedOn } from '../../../base/redis/in-process.js';
import { type Argument, loadReader, loadScript, type Reply } from '../../../base/redis/script.js';
import type { TaskMessage } from '../../tasks/contract.js';
import type { ClaimedTask } from '../attempt/claimed.js';
import { type GrantReply, grant, readyTask, readyTasks, rootOf } from '../task/answers.js';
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

type Sent = [[id: string, granted: GrantReply, traceparent: string, root: string, hops: string], TaskMessage];

/** Decodes a message of assignments.lua. */
function assignedTasks(text: string): ClaimedTask[] {
  return (JSON.parse(text) as Sent[]).map(([[id, granted, traceparent, root, hops], message]) => ({
    grant: grant(id, granted),
    message,
    traceparent,
    root: root || rootOf(id),
    hops: Number(hops),
  }));
}

export function redisRouting({ redis, keys, execute }: TaskConnection, subscriber: Redis): RoutingStore {
  const assignments = new Channels(subscriber, assignedTasks);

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

    onAssigned: (instance, listener, onMissed) =>
      assignments.listen(keys.assignedChannel(instance), listener, onMissed),

    probeAssignments: () => assignments.probe(),

    async countPicks({ agent, holder = '', capabilities }) {
      const reply = await execute(scripts.countPicks, [agent, holder, ...capabilities]);
      const [isOverdue, held, started, unstarted] = reply as [number, number, number[]?, number[]?];
      const counts = started === undefined ? NO_PICKS : { started, new: unstarted! };
      return { counts, held, hasOverdueTimers: isOverdue === 1 };
    },

    pick: batchedOn(redis, BATCH, pickBatch),
  };
}
