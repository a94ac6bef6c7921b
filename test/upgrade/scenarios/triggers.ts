// Triggers that watch, and one that has stopped.
import { eventually } from '../../support/eventually.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

/** The paths of the service that work before the upgrade. Afterwards all fail. */
export const HEALTHY_BEFORE_UPGRADE = ['/shop'];

/** A trigger that submits one task, and stops if the failure continues. */
const watch = (s: Stage, name: string) =>
  s.client.triggers.set({
    name,
    when: { url: `${s.service}/${name}`, fails: 1, every_ms: 1000 },
    task: { capability: 'work', parameters: s.job('restart') },
    most_per_hour: 1,
  });

const untilStopped = (s: Stage, name: string) =>
  eventually(
    () => s.client.triggers.get(name),
    (trigger) => trigger?.status === 'stopped',
  );

const FAILING = { capability: 'build', failed_percent: 30, within_ms: 120_000, at_least: 5 };

export const triggers: Scenario[] = [
  {
    name: 'a trigger whose address fails after the upgrade',
    arrange: (s) => watch(s, 'shop'),
    async check(s) {
      expect(await untilStopped(s, 'shop')).toMatchObject({ fired: 1 });
      expect(s.effects).toEqual(['restart']);
    },
  },
  {
    name: 'a trigger that has fired and stopped',
    async arrange(s) {
      await watch(s, 'search');
      await untilStopped(s, 'search');
    },
    async check(s) {
      expect(await s.client.triggers.get('search')).toMatchObject({ status: 'stopped', fired: 1 });
      await s.client.triggers.resume('search');
      expect(await untilStopped(s, 'search')).toMatchObject({ fired: 2 });
      expect(s.effects).toEqual(['restart']);
    },
  },
  {
    name: 'a trigger that watches a capability',
    arrange: (s) => s.client.triggers.set({ name: 'builds', when: FAILING, task: { capability: 'work' } }),
    async check(s) {
      expect(await s.client.triggers.get('builds')).toMatchObject({ status: 'watching', when: FAILING, fired: 0 });
    },
  },
];
