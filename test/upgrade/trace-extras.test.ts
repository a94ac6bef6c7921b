// An agent of 0.5.0 knows neither tracestate nor baggage, but must run the tasks that have them.
// As an administrator: the agent runs from the sources of another release, without a manager.
import { world } from '../support/world.js';
import { sourcesOf } from './releases.js';

const earlier = sourcesOf('792d42790', { inEveryRun: true });

(earlier === undefined ? it.skip : it)(
  'an earlier agent runs a task with tracestate and baggage, in its trace',
  async () => {
    const w = await world();
    try {
      await w.spawnAgent('ann', { from: earlier });
      const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
      const client = w.client.onBehalfOf({
        traceparent,
        traceExtras: { tracestate: 'shop=eu1', baggage: 'plan=gold' },
      });
      const tasks = [
        { key: 'first', capability: 'work' },
        {
          key: 'second',
          capability: 'work',
          after: ['first'],
          parameters: { failFirst: true },
          retry: { base_ms: 10 },
        },
      ];
      const id = `${(await client.run({ tasks })).id}.second`;
      expect(await client.result(id)).toMatchObject({ agent: 'ann', attempt: 2 });
      expect(await client.task(id)).toMatchObject({ traceparent });
    } finally {
      await w.close();
    }
  },
  120_000,
);
