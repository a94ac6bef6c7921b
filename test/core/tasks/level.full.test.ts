// The option `defaults`, and the rules for work that began at level 0.2. test/upgrade/ finishes recordings of such work.

import { Annotation, END, interrupt, START, StateGraph } from '@langchain/langgraph';
import { generateText, stepCountIs, tool } from 'ai';
import { agent, type Client, capability, connect, type Offer, workflow } from 'muster';
import { durable } from 'muster/ai';
import { graphCapability } from 'muster/langgraph';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';
import { agentCard } from '../../../src/core/registry/contract.js';
import { DeployedWorld } from '../../support/deployed-world.js';
import { eventually } from '../../support/eventually.js';

const STEP = '"Upgrading from level 0.2" in CHANGELOG.md';
const idle = capability('idle').handle(() => null);

let w: DeployedWorld;
let client: Client;
beforeAll(async () => {
  w = await DeployedWorld.open();
  client = w.admin.client;
});
afterAll(() => w.close());

describe.each<[string, (defaults: string) => Promise<unknown>]>([
  ['the option of an agent', async (defaults) => agent('ann', idle, { defaults: defaults as never })],
  [
    'the option of a client',
    async (defaults) => (await connect({ memory: true, defaults: defaults as never })).close(),
  ],
  [
    'the setting',
    async (MUSTER_DEFAULTS) => (await connect({ memory: true, settings: { MUSTER_DEFAULTS } as never })).close(),
  ],
  [
    'the card of an agent',
    async (defaults) => {
      const { error } = agentCard.safeParse({ agent_id: 'ann', agent_name: 'Ann', capabilities: [], defaults });
      if (error !== undefined) throw new Error(error.issues[0]!.message);
    },
  ],
])('%s', (_, use) => {
  it('accepts 0.3', () => expect(use('0.3').then(() => 'accepted')).resolves.toBe('accepted'));
  it('refuses 0.2 with the upgrade step', () => expect(use('0.2')).rejects.toThrow(STEP));
});

it('no new task looks like work of level 0.2, however it starts', async () => {
  const queued = await client.submit('idle');
  await w.join('idler', [idle]);
  await w.admin.assigns('idler', 'idle');
  const assigned = await client.submit('idle');
  const tasks = [{ key: 'a' }, { key: 'b', after: ['a'] }].map((task) => ({ ...task, capability: 'idle' }));
  await client.run({ id: 'chain', tasks });
  for (const id of [queued.id, assigned.id, 'chain.a', 'chain.b']) {
    await client.result(id);
    expect([id, (await client.task(id))!.defaults]).toEqual([id, '0.3']);
  }
});

/** Starts a task, and removes its mark once it is suspended. */
async function suspendedAtLevel02(offer: Offer, options = {}) {
  const running = await w.join(offer.name, [offer]);
  const { id } = await client.submit(offer.name, {}, options);
  await untilSuspended(id);
  expect(await w.admin.redis.hdel(`${w.admin.keyPrefix}:task:{${id}}`, 'df')).toBe(1);
  return { id, running };
}

const untilSuspended = (id: string) =>
  eventually(
    () => client.task(id),
    (task) => task?.status === 'suspended',
  );

/** Resolves to the key of the approval that continues a held task. */
async function heldBy(id: string, earlier?: string): Promise<string> {
  const find = async () => (await client.approvals()).find(({ task }) => task === id)?.approvals[0];
  const key = await eventually(find, (found) => found?.startsWith('#') === true && found !== earlier);
  await untilSuspended(id);
  return key!;
}

describe('work that began at level 0.2', () => {
  it('is held at a renamed step, which does not run again', async () => {
    const ran: string[] = [];
    const order = (step: string) =>
      workflow('order', async (_, flow) => {
        await flow.step(step, () => ran.push(step));
        await flow.approval('ship');
      });
    const { id, running } = await suspendedAtLevel02(order('debit'));
    await running.stop();
    await w.join('order', [order('charge')]);
    await client.approve(id);
    await eventually(
      () => client.task(id),
      (task) => task?.error?.code === 'WORKFLOW_HELD',
    );
    expect(ran).toEqual(['debit']);
    await client.cancel(id);
  });

  it('passes a refusal to its graph as false', async () => {
    const paid: unknown[] = [];
    const graph = new StateGraph(Annotation.Root({ note: Annotation<string>() }))
      .addNode('pay', () => ({ note: String(paid.push(interrupt('Pay?'))) }))
      .addEdge(START, 'pay');
    const { id } = await suspendedAtLevel02(graphCapability('desk', graph.compile()));
    await client.refuse(id, { reason: 'No' });
    await client.result(id);
    expect(paid).toEqual([false]);
  });

  it('runs a tool whose approval has unrelated data', async () => {
    const refund = jest.fn(() => 'refunded');
    const model = scriptedModel(({ toolResults }) =>
      toolResults.length > 0 ? 'Done' : { toolCalls: [{ name: 'refund', input: { usd: 5 } }] },
    );
    const support = workflow('support', async (_, flow) => {
      const ai = durable(flow);
      const tools = ai.tools(
        { refund: tool({ inputSchema: z.object({ usd: z.number() }), execute: refund }) },
        { approve: ['refund'] },
      );
      return (await generateText({ model: ai.model(model), tools, prompt: 'Refund it', stopWhen: stepCountIs(3) }))
        .text;
    });
    const { id } = await suspendedAtLevel02(support);
    await client.approve(id, { data: { ticket: 7 } });
    expect([await client.result(id), refund.mock.calls.length]).toEqual(['Done', 1]);
  });

  it('is held when a graph reaches its recursionLimit, and then gets as many steps again', async () => {
    const graph = new StateGraph(Annotation.Root({ count: Annotation<number>() }))
      .addNode('ask', () => ({ count: Number(interrupt('Count?')) }))
      .addNode('add', ({ count }) => ({ count: count + 1 }))
      .addEdge(START, 'ask')
      .addEdge('ask', 'add')
      .addConditionalEdges('add', ({ count }) => (count < 7 ? 'add' : END));
    const { id } = await suspendedAtLevel02(
      graphCapability('counter', graph.compile(), { config: { recursionLimit: 5 } }),
    );
    await client.approve(id);
    await client.approve(id, { key: await heldBy(id) });
    expect(await client.result(id)).toEqual({ count: 7 });
  });

  it('is held when its own reservation leaves no room for a model call', async () => {
    let reserves = true;
    const writer = capability('writer').handle(async (_, context) => {
      await context.approval('write');
      const own = reserves ? await context.reserve({ tokens: 1000 }) : undefined;
      const model = durable(context).model(scriptedModel(() => 'Done'));
      return (await generateText({ model, prompt: 'Write', maxOutputTokens: 100 }).finally(own?.release)).text;
    });
    const { id, running } = await suspendedAtLevel02(writer, { budget: { tokens: 1000 } });
    // As in an upgrade, the handler does not stay in memory.
    await running.stop();
    await w.join('writer', [writer]);
    await client.approve(id);
    const key = await heldBy(id);
    reserves = false;
    await client.approve(id, { key });
    expect(await client.result(id)).toBe('Done');
  });

  it('waits for a person when a safe rule refuses it, although its code catches the error', async () => {
    const ran: string[] = [];
    const sale = workflow('sale', async (_, flow) => {
      await flow.step('reserve', () => null, { undo: () => ran.push('undo') });
      await flow.approval('ship');
      const ship = async () => void (await client.submit('idle', { tries: ran.push('try') }));
      await flow.step('submit', ship).catch(() => flow.step('apologize', () => ran.push('apologize')));
    });
    const { id } = await suspendedAtLevel02(sale, { budget: { usd: 1 } });
    await client.approve(id);
    const key = await heldBy(id);
    // A program that approves whatever its task asks does not end the hold.
    expect([await client.approve(id), ran]).toEqual([false, ['try']]);
    await client.approve(id, { key });
    await heldBy(id, key);
    expect(ran).toEqual(['try', 'try']);
  });
});
