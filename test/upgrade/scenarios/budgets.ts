// Budgets that are partly spent.
import type { Scenario } from './scenario.js';

/** Spends 600 tokens before its approval, and `tokens` after it. */
const spending =
  (tokens: number): Scenario['handler'] =>
  async (context, { job }) => {
    await context.once('before', () => context.spend({ tokens: 600 }));
    await context.subtask('child', 'work', job('child'));
    await context.approval('continue');
    return context.spend({ tokens });
  };

const arrange: Scenario['arrange'] = async (s) => {
  await s.start('handler', { budget: { tokens: 1000 } });
  await s.untilAsking();
};

export const budgets: Scenario[] = [
  {
    name: 'a budget that is partly spent',
    handler: spending(300),
    arrange,
    async check(s) {
      await s.client.approve(s.id);
      await s.completes({ tokens: 100 }, []);
      const { body } = await s.http.ask(`GET /api/v1/budgets/${s.id}`);
      expect(body).toMatchObject({ descendants: 1, limits: { tokens: 1000 }, spent: { tokens: 900 } });
    },
  },
  {
    name: 'a budget that is exceeded after the upgrade',
    handler: spending(500),
    arrange,
    async check(s) {
      await s.client.approve(s.id);
      await expect(s.result()).rejects.toMatchObject({ code: 'TASK_DEAD', cause: { code: 'BUDGET_SPENT' } });
    },
  },
];
