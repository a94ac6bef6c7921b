// A spent budget starts no task, and reservations keep concurrent tasks within it.
import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';
import { Handoffs } from '../../../../src/modules/collaboration/handoffs/client.js';
import { eventually } from '../../../support/eventually.js';
import { type BudgetFleet, openFleet, payRun, statesOf, whyOf } from './fleet.js';

let fleet: BudgetFleet;
let calls: string[];
beforeEach(async () => {
  fleet = await openFleet();
  calls = [];
});
afterEach(() => fleet.close());

const pay = capability('pay').handle(async (_, context) => {
  calls.push(context.id);
  await context.spend({ usd: 1 });
});

it('ends tasks without calling their handler, spares other roots, and replays them after a raise', async () => {
  const { client } = fleet;
  await fleet.join(pay, { concurrency: 1 });
  const run = await payRun(client, 30, { usd: 5 });
  await client.runOutcome(run);
  expect([calls.length, await statesOf(client, run.id)]).toEqual([5, { completed: 5, dead: 25 }]);
  const dead = run.tasks.find((id) => !calls.includes(id))!;
  expect(await whyOf(client, dead)).toMatchObject({
    sentence: expect.stringContaining('its tasks have used 5 of 5 usd'),
    hint: `muster budget raise ${run.id} UNIT=AMOUNT --replay`,
  });
  expect(await client.budgets.get(dead)).toMatchObject({ root: run.id, status: 'spent', spent: { usd: 5 } });
  await client.result(await client.submit('pay', {}));

  expect(await client.budgets.raise(dead, { usd: 30 }, { replay: true })).toMatchObject({ replayed: 25 });
  await eventually(
    () => statesOf(client, run.id),
    ({ completed }) => completed === 30,
  );
  expect(new Set(calls).size).toBe(calls.length);
});

it.each([false, true])('does not start the recipient of a handoff (ask: %s) until a raise', async (ask) => {
  const { client } = fleet;
  const triage = capability('triage').handle(async (_, context) => {
    await context.once('call', () => context.spend({ usd: 1 }));
    return context.handOff('pay', { reason: 'It is an invoice.', agent: 'ann', ask });
  });
  await fleet.join([triage, pay]);
  const task = await client.submit('triage', {}, { budget: { usd: 1 } });
  if (ask) {
    const [request] = await eventually(
      () => client.handoffs.list(task.id),
      (handoffs) => handoffs.length > 0,
    );
    await new Handoffs(client.instance, 'ann').accept(request!.id);
  }
  expect(await client.outcome(task)).toMatchObject({ error: { code: 'BUDGET_SPENT' } });
  expect(calls).toEqual([]);
  await client.budgets.raise(task, { usd: 2 }, { replay: true });
  await client.result(task);
  expect(calls).toEqual([task.id]);
});

it('refuses a raise that lowers a limit, names another unit, or has no budget', async () => {
  const { client } = fleet;
  const [task, free] = [await client.submit('pay', {}, { budget: { usd: 5 } }), await client.submit('pay', {})];
  await expect(client.budgets.raise(task, { usd: 4 })).rejects.toThrow('below the current limit of 5');
  await expect(client.budgets.raise(task, { eur: 9 })).rejects.toThrow('limits only usd, not eur');
  await expect(client.budgets.raise(task, {})).rejects.toThrow('it is empty');
  await expect(client.budgets.raise(free, { usd: 9 })).rejects.toThrow('has no budget');
  await expect(client.budgets.get('nothing')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
  expect(await client.budgets.raise(task, { usd: 5 })).toMatchObject({ limits: { usd: 5 }, replayed: 0 });
});

it('resumes a suspended parent to handle the failure, and replays a parent that failed', async () => {
  const { client } = fleet;
  const plan = workflow('plan', async (input, flow) => {
    await flow.task('first', 'pay');
    await flow.sleep('rest', 1100);
    const second = flow.task('second', 'pay');
    return (input as { handles: boolean }).handles ? second.catch(() => 'fallback') : second.then(() => 'done');
  });
  await fleet.join([pay, plan]);
  const submit = (handles: boolean) =>
    client.submit('plan', { handles }, { budget: { usd: 1 }, retry: { max_attempts: 1 } });
  const [handling, failing] = [await submit(true), await submit(false)];
  expect(await client.result(handling)).toBe('fallback');
  expect(await client.outcome(failing)).toMatchObject({ status: 'dead' });
  expect(await client.budgets.raise(failing, { usd: 2 }, { replay: true })).toMatchObject({ replayed: 2 });
  expect(await client.result(failing)).toBe('done');
  expect(calls).toHaveLength(3);
});

it.each(['fail', 'ask'] as const)('runs compensation and its subtasks under a spent budget (%s)', async (policy) => {
  const { client } = fleet;
  const refund = capability('refund').handle(async (_, context) => {
    await (await context.reserve({ usd: 0.5 })).settle();
    for (const _ of [1, 2]) await context.spend({ usd: 0.25 });
    calls.push('refunded');
  });
  const order = workflow('order', async (_, flow) => {
    await flow.step('book', () => flow.context.spend({ usd: 1 }), {
      undo: (_, context) => context.subtask('refund', 'refund'),
    });
    throw new Error('No stock.');
  });
  await fleet.join([order, refund]);
  await client.submit('order', {}, { budget: { usd: 1 }, onBudgetSpent: policy, retry: { max_attempts: 1 } });
  await eventually(
    () => calls,
    (seen) => seen.includes('refunded'),
  );
});

it('lets reservations wait for each other, and uses the budget up without exceeding it', async () => {
  const { client } = fleet;
  let [open, mostOpen] = [0, 0];
  const careful = capability('pay').handle(async (_, context) => {
    const reservation = await context.reserve({ usd: 1 });
    mostOpen = Math.max(mostOpen, ++open);
    await context.progress(0.5);
    open -= 1;
    try {
      await Promise.all([reservation.settle({ usd: 0.4 }), reservation.settle({ usd: 0.4 })]);
    } finally {
      await reservation.release();
    }
  });
  await fleet.join(careful, { concurrency: 20 });
  const run = await payRun(client, 20, { usd: 5 });
  await client.runOutcome(run);
  // After 11 tasks, 0.6 USD is left, which is less than a reservation.
  expect(await statesOf(client, run.id)).toEqual({ completed: 11, dead: 9 });
  const { spent, reserved } = await client.budgets.get(run);
  expect([spent, reserved, mostOpen <= 5]).toEqual([{ usd: 4.4 }, {}, true]);
});

it('breaks a deadlock of attempts that hold one reservation and wait for another', async () => {
  const { client } = fleet;
  const greedy = capability('pay').handle(async (_, context) => {
    const first = await context.reserve({ usd: 1 });
    calls.push(context.id);
    await eventually(
      () => calls.length,
      (count) => count >= 2,
    );
    await context.reserve({ usd: 1 }, context.key === 't0' ? { timeoutMs: 50 } : {});
    await first.release();
  });
  await fleet.join(greedy, { concurrency: 2 });
  const run = await payRun(client, 2, { usd: 2 });
  expect(await client.runOutcome(run)).toMatchObject({ status: 'completed' });
  const [failure] = await client.instance.ports.tasks.history(run.tasks[0]!);
  expect(failure?.error.code).toBe('BUDGET_RESERVED');
});
