// With MUSTER_ASSIGN=off, every ordinary task is consumed from its priority queue.

import { capability } from '../../../../src/index.js';
import { VirtualWorld } from '../../virtual-world.js';

it.each(['pull', 'push'] as const)(
  'publishes single tasks, dependents and children to their queue in %s mode',
  async (fetchMode) => {
    const w = await VirtualWorld.open({ settings: { MUSTER_ASSIGN: 'off' } });
    try {
      const ran: string[] = [];
      const job = capability('job').handle(async (input, { id, client }) => {
        ran.push(id);
        if (input === 'parent') await client.result(await client.submit('job', 'child'));
      });
      const ann = await w.join('ann', job, { concurrency: 4, fetchMode });
      await w.client.limits.set('one', { concurrency: 1 });
      const chain = ['a', 'b', 'c', 'd'].map((key, i, keys) => ({ key, capability: 'job', after: keys.slice(0, i) }));
      await w.client.result(`${(await w.client.run({ tasks: chain })).id}.d`);
      for (const options of [{}, { orderKey: 'cart' }, { limits: ['one'] }]) {
        const tasks = await Promise.all([1, 2, 3].map((n) => w.client.submit('job', n, options)));
        for (const task of tasks) await w.client.result(task);
      }
      await w.client.result(await w.client.submit('job', 'parent'));
      await Promise.all([w.client, ann].map(({ instance }) => instance.dispatcher.flushed()));

      const queued = w.seen('task.dispatched').filter(({ routing_key }) => routing_key === 'task.job.p2');
      expect(ran).toHaveLength(15);
      expect(new Set(queued.map(({ task }) => task))).toEqual(new Set(ran));
    } finally {
      await w.close();
    }
  },
);
