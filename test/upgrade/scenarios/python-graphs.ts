// LangGraph graphs and their conversations in Python. Their code is in python_graphs.py.
import type { AfterUpgrade } from './after-upgrade.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

/** Starts a turn of the scenario's conversation, in which the model calls these tools. Resolves to its task. */
async function say({ client, scenario }: Stage, tools: string, tenant = 'shop'): Promise<string> {
  const input = { user: scenario, messages: [['user', `${scenario}: ${tools}`]] };
  return (await client.submit('python_chat', input, { tenant, budget: { usd: 5 } })).id;
}

async function answerOf(s: AfterUpgrade, id: string): Promise<string | undefined> {
  const { messages } = (await s.result(id)) as { messages: { content: string }[] };
  return messages.at(-1)?.content;
}

const untilSecondTurnAsks: Scenario['arrange'] = async (s) => {
  await s.untilStatus('completed', await say(s, 'look_up'));
  s.notes.id = await say(s, 'look_up refund');
  await s.untilAsking();
  await s.untilStatus('suspended');
};

const hasTitle: Scenario['check'] = (s) =>
  s.completes({ scenario: s.scenario, log: ['first done', 'draft done', 'Notes', 'last done'] }, ['last']);

export const pythonGraphs: Scenario[] = [
  {
    name: 'a Python graph that waits in interrupt()',
    arrange: (s) => s.startUntilSuspended('python_interrupt'),
    async check(s) {
      await s.isAsking('What is the title?');
      expect(await s.client.approve(s.id, { note: 'Notes' })).toBe(true);
      await hasTitle(s);
    },
  },
  {
    name: 'a Python graph with an answer that no agent has seen',
    arrange: (s) => s.startUntilSuspended('python_interrupt'),
    whileDown: (s) => s.client.approve(s.id, { note: 'Notes' }),
    check: hasTitle,
  },
  {
    name: 'a Python graph that was killed in a node after ask()',
    async arrange(s) {
      await s.start('python_ask');
      await s.untilEffect('delegate');
    },
    async check(s) {
      const log = ['first done', 'child done', 'delegate done', 'last done'];
      await s.completes({ scenario: s.scenario, log }, ['delegate', 'last']);
    },
  },
  {
    name: 'a Python conversation whose second turn waits for approval',
    arrange: untilSecondTurnAsks,
    async check(s) {
      await s.isAsking('refund');
      expect(s.effects).toEqual([]);
      expect(await s.client.approve(s.id)).toBe(true);
      const results = 'look_up done, look_up done, refund 7 done';
      expect(await answerOf(s, s.id)).toBe(results);
      expect(await s.client.budgets.get(s.id)).toMatchObject({ spent: { tokens: 300, usd: 0.03 } });
      expect(await answerOf(s, await say(s, ''))).toBe(results);
      expect(s.effects).toEqual(['refund 7', 'model', 'model']);
    },
  },
  {
    name: 'a Python conversation whose tool is refused after the upgrade',
    arrange: untilSecondTurnAsks,
    async check(s) {
      await s.client.refuse(s.id, { reason: 'too late' });
      expect(await answerOf(s, s.id)).toMatch(/^look_up done, look_up done, .*too late/);
      expect(s.effects).toEqual(['model']);
    },
  },
  {
    name: 'a Python conversation between two turns',
    arrange: async (s) => s.untilStatus('completed', await say(s, 'look_up')),
    async check(s) {
      expect(await answerOf(s, await say(s, '', 'rival'))).toBe('');
      expect(await answerOf(s, await say(s, ''))).toBe('look_up done');
      expect(s.effects).toEqual(['model', 'model']);
    },
  },
  {
    name: 'a thread of a Python graph that a handler invokes',
    arrange: async (s) => s.client.result(await s.client.submit('python_saver', s.job('one'))),
    async check(s) {
      const { id } = await s.client.submit('python_saver', s.job('two'));
      expect([await s.result(id), s.effects]).toEqual([['one', 'first done', 'two', 'first done'], ['first']]);
    },
  },
];
