// The states of steps come from the record, also while no agent runs, and in a fork.
import { agent, type Client, capability, connect, workflow } from 'muster';
import { z } from 'zod';
import { storeReader } from '../../../../src/app/stores.js';
import { overallStatus, statusOf } from '../../../../src/interfaces/dashboard/execution/status.js';
import { readDecisions } from '../../../../src/modules/views/approvals/decisions.js';
import { readExecution } from '../../../../src/modules/views/executions/read.js';
import { eventually } from '../../../support/eventually.js';

let client: Client;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
});
afterEach(() => client.close());

const executionOf = async ({ id }: { readonly id: string }) => (await readExecution(storeReader(client.instance), id))!;
const suspended = ({ id }: { readonly id: string }) =>
  eventually(
    () => client.task(id),
    (task) => task?.status === 'suspended',
  );

it('shows an answer that no agent has read yet', async () => {
  const pay = workflow('pay', (_, flow) => flow.decision('pay', { schema: z.object({ usd: z.number() }) }));
  const ann = await agent('ann', [pay]).start(client);
  const task = await client.submit(pay, {});
  await suspended(task);
  await ann.stop();
  await client.approve(task, { key: 'pay', data: { usd: 500 } });
  const execution = await eventually(
    () => executionOf(task),
    (found) => overallStatus(found)[1] === 'Queued',
  );
  expect(execution.nodes.map((node) => statusOf(node)[1])).toEqual(['queued', 'answered, waiting for an agent']);
  const decisions = async () => (await readDecisions(client.instance.ports, 10)).items.map((each) => each.unchecked);
  expect(await decisions()).toEqual([true]);

  const ben = await agent('ben', [pay]).start(client);
  await client.result(task);
  expect(await decisions()).toEqual([undefined]);
  await ben.stop();
});

it('shows an expiry that no agent has read yet', async () => {
  const ask = workflow('ask', (_, flow) => flow.approval('go', { expiresMs: 60_000 }));
  const ann = await agent('ann', [ask]).start(client);
  const task = await client.submit(ask, {});
  await suspended(task);
  await ann.stop();
  const later = { ...storeReader(client.instance), now: async () => Date.now() + 120_000 };
  const execution = (await readExecution(later, task.id))!;
  expect([overallStatus(execution)[1], statusOf(execution.nodes[1]!)[1]]).toEqual(['Queued', 'expired']);
});

it('places the steps that a fork runs again after its mark', async () => {
  const count = workflow('count', async (_, flow) => {
    for (const name of ['one', 'two', 'three', 'four']) await flow.step(name, () => name);
  });
  const ann = await agent('ann', [count]).start(client);
  const task = await client.submit(count, {});
  await client.result(task);
  const fork = await client.workflows.fork(task.id, 'two');
  await client.result(fork);
  const [, ...steps] = (await executionOf(fork)).nodes;
  expect(steps.map(({ name }) => name)).toEqual(['one', 'two', "forked after 'two'", 'three', 'four']);
  expect(steps[3]!.history!.began).toBeGreaterThanOrEqual(steps[2]!.history!.ended!);
  await ann.stop();
});

it('has the error of a step that was retried in place', async () => {
  let tries = 0;
  const call = () => (++tries === 1 ? Promise.reject(new Error('the line is busy')) : 'done');
  const dial = workflow('dial', (_, flow) => flow.step('call', call, { retry: { max_attempts: 2, base_ms: 1 } }));
  const ann = await agent('ann', [dial]).start(client);
  const task = await client.submit(dial, {});
  await client.result(task);
  expect((await executionOf(task)).nodes[1]).toMatchObject({ retried: { error: { message: 'the line is busy' } } });
  await ann.stop();
});

it('refuses a new budget that is already spent', async () => {
  const spend = capability('spend').handle((_, context) => context.spend({ usd: 1 }));
  const twice = workflow('twice', async (_, flow) => [
    await flow.task('a', 'spend', {}),
    await flow.task('b', 'spend', {}),
  ]);
  const ann = await agent('ann', [spend, twice]).start(client);
  await client.submit(twice, {}, { budget: { usd: 0.5 }, onBudgetSpent: 'ask' });
  const [asking] = await eventually(
    () => client.approvals(),
    (found) => found.length > 0,
  );
  await expect(client.approve(asking!.task, { data: { usd: 0.6 } })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await ann.stop();
});
