// Finished trees. The recorder waits until a manager has moved all of them to the archive.
import type { Scenario } from './scenario.js';

const ORDER = { idempotencyKey: 'order 7', labels: { customer: 'Soylent' }, budget: { usd: 1 } };

export const archive: Scenario[] = [
  {
    name: 'an archived tree with a stream, a log, costs and an idempotency key',
    async workflow(flow, { effect, job }) {
      await flow.step('write', async () => {
        flow.context.log.info('writing');
        for (const chunk of ['Hello', { to: 'é😀' }]) await flow.context.emit(chunk);
        await flow.context.spend({ usd: 0.25 });
        effect('write');
      });
      return flow.task('send', 'work', job('send'));
    },
    arrange: (s) => s.start('flow', ORDER),
    async check(s) {
      const again = await s.client.submit('flow', { scenario: s.scenario }, ORDER);
      expect(again.id).toBe(s.id);
      await s.completes('send done', []);
      await s.hasSteps(['write', 'send']);
      expect(await s.chunks()).toEqual(['Hello', { to: 'é😀' }]);
      const lines = [];
      for await (const line of s.client.logs(s.id)) lines.push(line);
      expect(lines).toMatchObject([{ message: 'writing' }]);
      expect(await s.client.tasks({ labels: ORDER.labels })).toHaveLength(2);
      expect(await s.client.tasks({ parent: s.id })).toMatchObject([{ capability: 'work', status: 'completed' }]);
      expect(await s.client.budgets.get(s.id)).toMatchObject({ limits: { usd: 1 }, spent: { usd: 0.25 } });
      const fork = await s.client.workflows.fork(s.id, 'write');
      expect([await s.result(fork.id), s.effects]).toEqual(['send done', ['send']]);
    },
  },
  {
    name: 'an archived dead handler that is replayed',
    handler: async (context, { effect, fails }) => [await context.once('pay', () => effect('pay')), fails('ship')],
    async arrange(s) {
      await s.start('handler', { retry: { max_attempts: 1 } });
      await s.untilDead();
    },
    async check(s) {
      expect(await s.client.task(s.id)).toMatchObject({ status: 'dead', error: { code: 'BROKEN' } });
      await s.replay();
      await s.completes(['pay done', 'ship done'], ['ship']);
    },
  },
  {
    name: 'an archived run whose dead task is replayed',
    async arrange(s) {
      const broken = { ...s.job('b'), before: 'fails' };
      const run = await s.client.run({
        tasks: [
          { key: 'a', capability: 'work', parameters: s.job('a') },
          { key: 'b', capability: 'work', parameters: broken, after: ['a'], retry: { max_attempts: 1 } },
          { key: 'c', capability: 'work', parameters: s.job('c'), after: ['b'] },
        ],
      });
      s.notes.run = run.id;
      s.notes.id = `${run.id}.b`;
      await s.untilDead();
    },
    async check(s) {
      expect(await s.client.runState(s.notes.run!)).toMatchObject({ status: 'failed' });
      await s.replay();
      await s.untilStatus('completed', `${s.notes.run}.c`);
      expect(await s.client.runState(s.notes.run!)).toMatchObject({ status: 'completed' });
      expect(s.effects).toEqual(['b', 'c']);
    },
  },
];
