// Tasks that only some agents may take: releases and their pins, required tags, and the pick list of an agent.
import { capability, workflow } from 'muster';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

/** After the upgrade, only the check of their scenario starts agents for these capabilities. */
export const ROUTED = ['released', 'tagged', 'balanced'];

/** Its workflow returns the release that began it, and the release that finished it. */
const joinRelease = (s: Stage, release: string) =>
  s.join(
    release,
    workflow('released', async (_, flow) => {
      const began = await flow.step('begin', () => release);
      await flow.approval('continue');
      return [began, release];
    }),
    { release },
  );

const joinWithTags = (s: Stage, id: string, tags: string[], ran: string[] = []) =>
  s.join(
    id,
    capability('tagged').handle((input) => void ran.push(`${(input as { name: string }).name} on ${id}`)),
    { tags, concurrency: 1 },
  );

export const routes: Scenario[] = [
  {
    name: 'a suspended and a ready workflow that are pinned to an earlier release',
    since: '0.4.0',
    async arrange(s) {
      const monday = await joinRelease(s, 'monday');
      await s.startUntilSuspended('released');
      s.notes.ready = s.id;
      await s.startUntilSuspended('released');
      await (await joinRelease(s, 'tuesday')).stop();
      await monday.stop();
      await s.client.approve(s.notes.ready);
    },
    async check(s) {
      expect(await s.client.releases.get('monday')).toMatchObject({ status: 'stranded', pinned: 2 });
      // Without the stored order, the release that joins last would be the newest.
      await joinRelease(s, 'tuesday');
      await s.client.approve(s.id);
      await joinRelease(s, 'monday');
      await s.completes(['monday', 'monday'], []);
      expect(await s.result(s.notes.ready)).toEqual(['monday', 'monday']);
      const { id } = await s.client.submit('released', s.job('new'));
      await s.untilStatus('suspended', id);
      await s.client.approve(id);
      expect(await s.result(id)).toEqual(['tuesday', 'tuesday']);
    },
  },
  {
    name: 'a canary with a rule for its rollback',
    since: '0.4.0',
    arrange: (s) => s.client.releases.promote('canary', { percent: 10, rollbackIf: { maxExtraFailures: 5 } }),
    async check(s) {
      expect(await s.client.releases.get('canary')).toMatchObject({
        percent: 10,
        rollback_if: { max_extra_failures: 5 },
      });
    },
  },
  {
    name: 'tasks of two priorities that require a tag which no agent has',
    since: '0.4.0',
    async arrange(s) {
      const plain = await joinWithTags(s, 'plain', []);
      for (const priority of ['P3', 'P1'] as const)
        s.notes[priority] = (await s.client.submit('tagged', s.job(priority), { priority, requires: ['gpu'] })).id;
      await plain.stop();
    },
    async check(s) {
      const ran: string[] = [];
      await joinWithTags(s, 'plain', [], ran);
      await joinWithTags(s, 'fast', ['gpu'], ran);
      await Promise.all([s.result(s.notes.P3), s.result(s.notes.P1)]);
      expect(ran).toEqual(['P1 on fast', 'P3 on fast']);
    },
  },
  {
    name: 'a task in the pick list of the agent that it is assigned to',
    since: '0.4.0',
    arrange: async () => undefined,
    async whileDown(s) {
      s.notes.id = (await s.client.submit('work', s.job('assigned'), { assignedTo: 'main', priority: 'P1' })).id;
      await s.untilStatus('dispatched');
    },
    check: (s) => s.completes('assigned done', ['assigned']),
  },
];
