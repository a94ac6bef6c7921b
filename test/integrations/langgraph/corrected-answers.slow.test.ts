// A retry keeps the answers of a failed node, and the replay of its dead letter asks for them again.
import { AIMessage } from '@langchain/core/messages';
import { tool } from '@langchain/core/tools';
import { entrypoint, interrupt, task } from '@langchain/langgraph';
import { ToolNode } from '@langchain/langgraph/prebuilt';
import { z } from 'zod';
import { type Graph, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { parallel, Stage } from './stage.js';

jest.setTimeout(60_000);

let stage: Stage;
afterEach(() => stage.close());

type Body = () => object;

async function submit(graph: Graph) {
  stage = await Stage.open();
  const running = await stage.start(
    graphCapability('desk', graph, { retry: { base_ms: 1, max_attempts: 2, max_outage_ms: 0 } }),
  );
  return { running, submitted: await stage.client.submit('desk', {}) };
}

const errorOf = async ({ id }: { id: string }) => (await stage.client.outcome(id)).error;

async function callTools(bodies: Body[]) {
  const tools = bodies.map((body, i) => tool(body, { name: `tool${i}`, schema: z.object({}) }));
  const tool_calls = tools.map(({ name }) => ({ id: name, name, args: {} }));
  await new ToolNode(tools, { handleToolErrors: false }).invoke([new AIMessage({ content: '', tool_calls })]);
}

it.each<[string, (pay: Body, mail: Body) => Graph]>([
  ['node', (pay, mail) => parallel({ pay, mail })],
  ['node of a subgraph', (pay, mail) => parallel({ inner: parallel({ pay, mail }) })],
  ['task', (pay, mail) => entrypoint('main', () => Promise.all([task('pay', pay)(), task('mail', mail)()]))],
  ['tool', (pay, mail) => parallel({ tools: () => callTools([pay, mail]) })],
])('a replay corrects the answers of a failed %s, and keeps those beside it', async (_, graphOf) => {
  const effects: string[] = [];
  const pay = () => {
    const [amount, account] = [interrupt('Amount?'), interrupt('Account?')];
    if (amount !== '5') throw new Error('not a number');
    effects.push(`pay ${amount} to ${account}`);
    return {};
  };
  const mail = () => {
    effects.push(`mail ${interrupt('Text?')} to ${interrupt('Address?')}`);
    return {};
  };
  const { submitted } = await submit(graphOf(pay, mail));
  const answer = async (question: string, note: string) => {
    await stage.untilSuspended(submitted);
    await stage.answer(submitted, question, note);
  };
  await answer('Text?', 'thanks');
  await answer('Amount?', 'five');
  await answer('Account?', 'Ann');
  expect((await errorOf(submitted))?.message).toContain('not a number');
  await stage.replay(submitted);
  await answer('Amount?', '5');
  await answer('Account?', 'Bob');
  await answer('Address?', 'Bob');
  await stage.client.result(submitted);
  expect(effects.sort()).toEqual(['mail thanks to Bob', 'pay 5 to Bob']);
});

it.each([
  ['after an outage', { cause: new Response('', { status: 503 }) }],
  ['after a rate limit', { cause: new Response('', { status: 429 }), retryable: false }],
])('a replay keeps the answer %s', async (_, fields) => {
  let isBroken = true;
  const pay = () => {
    const amount = interrupt('Amount?');
    if (isBroken) throw Object.assign(new Error('broken'), fields);
    return { log: [amount] };
  };
  const { submitted } = await submit(parallel({ pay }));
  await stage.answer(submitted, 'Amount?', '5');
  expect(await errorOf(submitted)).toBeDefined();
  isBroken = false;
  await stage.replay(submitted);
  expect(await stage.client.result(submitted)).toEqual({ log: ['5'] });
});

it('the answer false, which has failed its node, holds until the node asks again', async () => {
  let payments = 0;
  const pay = () => void ++payments;
  const confirm = () => interrupt('Pay?', { responseSchema: z.boolean() });
  const asking = parallel({ refund: () => (confirm() ? pay() : Promise.reject(new Error('refused'))) });
  const { running, submitted } = await submit(asking);
  await stage.answer(submitted, 'Pay?', 'false');
  expect((await errorOf(submitted))?.message).toBe('refused');
  await running.stop();
  const changed = await stage.start(graphCapability('desk', parallel({ refund: pay })));
  await stage.replay(submitted);
  expect([(await errorOf(submitted))?.code, payments]).toEqual(['GRAPH_CHANGED', 0]);
  await changed.stop();
  await stage.start(graphCapability('desk', asking));
  await stage.replay(submitted);
  await stage.answer(submitted, 'Pay?', 'true');
  expect([await errorOf(submitted), payments]).toEqual([undefined, 1]);
});
