// A refused effect does not run, even if its node ignores the answer or no longer asks.
import { tool } from '@langchain/core/tools';
import { getConfig, interrupt, START, StateGraph, task } from '@langchain/langgraph';
import { z } from 'zod';
import { capability } from '../../../src/core/worker/capability.js';
import { ask, contextOf, type Graph, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { parallel, Stage, State } from './stage.js';

let stage: Stage;
let payments: number;
/** Stands for a threshold in a database. */
let needsApproval: boolean;
afterEach(() => stage.close());

const pay = () => ++payments;
const confirm = (question: string) => interrupt(question, { responseSchema: z.boolean() });
const errorOf = async ({ id }: { id: string }) => (await stage.client.outcome(id)).error?.code;
const refuse = async (submitted: { id: string }, question: string) =>
  stage.client.refuse(submitted.id, { key: await stage.asked(submitted, question), reason: 'Fraud' });

const answerNo = (submitted: { id: string }, question: string) => stage.answer(submitted as never, question, 'false');

async function refusedAfterChange(
  graph: Graph,
  decide: (...given: Parameters<typeof answerNo>) => Promise<unknown> = answerNo,
) {
  payments = 0;
  needsApproval = true;
  stage = await Stage.open();
  await stage.start(graphCapability('desk', graph), capability('pay').handle(pay));
  const submitted = await stage.client.submit('desk', {});
  await stage.untilSuspended(submitted);
  needsApproval = false;
  await decide(submitted, 'Pay?');
  return submitted;
}

it.each([false, true])('ends the task, and nothing runs until it is approved (subgraph: %s)', async (isNested) => {
  const graph = parallel({
    refund() {
      if (needsApproval) interrupt('Pay?');
      pay();
    },
    mail: () => ({ log: [String(confirm('Mail?'))] }),
  });
  const submitted = await refusedAfterChange(isNested ? parallel({ graph }) : graph, refuse);
  expect([await errorOf(submitted), payments]).toEqual(['QUESTION_REFUSED', 0]);
  await stage.replay(submitted);
  await answerNo(submitted, 'Mail?');
  await stage.untilSuspended(submitted);
  await refuse(submitted, 'Pay?');
  expect([await errorOf(submitted), payments]).toEqual(['QUESTION_REFUSED', 0]);
  await stage.replay(submitted);
  await stage.answer(submitted, 'Pay?', 'yes');
  expect([await stage.client.result(submitted), payments]).toEqual([{ log: ['false'] }, 1]);
});

it('takes the answer false for a refusal, unless the question has a schema', async () => {
  const refund = () => void ((!needsApproval || interrupt('Pay?')) && pay());
  const submitted = await refusedAfterChange(parallel({ refund }), async (task) => {
    await stage.untilSuspended(task as never);
    await stage.client.approve(task.id, { data: false });
  });
  expect([await errorOf(submitted), payments]).toEqual(['QUESTION_REFUSED', 0]);
});

it.each<[string, z.ZodType]>([
  ['a boolean', z.boolean()],
  ['a number or false', z.number().or(z.literal(false))],
  ['anything', z.unknown()],
])('a refusal does not resume a node that expects %s', async (_, responseSchema) => {
  const refund = () => void ((!needsApproval || interrupt('Pay?', { responseSchema })) && pay());
  const submitted = await refusedAfterChange(parallel({ refund }), refuse);
  expect([await errorOf(submitted), payments]).toEqual(['QUESTION_REFUSED', 0]);
});

it.each<[string, (key: string) => Promise<unknown>]>([
  ['once()', (key) => contextOf(getConfig())!.once(key, pay)],
  ['ask()', (key) => ask(stage.client, 'pay', { key }, getConfig())],
  ['a tool', (key) => tool(pay, { name: 'pay' }).invoke(key)],
  ['a task', () => task('pay', pay)()],
])('a node does not begin %s before it has read its refusal', async (_, effect) => {
  const refund = async () => {
    await effect('fee');
    payments = 0;
    if (!needsApproval || confirm('Pay?')) await effect('refund');
  };
  const submitted = await refusedAfterChange(parallel({ inner: parallel({ refund }) }));
  expect([await errorOf(submitted), payments]).toEqual(['GRAPH_CHANGED', 0]);
  needsApproval = true;
  await stage.replay(submitted);
  expect([await stage.client.result(submitted), payments]).toEqual([{ log: [] }, 0]);
});

it.each<[string, () => unknown]>([
  ['its question', () => confirm('Pay?')],
  ['the subgraph that asks', () => parallel({ asks: () => void confirm('Pay?') }).invoke({})],
])('nothing follows a node that skips %s, and a replay does not repeat it', async (_, asks) => {
  let runs = 0;
  const check = async () => {
    runs += 1;
    if (needsApproval) await asks();
    return {};
  };
  const graph = new StateGraph(State).addSequence({ check, pay: () => ({ log: [`${pay()}`] }) });
  const submitted = await refusedAfterChange(graph.addEdge(START, 'check').compile());
  expect(await errorOf(submitted)).toBe('GRAPH_CHANGED');
  await stage.replay(submitted);
  expect([await errorOf(submitted), payments, runs]).toEqual(['GRAPH_CHANGED', 0, 2]);
});

describe('a deployment before the answer false', () => {
  async function refusedAfterDeployment(before: Graph, after: () => Graph) {
    payments = 0;
    stage = await Stage.open();
    const first = await stage.start(graphCapability('desk', before));
    const submitted = await stage.client.submit('desk', {});
    await stage.untilSuspended(submitted);
    await first.stop();
    const second = await stage.start(graphCapability('desk', after()));
    await answerNo(submitted, 'Pay?');
    const error = await errorOf(submitted);
    await second.stop();
    return { submitted, error };
  }

  const asking = parallel({ refund: () => void (confirm('Pay?') && pay()) });

  it('does not run another function in place of the node, and continues after a rollback', async () => {
    const { submitted, error } = await refusedAfterDeployment(asking, () => parallel({ refund: () => void pay() }));
    expect([error, payments]).toEqual(['GRAPH_CHANGED', 0]);
    await stage.start(graphCapability('desk', asking));
    await stage.replay(submitted);
    expect([await stage.client.result(submitted), payments]).toEqual([{ log: [] }, 0]);
  });
});
