// Schedules, triggers, workflows and patterns give each new tree a budget and labels.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { agent } from '../../../../src/app/agent/define.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { type Client, connect } from '../../../../src/index.js';
import { environmentOf, json } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';

jest.setTimeout(60_000);

const root = { budget: { usd: 0.1, tokens: 1000 }, on_budget_spent: 'ask', labels: { customer: 'a=b' } } as const;
const flags = ['--budget', 'usd=0.1', '--budget', 'tokens=1000', '--on-budget-spent', 'ask', '--label', 'customer=a=b'];

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterAll(() => w.close());

/** The task must have what a direct submission with the same options has. */
async function expectRoot(client: Client, id: string): Promise<void> {
  const { tasks, budgets } = client.instance.ports;
  const direct = await client.submit('idle', {}, { budget: root.budget, onBudgetSpent: 'ask' });
  expect(await budgets.find(id)).toEqual(await budgets.find(direct.id));
  expect(JSON.parse((await tasks.body(id))!)).toMatchObject({ budgeted: true, labels: root.labels });
}

describe.each(['on Redis', 'in memory'])('%s', (kind) => {
  let client: Client;
  beforeAll(async () => {
    client =
      kind === 'on Redis'
        ? await w.connect()
        : await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  });
  afterAll(() => client.close());

  it('a schedule opens a budget with each task, and none for a skipped occurrence', async () => {
    await client.schedules.add({ name: 'often', every_ms: 1000, task: { capability: 'idle', ...root } });
    const schedule = await eventually(
      () => client.schedules.get('often'),
      (found) => found!.fired === 1 && found!.skipped > 0,
    );
    await expectRoot(client, schedule!.last_task!);
    if (kind === 'on Redis') expect(await w.redis.keys(`${w.keyPrefix}:budget:{often-*`)).toHaveLength(1);
    await expectRoot(client, (await client.schedules.run('often')).id);
    await client.schedules.remove('often');
  });

  it('a policy without a budget is refused when the schedule or trigger is stored', async () => {
    const task = { capability: 'idle', on_budget_spent: 'ask' } as const;
    await expect(client.schedules.add({ name: 'bad', every_ms: 1000, task })).rejects.toThrow('without a budget');
    await expect(client.triggers.set({ name: 'bad', when: { capability: 'x' }, task })).rejects.toThrow(
      'without a budget',
    );
  });
});

it('each firing of a schedule spends from its own budget', async () => {
  const pay = capability('pay').handle((_, { spend }) => spend({ usd: 2 }));
  const running = await agent('payer', [pay]).start(w.client);
  await w.client.schedules.add({ name: 'daily', cron: '@daily', task: { capability: 'pay', budget: { usd: 3 } } });
  for (const _ of [1, 2]) expect(await w.client.result(await w.client.schedules.run('daily'))).toEqual({ usd: 1 });
  await running.stop();
});

it('the commands accept a budget and labels', async () => {
  const run = async (...words: string[]) => (await json([...words, ...flags], environmentOf(w))).document;
  await expectRoot(w.client, (await run('workflow', 'start', 'idle')).workflow_id);
  await expectRoot(
    w.client,
    (await run('pattern', 'run', 'majority_vote', '{"question":"why?","answer":"idle"}')).workflow_id,
  );
  expect((await run('schedule', 'add', 'yearly', '-c', 'idle', '--cron', '@yearly')).task).toMatchObject(root);

  const broken = createServer((_, response) => response.writeHead(500).end()).listen(0, '127.0.0.1');
  await once(broken, 'listening');
  const url = `http://127.0.0.1:${(broken.address() as AddressInfo).port}/`;
  await run('trigger', 'set', 'down', '-c', 'idle', '--url', url, '--fails', '1');
  const trigger = await eventually(
    () => w.client.triggers.get('down'),
    (found) => found?.fired === 1,
  );
  await w.client.triggers.remove('down');
  broken.close().closeAllConnections();
  await expectRoot(w.client, trigger!.last_task!);
});
