// client.costs() and context.spend(), in memory.

import { joinStores } from '../../../../src/app/join-stores.js';
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import { DAY_MS, dayOf } from '../../../../src/core/policies/costs/rules.js';
import { agent, type Client, capability, connect, type RunningAgent } from '../../../../src/index.js';
import { newStores } from '../../../support/embedded.js';
import { aCharge } from './store.suite.js';

let client: Client;
let running: RunningAgent;
beforeEach(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const pay = capability('pay').handle(async (reports, { spend }) => {
    for (const used of reports as Record<string, number>[]) await spend(used);
  });
  running = await agent('payer', [pay]).start(client);
});
afterEach(async () => {
  await running.stop();
  await client.close();
});

it('a report whose response is lost is retried, and counts once', async () => {
  const { ports, emitter } = running.instance;
  const spend = ports.budgets.spend.bind(ports.budgets);
  let calls = 0;
  ports.budgets.spend = async (charge) => {
    const result = await spend(charge);
    if (++calls === 1) throw StoreUnavailable('the response was lost');
    return result;
  };
  const events: unknown[] = [];
  emitter.on((record) => void (record.event === 'cost.recorded' && events.push(record.used)));
  const task = await client.submit('pay', [{ usd: 2 }]);
  expect(await client.outcome(task)).toMatchObject({ status: 'completed', attempt: 1 });
  expect({ calls, events }).toEqual({
    calls: 2,
    events: [{ usd: 2 }],
  });
  expect((await client.costs()).total).toEqual({ usd: 2 });
  expect((await ports.budgets.find(task.id))?.spent).toEqual({ usd: 2 });
});

it('warns once about a unit that resembles an unused unit of the budget', async () => {
  const warnings: unknown[] = [];
  running.instance.emitter.on((record) => void (record.event === 'cost.unit_mismatched' && warnings.push(record)));
  const budget = { credits: 100 };
  await client.result(await client.submit('pay', [{ credtis: 5, usd: 1 }, { credtis: 5 }], { budget }));
  await client.result(await client.submit('pay', [{ credits: 5, credits_in: 3 }], { budget }));
  expect(warnings).toMatchObject([{ unit: 'credtis', budget_unit: 'credits' }]);
});

it('explains an invalid unit', async () => {
  const { error } = await client.outcome(await client.submit('pay', [{ inputTokens: 5 }]));
  expect(error?.message).toContain('"inputTokens" is not a name: use lower-case letters');
});

it('selects days: the last 30 by default, and all of a tree', async () => {
  const ago = (days: number): number => Date.now() - days * DAY_MS;
  for (const days of [40, 20, 2])
    await client.instance.ports.budgets.spend(aCharge({ id: `${days}`, at: ago(days), used: { usd: days } }));
  const amounts = async (query: object) =>
    (await client.costs({ by: 'day', ...query })).items.map(({ cost }) => cost.usd);
  expect(await amounts({})).toEqual([20, 2]);
  expect(await amounts({ from: new Date(ago(50)), to: dayOf(ago(10)) })).toEqual([40, 20]);
  // No task of this root is stored any more.
  expect(await amounts({ root: 'r' })).toEqual([40, 20, 2]);
  expect(await amounts({ root: 'r', from: dayOf(ago(30)), to: dayOf(ago(10)) })).toEqual([20]);
});

it.each([
  [{ by: 'task' }, "also give 'root'"],
  [{ by: 'customer' }, 'label:<name>'],
  [{ from: '2020-01-01' }, 'kept for 90 days'],
  [{ from: '2026-02-30' }, 'is not a day'],
  [{ from: '2999-01-01' }, 'is after today'],
  [{ labels: {} }, "did you mean 'label'"],
  [{ root: 'nothing' }, 'nothing'],
])('refuses %j', async (query, message) => {
  await expect(client.costs(query as never)).rejects.toThrow(message);
});

it("records a charge in its root's partition, and sums days over all partitions", async () => {
  const partitions = [0, 1].map(() => newStores());
  const { budgets, costs } = joinStores(partitions);
  const [root, task] = [1, 0].map((partition) => `${'a'.repeat(20)}-_${partition}`) as [string, string];
  await budgets.spend(aCharge({ root, task, used: { usd: 2 } }));
  await budgets.spend(aCharge());
  expect(await partitions[1]!.costs.ofRoot(root)).toEqual(await costs.ofRoot(root));
  expect((await costs.ofTasks(root, [task])).get(task)).toEqual({ usd: 2 });
  expect((await costs.ofDay('2026-03-01')).map(({ used }) => used.usd)).toEqual([1, 2]);
});
