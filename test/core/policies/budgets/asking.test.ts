// A budget that asks: one approval per exhaustion, and no finished work is repeated.
import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { eventually } from '../../../support/eventually.js';
import { type BudgetFleet, openFleet, payRun, statesOf, theApproval, whyOf } from './fleet.js';

let fleet: BudgetFleet;
let calls: string[];
beforeEach(async () => {
  fleet = await openFleet();
  calls = [];
});
afterEach(() => fleet.close());

const pay = capability('pay').handle(async (_, context) => {
  const reservation = await context.reserve({ usd: 1 });
  calls.push(context.id);
  await reservation.settle();
});
const untilStates = (run: string, states: Record<string, number>) =>
  eventually(
    () => statesOf(fleet.client, run),
    (seen) => Object.entries(states).every(([state, count]) => seen[state] === count),
  );
/** A run of 20 tasks, of which 5 are done. */
async function stopped() {
  await fleet.join(pay, { concurrency: 8 });
  const run = await payRun(fleet.client, 20, { usd: 5 }, 'ask');
  await untilStates(run.id, { completed: 5, suspended: 15 });
  return { run, approval: await theApproval(fleet.client, /5 of 20/) };
}

it('names the approval for a parent whose children wait for the budget', async () => {
  const { client } = fleet;
  await fleet.join([pay, capability('order').handle((_, context) => context.subtasks('pay', 'pay', [{}, {}, {}]))]);
  const labels = { customer: 'Acme' };
  const root = await client.submit('order', {}, { budget: { usd: 1 }, onBudgetSpent: 'ask', labels });
  const { task } = await theApproval(client, /spent/);
  expect(await client.approvals()).toMatchObject([{ task, labels }]);
  await eventually(
    () => whyOf(client, root.id),
    ({ sentence }) =>
      sentence.includes(`asks for more: approve it with 'muster task approve ${task} --key "#budget-1"'`),
  );
});

it('keeps a rate when the waiting tasks resume', async () => {
  const { client } = fleet;
  await fleet.join(pay, { concurrency: 8 });
  await client.limits.set('model', { rate: '8/day' });
  const tasks = Array.from({ length: 6 }, () => ({ capability: 'pay', limits: ['model'] }));
  const run = await client.run({ tasks, budget: { usd: 1 }, on_budget_spent: 'ask' });
  await untilStates(run.id, { completed: 1, suspended: 5 });
  await client.budgets.raise(run.id, { usd: 10 });
  // Two tokens were left, and the task that asked needs none.
  await untilStates(run.id, { completed: 4, suspended: 2 });
  expect(calls).toHaveLength(4);
});

it('suspends the tree, asks once, and finishes after an approval', async () => {
  const { client } = fleet;
  const { run, approval } = await stopped();
  const { task, question } = approval;
  expect(question).toBe(
    '5 USD spent, 5 of 20 tasks done, about 15 USD more needed. Approving raises the budget to 20 USD.',
  );
  expect(approval.risks).toBeUndefined();
  expect(await client.budgets.get(run)).toMatchObject({ status: 'asking', asker: task });
  const other = run.tasks.find((id) => id !== task && !calls.includes(id))!;
  expect((await whyOf(client, other)).sentence).toContain(
    `'muster task approve ${task} --key "#budget-1"'. ${question}`,
  );
  expect(await client.approve(task, { question })).toBe(true);
  expect((await client.budgets.get(run)).limits).toEqual({ usd: 20 });
  expect(await client.runOutcome(run)).toMatchObject({ status: 'completed' });
  expect([calls.length, await client.approvals()]).toEqual([20, []]);
  expect((await client.task(other))?.failed_attempts).toBe(0);
});

it('takes an amount, asks again when that is spent, and is answered by a raise too', async () => {
  const { client } = fleet;
  const { run, approval } = await stopped();
  for (const data of [{ usd: 4 }, { eur: 9 }])
    await expect(client.approve(approval.task, { data })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await client.approve(approval.task, { data: { usd: 8 } });
  await untilStates(run.id, { completed: 8, suspended: 12 });
  expect((await theApproval(client)).approvals).toEqual(['#budget-2']);
  await client.budgets.raise(run, { usd: 20 });
  expect(await client.approvals()).toEqual([]);
  await client.runOutcome(run);
  expect(calls).toHaveLength(20);
});

it('ends the waiting tasks after a refusal, until the budget is raised', async () => {
  const { client } = fleet;
  const { run, approval } = await stopped();
  await client.refuse(approval.task, { by: 'alice', reason: 'too dear' });
  await untilStates(run.id, { completed: 5, dead: 15 });
  expect((await client.task(approval.task))?.error).toMatchObject({
    code: 'BUDGET_SPENT',
    message: expect.stringContaining('alice refused to raise it (too dear)'),
  });
  expect([await client.approvals(), (await client.budgets.get(run)).status]).toEqual([[], 'refused']);
  await client.budgets.raise(run, { usd: 20 }, { replay: true });
  await untilStates(run.id, { completed: 20 });
});

it('passes the question on if the asker is cancelled, and drops it with the last task', async () => {
  const { client } = fleet;
  const { run, approval } = await stopped();
  await client.cancel(approval.task);
  expect((await theApproval(client, /5 of 19/)).task).not.toBe(approval.task);
  await client.cancelRun(run);
  expect(await client.approvals()).toEqual([]);
  expect((await client.budgets.get(run)).status).toBe('spent');
});

it('passes the question on when the asker reaches its deadline', async () => {
  const { client } = fleet;
  await fleet.join(capability('large').handle((_, context) => context.reserve({ usd: 100 })));
  const tasks = [
    { key: 'first', capability: 'large', deadline_at: new Date(Date.now() + 3000).toISOString() },
    { key: 'second', capability: 'large', not_before: new Date(Date.now() + 1000).toISOString() },
  ];
  const run = await client.run({ budget: { usd: 5 }, on_budget_spent: 'ask', tasks });
  await untilStates(run.id, { dead: 1, suspended: 1 });
  expect((await theApproval(client)).task).toBe(run.tasks[1]);
});

it('applies an answer whose approver died before applying it', async () => {
  const { client } = fleet;
  const { run, approval } = await stopped();
  const { ports, taskCommands } = client.instance;
  taskCommands.release((await ports.tasks.approve(approval.task, { by: 'alice' })).ready);
  expect(await client.runOutcome(run)).toMatchObject({ status: 'completed' });
});

it('lets a paid step finish before it suspends a workflow for another step', async () => {
  const { client } = fleet;
  let isStopped = false;
  const plan = workflow('plan', (_, flow) => {
    const call = (name: string, until: () => boolean) =>
      flow.step(name, async () => {
        if (name === 'second') await eventually(() => calls.length, Boolean);
        const reserving = flow.context.reserve({ usd: name === 'first' ? 1 : 3 });
        isStopped ||= name === 'second';
        const reservation = await reserving;
        calls.push(name);
        await eventually(until, Boolean, { everyMs: 200 });
        await reservation.settle();
      });
    return Promise.all([call('first', () => isStopped), call('second', () => true)]);
  });
  await fleet.join(plan);
  const task = await client.submit('plan', {}, { budget: { usd: 2 }, onBudgetSpent: 'ask' });
  expect((await theApproval(client)).question).toBe(
    '1 USD spent, 0 of 1 tasks done. Approving raises the budget to 4 USD.',
  );
  await client.approve(task);
  await client.result(task);
  expect(calls).toEqual(['first', 'second']);
});

it.each([1, 2])('pays for no further step of %i workflows after a refusal, and repeats none', async (count) => {
  const { client } = fleet;
  const steps = workflow('pay', async (_, flow) => {
    await flow.step('1', async () => {
      calls.push('1');
      await eventually(() => calls.length === count, Boolean);
      await flow.context.spend({ usd: 1 });
      await eventually(async () => (await client.budgets.get(flow.context.id)).spent.usd === count, Boolean);
    });
    await flow.step('2', () => flow.context.spend({ usd: calls.push('2') && 1 }));
  });
  await fleet.join(steps, { concurrency: 2 });
  const run = await payRun(client, count, { usd: count }, 'ask');
  await untilStates(run.id, { suspended: count });
  await client.refuse((await theApproval(client)).task, { reason: 'enough' });
  await untilStates(run.id, { dead: count });
  expect(calls.join('')).toBe('1'.repeat(count));
  await client.budgets.raise(run, { usd: 10 }, { replay: true });
  await untilStates(run.id, { completed: count });
  expect(calls.join('')).toBe('1'.repeat(count) + '2'.repeat(count));
});

it('stops a workflow before its next step if another task has spent the budget', async () => {
  const { client } = fleet;
  const plan = workflow('plan', async (_, flow) => {
    await flow.step('delegate', async () => {
      await flow.context.client.result(await flow.context.client.submit('pay', {}));
    });
    await flow.step('call', () => calls.push('call'));
  });
  await fleet.join([plan, pay]);
  const task = await client.submit('plan', {}, { budget: { usd: 1 }, onBudgetSpent: 'ask' });
  await theApproval(client);
  expect(calls).not.toContain('call');
  await client.approve(task);
  await client.result(task);
});

it('withdraws the question if only the reservation of a cancelled asker did not fit', async () => {
  const { client } = fleet;
  await fleet.join(capability('large').handle((_, context) => context.reserve({ usd: 100 })));
  const tasks = [
    { key: 'large', capability: 'large' },
    { key: 'small', capability: 'pay' },
  ];
  const run = await client.run({ budget: { usd: 5 }, on_budget_spent: 'ask', tasks });
  const { task } = await theApproval(client);
  await fleet.join(pay, {}, 'bob');
  await untilStates(run.id, { suspended: 2 });
  await client.cancel(task);
  await untilStates(run.id, { completed: 1 });
  expect(await client.budgets.get(run)).toMatchObject({ status: 'available', limits: { usd: 5 } });
});

it('counts the subtasks of a waiting parent, which handles a refusal', async () => {
  const { client } = fleet;
  const plan = capability('plan').handle(async (_, context) =>
    context
      .subtasks(
        'all',
        'pay',
        [1, 2, 3, 4].map(() => ({})),
      )
      .then(
        () => 'all',
        (error) => (error.code === 'SUSPENDED' ? Promise.reject(error) : 'some'),
      ),
  );
  await fleet.join([plan, pay]);
  const task = await client.submit('plan', {}, { budget: { usd: 2 }, onBudgetSpent: 'ask' });
  const approval = await theApproval(client, /2 of 4 tasks done/);
  await eventually(
    () => client.task(task),
    (parent) => parent?.status === 'suspended',
  );
  await client.refuse(approval.task, { reason: 'enough' });
  expect(await client.result(task)).toBe('some');
});
