// Compensation calls the same services as its workflow, so it counts towards the same limits.
import { workflow } from 'muster';
import { agentCard } from '../../../src/core/registry/contract.js';
import { httpAgentsOf } from '../../../src/interfaces/http-agents/agents.js';
import type { Command } from '../../../src/interfaces/http-agents/steps/contract.js';
import { takeTurn } from '../../../src/interfaces/http-agents/steps/turn.js';
import { delay, offer, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const limits = ['bank'];
let calls: { running: number; max: number; undone: number };

async function call(): Promise<void> {
  calls.running += 1;
  calls.max = Math.max(calls.max, calls.running);
  await delay(2000);
  calls.running -= 1;
}

const order = workflow('order', async (_, flow) => {
  const undo = async (): Promise<void> => {
    await call();
    calls.undone += 1;
  };
  await flow.step('charge', call, { undo });
  await flow.event('shipped');
});

beforeEach(async () => {
  calls = { running: 0, max: 0, undone: 0 };
  await world.client.limits.set('bank', { concurrency: 1 });
});

it('obeys the pause and the concurrency of a limit', async () => {
  await offer(order);
  const ids: string[] = [];
  for (let n = 0; n < 3; n++) ids.push(await start('order', {}, { limits }));
  await world.client.limits.pause('bank', 30_000);
  for (const id of ids) await world.until(world.client.cancel(id));
  await world.advance(29_000);
  expect(calls.undone).toBe(0);
  for (const id of ids) await result(`${id}.undo-1`);
  expect(calls).toEqual({ running: 0, max: 1, undone: 3 });
});

it('undoes a parent and a child that share one slot', async () => {
  await offer(
    order,
    workflow('basket', async (_, flow) => {
      await flow.step('reserve', call, { undo: call });
      await flow.task('order', 'order', {}, { limits });
    }),
  );
  const id = await start('basket', {}, { limits });
  await world.advance(5000);
  await world.until(world.client.cancel(id, { tree: true }));
  expect(await result(`${id}.undo-1`)).toEqual({ undone: ['reserve'] });
  expect(calls).toEqual({ running: 0, max: 1, undone: 1 });
});

it('keeps a compensation task that was submitted without limits', async () => {
  const { id } = await world.client.submit('order', {}, { limits });
  const earlier = { after: [id], onFailure: 'continue', key: 'undo-1', step: 'undo' } as const;
  await world.client.submit('order', { $undo: id }, earlier);
  await offer(order);
  await world.advance(5000);
  await world.until(world.client.cancel(id));
  expect(await result(`${id}.undo-1`)).toEqual({ undone: ['charge'] });
});

it('names the limits of an HTTP workflow with their weights, but not its locks', async () => {
  const { client } = world;
  const agents = httpAgentsOf(client.instance);
  const card = agentCard.parse({ agent_id: 'ann', agent_name: 'Ann', capabilities: [{ name: 'order' }] });
  const { instance } = await agents.register(card);
  const { id } = await client.submit('order', {}, { limits: ['bank=5'], locks: ['account:7'] });
  const claim = agents.claim('ann', { instance, max: 1, waitMs: 1000, holding: [] }, new AbortController().signal);
  const attempt = { agent: 'ann', instance, task: id, token: (await world.until(claim)).tasks[0]!.token };
  const turn = (number: number, steps: Command[]) =>
    world.until(takeTurn({ client, attempt }, { turn: number, versions: ['1'], mode: 'poll', steps, caught: [] }));
  await turn(1, []);
  await turn(2, [{ kind: 'step', name: 'charge', undo: true, locks: [] }]);
  const undo = await client.task(`${id}.undo-1`);
  expect(undo).toMatchObject({ limits, weights: { bank: 5 } });
  expect(undo?.locks).toBeUndefined();
});
