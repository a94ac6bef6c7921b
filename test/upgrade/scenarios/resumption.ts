// What a task needs besides its steps in order to continue: a cache entry, or a parsed input.
import { randomUUID } from 'node:crypto';
import { capability, workflow } from 'muster';
import { z } from 'zod';
import type { Scenario } from './scenario.js';

/** An agent caches a workflow whose history has this many entries. */
const CACHED_STEPS = 64;

export const resumption: Scenario[] = [
  {
    name: 'a suspended workflow that the killed agent had cached',
    since: '0.4.0',
    async workflow(flow, { effect }) {
      for (let i = 0; i < CACHED_STEPS; i++) await flow.step(`step ${i}`, () => effect(`step ${i}`));
      await flow.approval('continue');
      return flow.step('last', () => effect('last'));
    },
    arrange: (s) => s.startUntilSuspended('flow'),
    async check(s) {
      await s.client.approve(s.id);
      await s.completes('last done', ['last']);
    },
  },
  {
    name: 'a workflow whose input has a generated default',
    since: '0.4.0',
    offers(scriptOf) {
      const input = z.object({ scenario: z.string(), key: z.string().default(() => randomUUID()) });
      return [
        workflow(capability('generated', { input }), async ({ scenario, key }, flow) => {
          await flow.step('first', () => scriptOf(scenario).effect(`key ${key}`));
          await flow.approval('continue');
          return `key ${key}`;
        }),
      ];
    },
    arrange: (s) => s.startUntilSuspended('generated'),
    async check(s) {
      await s.client.approve(s.id);
      await s.completes(s.recordedKey, []);
    },
  },
];
