// Budgets shared by a task and its descendants.

import { agent } from '../../../../src/app/agent/define.js';
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { eventually } from '../../../support/eventually.js';

jest.setTimeout(60_000);

const settings = { MUSTER_MAX_DESCENDANTS: 20, MUSTER_LOG_LEVEL: 'silent' };

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings });
});
afterEach(() => client.close());

it('descendants debit the budget of their root, and stop with a reason', async () => {
  const think = capability('think').handle(async (_, context) => {
    const left = await context.spend({ tokens: 400, usd: 0.1 });
    return left.tokens;
  });
  const plan = capability('plan').handle(async (_, context) => {
    const outcomes = [];
    for (let i = 0; i < 4; i++) {
      const task = await context.client.submit('think', {}, { retry: { max_attempts: 1 } });
      const { status, output, error } = await context.client.outcome(task);
      outcomes.push(status === 'completed' ? output : error?.code);
    }
    return outcomes;
  });
  const running = await agent('thinker', [think, plan]).start(client);
  const task = await client.submit('plan', {}, { budget: { tokens: 1000 } });
  expect(await client.result(task)).toEqual([600, 200, 'BUDGET_SPENT', 'BUDGET_SPENT']);
  const { budgets } = client.instance.ports;
  expect(await budgets.find(task.id)).toMatchObject({
    descendants: 4,
    limits: { tokens: 1000 },
    spent: { tokens: 1200, usd: 0.3 },
  });
  await running.stop();
});

it('counts a repeated submission once, and leaves budgets unchanged by a rejected submission', async () => {
  const plan = capability('plan').handle(async (_, context) => {
    const tasks = ['a', 'b'].map((key) => ({ key, capability: 'rest' }));
    for (let i = 0; i < 3; i++) {
      await context.client.submit('rest', {}, { idempotencyKey: 'one' });
      await context.client.run({ idempotency_key: 'several', tasks });
    }
    return context.spend({ tokens: 50 });
  });
  const running = await agent('planner', [plan, capability('rest').handle(() => null)]).start(client);
  const task = await client.submit('plan', {}, { idempotencyKey: 'job-7' });
  const again = client.submit('plan', {}, { idempotencyKey: 'job-7', budget: { tokens: 10 } });
  await expect(again).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
  await client.result(task);
  const budget = await client.instance.ports.budgets.find(task.id);
  expect(budget).toMatchObject({ descendants: 3, limits: {}, spent: { tokens: 50 } });
  await running.stop();
});

it('rejects a budget for a task that joins a run, instead of ignoring it', async () => {
  const first = await client.submit('pay', {});
  const joining = client.submit('pay', {}, { after: [first.id], budget: { usd: 1 } });
  await expect(joining).rejects.toMatchObject({ code: 'INVALID_INPUT', message: expect.stringContaining('joins') });
});

it('adds decimal amounts without rounding errors', async () => {
  const pay = capability('pay').handle(async (_, context) => {
    const left = [];
    for (let i = 0; i < 3; i++) left.push((await context.spend({ usd: 0.1 })).usd);
    return left;
  });
  const running = await agent('payer', pay).start(client);
  const outcome = await client.outcome(await client.submit('pay', {}, { budget: { usd: 0.3 } }));
  expect(outcome).toMatchObject({ output: [0.2, 0.1, 0] });
  await running.stop();
});

it('stops recursive submissions at the descendant limit, at any depth', async () => {
  const spread = capability('spread').handle(async (_, context) => {
    await Promise.all([1, 2].map(() => context.client.submit('spread', {}, { retry: { max_attempts: 1 } })));
  });
  const running = await agent('spreader', spread).start(client);
  const task = await client.submit('spread', {}, { retry: { max_attempts: 1 } });
  // A list may show a finished parent without the subtasks that it submitted while the list was being read.
  const tasks = await eventually(
    () => client.tasks({ capability: 'spread', limit: 100 }),
    (seen) => seen.length >= 21 && seen.every(({ finished_at }) => finished_at !== undefined),
  );
  expect(tasks).toHaveLength(21);
  expect(new Set(tasks.flatMap(({ error }) => error?.code ?? []))).toEqual(new Set(['TOO_MANY_DESCENDANTS']));
  expect((await client.instance.ports.budgets.find(task.id))?.descendants).toBe(20);
  await running.stop();
});
