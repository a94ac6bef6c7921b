// Python work that began at defaults 0.2, whose records the rules of today would not have made. Its code is in
// python_defaults_0_2.py.
import { eventually } from '../../support/eventually.js';
import type { AfterUpgrade } from './after-upgrade.js';
import type { BeforeUpgrade } from './before-upgrade.js';
import type { Scenario } from './scenario.js';

const FLOW = 'python_earlier_flow';
const HANDLER = 'python_earlier_handler';
const AUDITED_RUN = ['began', 'round 1', 'look_up', 'round 2', 'ended'];
const LOOKED_UP = 'look_up done';

async function start(s: BeforeUpgrade, capability: string, code: string): Promise<void> {
  s.notes.id = (await s.client.submit(capability, s.job(code), { budget: { usd: 5 } })).id;
}

const untilAsking =
  (capability: string, code: string): Scenario['arrange'] =>
  async (s) => {
    await start(s, capability, code);
    await s.untilAsking();
    await s.untilStatus('suspended');
  };

const untilDead =
  (capability: string, code: string): Scenario['arrange'] =>
  async (s) => {
    await start(s, capability, code);
    await s.untilDead();
  };

const approves =
  (result: unknown, effects: readonly string[]): Scenario['check'] =>
  async (s) => {
    expect(await s.client.approve(s.id)).toBe(true);
    await s.completes(result, effects);
  };

async function hasSpent(s: AfterUpgrade, tokens: number): Promise<void> {
  expect(await s.client.budgets.get(s.id)).toMatchObject({ spent: { tokens } });
}

/** Waits until the task is held, and follows the remedy in its error: the run gets the key of this record. */
async function deployKey(s: AfterUpgrade, record: string): Promise<void> {
  const keyIn = (task: unknown) => new RegExp(`'(#\\w+)' for '${record}'`).exec(JSON.stringify(task))?.[1];
  const held = await eventually(
    () => s.client.task(s.id),
    (task) => keyIn(task) !== undefined,
    { withinMs: 60_000 },
  );
  expect([held?.finished_at, s.effects]).toEqual([undefined, []]);
  await s.client.result(await s.client.submit('python_deploy_key', { scenario: s.scenario, key: keyIn(held)! }));
}

const finishesTwins = approves([LOOKED_UP, LOOKED_UP, LOOKED_UP], AUDITED_RUN);

const refunds: Scenario['check'] = async (s) => {
  await s.completes('look_up done, refund 7 done', ['refund 7', 'round 3', 'ended']);
  await hasSpent(s, 300);
};

const refundsWithKey: Scenario['check'] = async (s) => {
  await s.client.approve(s.id);
  await deployKey(s, 'model 1');
  await refunds(s);
};

const conversations: Scenario[] = [
  ...[FLOW, HANDLER].flatMap((capability): Scenario[] => [
    {
      name: `two equal Pydantic AI runs with tools in ${capability}`,
      arrange: untilAsking(capability, 'twins'),
      async check(s) {
        await finishesTwins(s);
        await hasSpent(s, 600);
      },
    },
    {
      name: `a Pydantic AI run with durable operations in ${capability}`,
      arrange: untilAsking(capability, 'audited'),
      async check(s) {
        await s.client.approve(s.id);
        await refunds(s);
      },
    },
  ]),
  {
    name: 'two equal Pydantic AI runs in a workflow that is forked after the upgrade',
    arrange: untilAsking(FLOW, 'twins'),
    async check(s) {
      s.notes.id = (await s.client.workflows.fork(s.id, 'check finished 2/1')).id;
      await s.untilStatus('suspended');
      await finishesTwins(s);
    },
  },
  {
    name: 'two equal Pydantic AI runs in a dead workflow',
    arrange: untilDead(FLOW, 'dying_twins'),
    async check(s) {
      await s.replay();
      await s.completes([LOOKED_UP, LOOKED_UP], []);
      await hasSpent(s, 400);
    },
  },
  {
    name: 'two equal Pydantic AI runs in a workflow that compensates after the upgrade',
    arrange: untilAsking(FLOW, 'undone_twins'),
    async check(s) {
      await s.client.approve(s.id);
      await s.untilUndone(['reserve', 'charge']);
      expect(s.effects).toEqual(['repay', 'release']);
    },
  },
  {
    name: 'two equal Pydantic AI runs in a dead handler whose replay skips the first',
    arrange: untilDead(HANDLER, 'skipped_twin'),
    async check(s) {
      await s.replay();
      await deployKey(s, 'model 2');
      await s.completes(LOOKED_UP, []);
    },
  },
  {
    name: 'a Pydantic AI run whose instructions differ in every replay',
    arrange: untilAsking(FLOW, 'varying_instructions'),
    check: refundsWithKey,
  },
  {
    name: 'a Pydantic AI run whose deps differ in every replay',
    arrange: untilAsking(HANDLER, 'varying_deps'),
    check: refundsWithKey,
  },
];

const mismatches: Scenario[] = [
  {
    name: 'a Python workflow that has continued past a Pydantic AI run that it does not reach',
    arrange: untilAsking(FLOW, 'replaced_run'),
    check: approves([LOOKED_UP, 'connect done'], ['round 1', 'connect', 'round 2']),
  },
  {
    name: 'a Python workflow that has continued past a renamed step',
    arrange: untilAsking(FLOW, 'renamed_step'),
    check: approves(['write done', 'last done'], ['last']),
  },
  {
    name: 'a Python handler whose retry has restarted an expired time limit',
    arrange: untilAsking(HANDLER, 'restarted_limit'),
    check: approves('quote done', []),
  },
];

const losses: Scenario[] = [
  {
    name: 'a Pydantic AI tool whose changes to deps were not stored',
    arrange: untilAsking(FLOW, 'lost_changes'),
    check: approves('connect done, refund 7 done, connect done', ['refund 7', 'round 3', 'connect', 'round 4']),
  },
  {
    name: 'a Pydantic AI tool whose result has lost its class',
    arrange: untilAsking(FLOW, 'lost_class'),
    check: approves('packed, refund 7 done', ['refund 7', 'round 3']),
  },
  {
    name: 'Pydantic AI output functions whose result or changes were not stored',
    arrange: untilAsking(FLOW, 'unstorable_outputs'),
    check: approves([['look_up', 'done'], ['look_up done, look_up done']], []),
  },
  {
    name: 'a Pydantic AI tool that was killed after an approval with data that is no argument',
    async arrange(s) {
      await untilAsking(FLOW, 'shipping')(s);
      await s.client.approve(s.id, { data: { order: 8, ticket: 'T-1' } });
      await s.untilEffect('ship 8');
    },
    check: (s) => s.completes('ship 8 done', ['ship 8', 'round 2']),
  },
  {
    name: 'a Python workflow that has sent a dict whose keys were sorted',
    arrange: untilAsking(FLOW, 'reordered_keys'),
    check: approves({ 1: 'bob', 2: 'ann' }, []),
  },
  {
    name: 'a Python handler that has reported the cost of a model itself',
    arrange: untilAsking(HANDLER, 'own_spending'),
    async check(s) {
      await approves('last done', ['last'])(s);
      await hasSpent(s, 200);
    },
  },
];

const refusals: Scenario[] = [
  {
    name: 'a Python graph that was killed in a node after a refusal had returned false',
    async arrange(s) {
      await s.startUntilSuspended('python_publish');
      await s.client.refuse(s.id, { reason: 'too early' });
      await s.untilEffect('notify');
    },
    check: (s) =>
      s.completes({ scenario: s.scenario, log: ['first done', false, 'notify done', 'last done'] }, ['notify', 'last']),
  },
  {
    name: 'a Python graph that asks a second question after a refusal has returned false',
    async arrange(s) {
      await s.startUntilSuspended('python_review');
      await s.client.refuse(s.id, { reason: 'too early' });
      await eventually(
        () => s.client.approvals(),
        (approvals) => approvals.some((each) => each.task === s.id && JSON.stringify(each).includes('Archive it?')),
      );
      await s.untilStatus('suspended');
    },
    async check(s) {
      await s.isAsking('Archive it?');
      await s.client.approve(s.id);
      await s.completes({ scenario: s.scenario, log: ['first done', false, true, 'last done'] }, ['last']);
    },
  },
  {
    name: 'a Python graph whose question is refused after the upgrade',
    arrange: (s) => s.startUntilSuspended('python_publish'),
    async check(s) {
      await s.client.refuse(s.id, { reason: 'too early' });
      await s.completes({ scenario: s.scenario, log: ['first done', false, 'notify done', 'last done'] }, [
        'notify',
        'last',
      ]);
    },
  },
];

export const pythonDefaults02: Scenario[] = [...conversations, ...mismatches, ...losses, ...refusals].map((each) => ({
  ...each,
  since: '0.6.0',
}));
