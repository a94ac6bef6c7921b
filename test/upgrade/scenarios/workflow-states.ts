// Workflows that were killed, paused, restored or completed before the upgrade; patterns; and workflows without code.
import type { Scenario } from './scenario.js';

/** `b` returns its idempotency key, which tells two runs of the step apart. */
const restorable: Scenario['workflow'] = async (flow, { effect, job }) => {
  const a = await flow.step('a', () => effect('a'));
  const b = await flow.step('b', (key) => effect(`b ${key}`));
  const c = await flow.task('c', 'work', job('c'));
  await flow.event('gate');
  return [a, b, c];
};
const keysOfB = (effects: readonly string[]): string[] => effects.filter((effect) => effect.startsWith('b '));

const pausable: Scenario['workflow'] = async (flow, { effect }) => [
  await flow.step('first', () => effect('first')),
  await flow.event('gate'),
  await flow.step('last', () => effect('last')),
];

export const workflowStates: Scenario[] = [
  {
    name: 'a workflow that was killed in the middle of a step',
    workflow: async (flow, { effect, hangs, job }) => [
      await flow.step('first', () => effect('first')),
      await flow.task('second', 'work', job('second')),
      await flow.step('charge', async (key) => {
        effect(`key ${key}`);
        return hangs('charge');
      }),
      await flow.step('last', () => effect('last')),
    ],
    async arrange(s) {
      await s.start('flow');
      await Promise.all([s.untilEffect('charge'), s.untilStep('second')]);
    },
    async check(s) {
      // The step runs again, with the same idempotency key.
      const key = s.recorded.effects.find((effect) => effect.startsWith('key '))!;
      await s.completes(['first done', 'second done', 'charge done', 'last done'], [key, 'charge', 'last']);
      await s.hasSteps(['first', 'second', 'charge', 'last']);
    },
  },
  {
    name: 'a workflow with state updates',
    async workflow(flow, { effect }) {
      const add = (name: string) =>
        flow.update<{ total?: number }>(name, (state) => {
          effect(name);
          return { ...state, total: (state.total ?? 0) + 1 };
        });
      const before = [await add('one'), await add('two')];
      await flow.event('gate');
      return [...before, await add('three')];
    },
    async arrange(s) {
      await s.startUntilSuspended('flow');
      await s.client.workflows.updateState(s.id, { owner: 'ann' });
    },
    async check(s) {
      await s.client.workflows.send(s.id, 'gate');
      await s.completes([{ total: 1 }, { total: 2 }, { total: 3, owner: 'ann' }], ['three']);
      expect(await s.client.workflows.getState(s.id)).toMatchObject({ state: { total: 3, owner: 'ann' }, version: 4 });
    },
  },
  {
    name: 'a workflow that was restored to an earlier step, and has repeated the later ones',
    workflow: restorable,
    async arrange(s) {
      await s.start('flow');
      await s.untilStep('c');
      await s.untilStatus('suspended');
      await s.client.workflows.restoreCheckpoint(s.id, 'a');
      await s.untilStep('c', 2);
      await s.untilStatus('suspended');
    },
    async check(s) {
      await s.client.workflows.send(s.id, 'gate');
      await s.completes(['a done', `${keysOfB(s.recorded.effects)[1]} done`, 'c done'], []);
    },
  },
  {
    name: 'a workflow that was restored to an earlier step, and has not run since',
    workflow: restorable,
    async arrange(s) {
      await s.start('flow');
      await s.untilStep('c');
      await s.untilStatus('suspended');
    },
    whileDown: (s) => s.client.workflows.restoreCheckpoint(s.id, 'a'),
    async check(s) {
      await s.untilEffect('c');
      await s.client.workflows.send(s.id, 'gate');
      const [b] = keysOfB(s.effects);
      await s.completes(['a done', `${b} done`, 'c done'], [b!, 'c']);
      expect(s.recorded.effects).not.toContain(b);
    },
  },
  {
    name: 'a workflow that is restored after the upgrade to a step from before it',
    workflow: restorable,
    async arrange(s) {
      await s.start('flow');
      await s.untilStep('c');
      await s.untilStatus('suspended');
    },
    async check(s) {
      await s.client.workflows.restoreCheckpoint(s.id, 'b');
      await s.untilEffect('c');
      await s.client.workflows.send(s.id, 'gate');
      await s.completes(['a done', `${keysOfB(s.recorded.effects)[0]} done`, 'c done'], ['c']);
    },
  },
  {
    name: 'a paused workflow that has stopped before its next step',
    workflow: pausable,
    async arrange(s) {
      await s.startUntilSuspended('flow');
      await s.client.workflows.pause(s.id);
      await s.client.workflows.send(s.id, 'gate', 'open');
      await s.untilStatus('suspended');
    },
    async check(s) {
      expect(await s.client.workflows.getState(s.id)).toMatchObject({ status: 'paused', paused: true });
      expect(s.effects).toEqual([]);
      await s.client.workflows.resume(s.id);
      await s.completes(['first done', 'open', 'last done'], ['last']);
    },
  },
  {
    name: 'a workflow that was paused while it waited for an event',
    workflow: pausable,
    async arrange(s) {
      await s.startUntilSuspended('flow');
      await s.client.workflows.pause(s.id);
    },
    async check(s) {
      await s.client.workflows.send(s.id, 'gate', 'open');
      await s.untilStatus('suspended');
      expect(await s.client.workflows.getState(s.id)).toMatchObject({ status: 'paused', paused: true });
      expect(s.effects).toEqual([]);
      await s.client.workflows.resume(s.id);
      await s.completes(['first done', 'open', 'last done'], ['last']);
    },
  },
  {
    name: 'a completed workflow',
    workflow: async (flow, { effect, job }) => [
      await flow.step('first', () => effect('first'), { undo: () => effect('undo first') }),
      await flow.task('second', 'work', job('second')),
      await flow.update('note', () => ({ shipped: true })),
    ],
    async arrange(s) {
      await s.start('flow');
      await s.client.result(s.id);
    },
    async check(s) {
      await s.completes(['first done', 'second done', { shipped: true }], []);
      await s.hasSteps(['first', 'second', 'note']);
      await expect(s.client.workflows.send(s.id, 'late')).rejects.toMatchObject({ code: 'WORKFLOW_ENDED' });
      const listed = await s.client.workflows.list({ type: 'flow' });
      expect(listed.filter(({ workflow_id: id }) => id === s.id)).toHaveLength(1);
    },
  },
  {
    name: 'a pattern that waits for an approval',
    async arrange(s) {
      const pattern = {
        pattern: 'release',
        input: { aspects: 'list' },
        steps: {
          write: { task: 'work', input: s.job('write') },
          review: { task: 'work', each: '${input.aspects}', input: s.job('${item}') },
          allowed: { approval: 'Release the text?' },
          release: { when: '${steps.allowed}', task: 'work', input: s.job('release') },
        },
        output: ['${steps.write}', '${steps.review}', '${steps.release}'],
      };
      s.notes.id = (await s.client.submit('run-pattern', { pattern, input: { aspects: ['style', 'facts'] } })).id;
      await s.untilAsking();
    },
    async check(s) {
      await s.isAsking('Release the text?');
      expect(await s.client.approve(s.id)).toBe(true);
      await s.completes(['write done', ['style done', 'facts done'], 'release done'], ['release']);
      expect(await s.client.workflows.getState(s.id)).toMatchObject({ pattern: 'release' });
    },
  },
  {
    name: 'a manual workflow with checkpoints',
    async arrange({ client: { workflows }, notes }) {
      const { workflow_id: id } = await workflows.createWorkflow('migration', { state: { table: 1 } });
      notes.id = id;
      await workflows.updateState(id, { table: 2 }, { step: 'copy' });
      await workflows.checkpoint(id, 'copied');
      await workflows.updateState(id, { table: 3 }, { step: 'verify' });
      await workflows.checkpoint(id, 'verified');
    },
    async check({ client: { workflows }, id }) {
      expect(await workflows.getState(id)).toMatchObject({ current_step: 'verify', state: { table: 3 }, version: 3 });
      await expect(workflows.createWorkflow('migration', { id })).rejects.toMatchObject({ code: 'WORKFLOW_EXISTS' });
      expect((await workflows.restoreCheckpoint(id, 'copied')).state).toEqual({ table: 2 });
      const ended = await workflows.updateState(id, { rows: 7 }, { status: 'completed' });
      expect(ended).toMatchObject({ status: 'completed', state: { table: 2, rows: 7 } });
    },
  },
];
