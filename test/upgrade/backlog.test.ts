// Release 0.4.0 does not maintain the backlog index.

// As an administrator: the processes of an earlier release share the installation.
import { tasksIn } from '../../src/core/queue/backlog/groups.js';
import { readBacklog } from '../../src/core/queue/backlog/store.js';
import { capability } from '../../src/index.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { step, world } from '../support/world.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('2c92d97c', { inEveryRun: true });
const PATIENCE = { withinMs: 120_000 };

(earlier === undefined ? it.skip : it)(
  'counts are marked as approximate beside it, and are exact once it has left',
  async () => {
    const w = await world();
    try {
      const { instance } = w.client;
      const seen = async () => {
        const { groups, isApproximate } = await readBacklog(instance.ports);
        return { tasks: tasksIn(groups), isApproximate };
      };
      // This declares the queues.
      await (await w.join('bob', [capability('work').handle(() => null)])).stop();
      await instance.ports.tasks.setCap('tenant:acme', 10);
      const first = { key: 'first', capability: 'work', parameters: step({}) as never, tenant: 'acme' };
      const next = ['a', 'b'].map((key) => ({ key, capability: 'nobody', after: ['first'] }));
      const { id } = await w.client.run({ tasks: [first, ...next] });
      expect(await seen()).toEqual({ tasks: 1, isApproximate: false });

      // It leaves the entry of the task that it runs, and adds none for the two that it releases.
      const ann = await w.spawnAgent('ann', { from: earlier });
      await w.client.result(`${id}.first`);
      expect(await seen()).toEqual({ tasks: 2, isApproximate: true });
      expect(await audit(instance, { queues: false })).toMatchObject({ miscounted: 3, drift: 0 });

      await ann.stop();
      await w.manager();
      await eventually(seen, ({ isApproximate }) => !isApproximate, PATIENCE);
      expect(await seen()).toEqual({ tasks: 2, isApproximate: false });
      expect(await instance.ports.tasks.capStates()).toMatchObject([{ waiting: 0 }]);
      expect(await audit(instance, { queues: false })).not.toHaveProperty('miscounted');
    } finally {
      await w.close();
    }
  },
  300_000,
);
