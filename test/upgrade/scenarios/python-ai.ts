// Runs of Pydantic AI. Their code is in python_ai.py and python_deps.py.
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';

async function start(s: Stage, capability: string, tools: string): Promise<void> {
  s.notes.id = (await s.client.submit(capability, { prompt: `${s.scenario}: ${tools}` }, { budget: { usd: 5 } })).id;
}

const untilAsking =
  (capability: string): Scenario['arrange'] =>
  async (s) => {
    await start(s, capability, 'look_up notify+refund');
    await s.untilAsking();
    await s.untilStatus('suspended');
  };

const refunds: Scenario['check'] = async (s) => {
  await s.completes('look_up done, notify done, refund 7 done', ['refund 7', 'round 3']);
  expect(await s.client.budgets.get(s.id)).toMatchObject({ spent: { tokens: 300, usd: 0.03 } });
};

const approves: Scenario['check'] = async (s) => {
  await s.isAsking('refund');
  expect(s.effects).toEqual([]);
  expect(await s.client.approve(s.id)).toBe(true);
  await refunds(s);
};

const untilPaying =
  (name: string): Scenario['arrange'] =>
  async (s) => {
    s.notes.id = (await s.client.submit('python_flow', s.job(name))).id;
    await s.untilAsking();
    await s.untilStatus('suspended');
  };

const keepsCarts: Scenario['check'] = async (s) => {
  expect(await s.client.approve(s.id)).toBe(true);
  const runs = [
    ['add for ann done', 4, true],
    ['add for bob done, pay for 1 done', 6, true],
  ];
  await s.completes(runs, ['pay for 1', 'round 3']);
};

export const pythonAi: Scenario[] = [
  {
    name: 'a Pydantic AI run in a workflow that waits for approval',
    arrange: untilAsking('python_ai_flow'),
    check: approves,
  },
  {
    name: 'a Pydantic AI run in a handler that waits for approval',
    arrange: untilAsking('python_ai_handler'),
    check: approves,
  },
  {
    name: 'a Pydantic AI run with an approval that no agent has seen',
    arrange: untilAsking('python_ai_flow'),
    whileDown: (s) => s.client.approve(s.id),
    check: refunds,
  },
  {
    name: 'a Pydantic AI run whose tool is refused after the upgrade',
    arrange: untilAsking('python_ai_flow'),
    async check(s) {
      await s.client.refuse(s.id, { reason: 'too late' });
      await s.completes(expect.stringMatching(/^look_up done, notify done, .*too late/), ['round 3']);
    },
  },
  {
    name: 'a Pydantic AI run that was killed in a tool',
    async arrange(s) {
      await start(s, 'python_ai_flow', 'look_up book');
      await s.untilEffect('book');
    },
    check: (s) => s.completes('look_up done, book done', [s.recordedKey, 'book', 'round 3']),
  },
  {
    name: 'a finished and a waiting Pydantic AI run whose tools have changed deps',
    since: '0.3.0',
    arrange: untilPaying('carts'),
    check: keepsCarts,
  },
  {
    name: 'a finished and a waiting Pydantic AI run with keys, whose deps vary',
    since: '0.3.0',
    arrange: untilPaying('keyed_carts'),
    check: keepsCarts,
  },
];
