// Graphs that began at defaults 0.2.
import { randomUUID } from 'node:crypto';
import { AIMessage } from '@langchain/core/messages';
import { type ToolRuntime, tool } from '@langchain/core/tools';
import { Annotation, interrupt, MessagesAnnotation, START, StateGraph } from '@langchain/langgraph';
import { ToolNode } from '@langchain/langgraph/prebuilt';
import { contextOf, graphCapability, MusterSaver } from 'muster/langgraph';
import { z } from 'zod';
import { eventually } from '../../support/eventually.js';
import type { Scenario, Script } from './scenario.js';
import type { Stage } from './stage.js';

const State = Annotation.Root({
  scenario: Annotation<string>(),
  log: Annotation<unknown[]>({ reducer: (before, added) => [...before, ...added], default: () => [] }),
});

/** Resolves to the key of the main task's open question that has this text. */
async function untilAsked({ client, id }: Stage, question: string): Promise<string> {
  const find = async () =>
    (await client.approvals()).find(({ task }) => task === id)?.approvals.find((key) => key.startsWith(question));
  return (await eventually(find, Boolean, { withinMs: 90_000 }))!;
}

const approve = async (s: Stage, question: string) => s.client.approve(s.id, { key: await untilAsked(s, question) });
const refuse = async (s: Stage, question: string) =>
  s.client.refuse(s.id, { key: await untilAsked(s, question), reason: 'No' });

const oneNode = (node: (state: typeof State.State) => unknown[] | Promise<unknown[]>) =>
  new StateGraph(State)
    .addNode('work', async (state) => ({ log: await node(state) }))
    .addEdge(START, 'work')
    .compile();

const refusal: Scenario = {
  name: 'a graph whose node has received a refusal, and asks again',
  offers: (scriptOf) => [
    graphCapability(
      'graph-refusal',
      oneNode(({ scenario }) => {
        const answers = [interrupt('Refund?'), interrupt('Send a voucher?')];
        return [...answers, scriptOf(scenario).effect(answers[0] ? 'refund' : 'voucher')];
      }),
    ),
  ],
  async arrange(s) {
    await s.start('graph-refusal');
    await refuse(s, 'Refund?');
    await untilAsked(s, 'Send a voucher?');
    await s.untilStatus('suspended');
  },
  async check(s) {
    await approve(s, 'Send a voucher?');
    await s.completes({ scenario: s.scenario, log: [false, true, 'voucher done'] }, ['voucher']);
  },
};

/** One response asks for three payments, and each has its own question. */
function payments(scriptOf: (scenario: string) => Script) {
  const pay = tool(
    async ({ scenario, to }, runtime: ToolRuntime) => {
      const note = interrupt(`Pay ${to}?`);
      return contextOf(runtime as never)!.once(`pay ${to}`, () => scriptOf(scenario).effect(`pay ${to} ${note}`));
    },
    { name: 'pay', description: 'Pays.', schema: z.object({ scenario: z.string(), to: z.string() }) },
  );
  return new StateGraph(Annotation.Root({ ...State.spec, ...MessagesAnnotation.spec }))
    .addNode('model', ({ scenario }) => {
      scriptOf(scenario).effect('model');
      const tool_calls = ['ann', 'bob', 'cid'].map((to) => ({ id: to, name: 'pay', args: { scenario, to } }));
      return { messages: [new AIMessage({ content: '', tool_calls })] };
    })
    .addNode('tools', new ToolNode([pay]))
    .addNode('report', ({ messages }) => ({ log: messages.slice(1).map(({ text }) => text) }))
    .addEdge(START, 'model')
    .addEdge('model', 'tools')
    .addEdge('tools', 'report')
    .compile();
}

const parallelCalls: Scenario = {
  name: 'a ToolNode with parallel calls, of which one is approved, one is asking and one has yet to ask',
  offers: (scriptOf) => [
    graphCapability('graph-payments', payments(scriptOf), { output: z.object({ log: z.array(z.string()) }) }),
  ],
  async arrange(s) {
    await s.start('graph-payments');
    await s.client.approve(s.id, { key: await untilAsked(s, 'Pay ann?'), note: '1' });
    await untilAsked(s, 'Pay bob?');
    await s.untilStatus('suspended');
  },
  async check(s) {
    await s.client.approve(s.id, { key: await untilAsked(s, 'Pay bob?'), note: '2' });
    await s.client.approve(s.id, { key: await untilAsked(s, 'Pay cid?'), note: '3' });
    await s.completes({ log: ['pay ann 1 done', 'pay bob 2 done', 'pay cid 3 done'] }, ['pay bob 2', 'pay cid 3']);
  },
};

/** Unset: the question has a new request id in every run. */
let requestId: string | undefined;

const varyingQuestion: Scenario = {
  name: 'a graph whose question differs in every run',
  offers: (scriptOf) => [
    graphCapability(
      'graph-varying',
      oneNode(({ scenario }) => [interrupt(`Ship ${requestId ?? randomUUID()}?`), scriptOf(scenario).effect('ship')]),
    ),
  ],
  arrange: (s) => s.startUntilSuspended('graph-varying'),
  async check(s) {
    for (let answers = 0; answers < 3; answers++) await eventually(() => approve(s, 'Ship'), Boolean);
    const held = await s.untilHeld('in an earlier node or in once()');
    requestId = '7';
    await held.release();
    await approve(s, 'Ship 7?');
    await s.completes({ scenario: s.scenario, log: [true, 'ship done'] }, ['ship']);
  },
};

/** Unset: the code asks both questions together. */
let asksInSequence = false;

const concurrentQuestions: Scenario = {
  name: 'a graph whose node asks two questions together',
  offers: (scriptOf) => [
    graphCapability(
      'graph-together',
      oneNode(async ({ scenario }) => {
        const ask = async (question: string) => interrupt(question);
        const answers = asksInSequence
          ? [await ask('Book?'), await ask('Pay?')]
          : await Promise.all([ask('Book?'), ask('Pay?')]);
        return [...answers, scriptOf(scenario).effect('book')];
      }),
    ),
  ],
  arrange: (s) => s.startUntilSuspended('graph-together'),
  async check(s) {
    await approve(s, 'Book?');
    const held = await s.untilHeld('ask in sequence');
    asksInSequence = true;
    await held.release();
    await approve(s, 'Pay?');
    await s.completes({ scenario: s.scenario, log: [true, true, 'book done'] }, ['book']);
  },
};

let saverOptions = {};

const sharedThread: Scenario = {
  name: "a tenant's workflow with a thread that all tenants share",
  async workflow(flow, { effect }) {
    const say = async (message: string) => {
      const checkpointer = new MusterSaver(flow.context.client, saverOptions);
      const graph = new StateGraph(State).addNode('listen', () => ({})).addEdge(START, 'listen');
      const configurable = { thread_id: 'shared' };
      return (await graph.compile({ checkpointer }).invoke({ log: [message] }, { configurable })).log;
    };
    await flow.step('one', () => say('one'), { undo: () => effect('undo') });
    await flow.approval('continue');
    return flow.step('two', () => say('two'));
  },
  arrange: (s) => s.startUntilSuspended('flow', { tenant: 'wayne' }),
  async check(s) {
    await s.client.approve(s.id);
    const held = await s.untilHeld('perTenant: false');
    saverOptions = { perTenant: false };
    await held.release();
    await s.completes(['one', 'two'], []);
  },
};

export const graphsAt02: Scenario[] = [refusal, parallelCalls, varyingQuestion, concurrentQuestions, sharedThread];
