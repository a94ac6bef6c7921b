// Tasks that share one message.
import type { Scenario } from './scenario.js';

const NAMES = ['a', 'b', 'c', 'd', 'e'];

export const packs: Scenario[] = [
  {
    name: 'a pack of tasks, one of them cancelled',
    goneIn: '0.7.0',
    async arrange(s) {
      const tasks = NAMES.map((key) => ({ key, capability: 'packed', parameters: s.job(key) }));
      const run = await s.client.run({ id: 'pack', tasks });
      for (const id of run.tasks) await s.untilStatus('dispatched', id);
      await s.client.cancel('pack.c');
    },
    async check(s) {
      const others = NAMES.filter((name) => name !== 'c');
      const results = await Promise.all(others.map((name) => s.result(`pack.${name}`)));
      expect(results).toEqual(others.map((name) => `${name} done`));
      expect(s.effects.toSorted()).toEqual(others);
    },
  },
];
