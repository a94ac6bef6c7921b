// Each tool call has one effect, although the provider numbers its calls from zero in every response.
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, type BaseMessage, HumanMessage, type ToolMessage } from '@langchain/core/messages';
import { type ToolRuntime, tool } from '@langchain/core/tools';
import { MessagesAnnotation, START, StateGraph } from '@langchain/langgraph';
import { ToolNode, toolsCondition } from '@langchain/langgraph/prebuilt';
import * as fc from 'fast-check';
import { createAgent, createMiddleware } from 'langchain';
import { z } from 'zod';
import { contextOf, type Graph, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { FAST_RETRY, Stage } from './stage.js';

/** A user's message lists the rounds of a turn, each with the payments of one response. */
class Cashier extends BaseChatModel {
  readonly paid: string[] = [];
  readonly requests: BaseMessage[][] = [];

  readonly pay = tool(
    ({ to }, runtime: ToolRuntime) =>
      contextOf(runtime as never)!.once(`pay ${runtime.toolCallId}`, () => String(this.paid.push(to) && to)),
    { name: 'pay', description: 'Pays.', schema: z.object({ to: z.string() }) },
  );

  _llmType() {
    return 'scripted';
  }

  override bindTools() {
    return this;
  }

  async _generate(messages: BaseMessage[]) {
    this.requests.push(messages);
    const turn = messages.slice(messages.findLastIndex(({ type }) => type === 'human'));
    const round: string[] = JSON.parse(turn[0]!.text)[turn.filter(({ type }) => type === 'ai').length] ?? [];
    const tool_calls = round.map((to, i) => ({ id: `call_${i}`, name: 'pay', args: { to } }));
    const content = tool_calls.map(({ id }) => ({ type: 'tool_use', id }));
    return { generations: [{ text: '', message: new AIMessage({ content, tool_calls }) }] };
  }
}

type State = typeof MessagesAnnotation.State;
const oneNode = (node: (state: State) => Promise<Partial<State>>) =>
  new StateGraph(MessagesAnnotation).addNode('work', node).addEdge(START, 'work').compile();

const GRAPHS: Record<string, (model: Cashier) => Graph> = {
  agent: (model) => createAgent({ model, tools: [model.pay] }),
  middleware: (model) =>
    createAgent({ model, tools: [model.pay], middleware: [createMiddleware({ name: 'idle', afterModel() {} })] }),
  ToolNode: (model) =>
    new StateGraph(MessagesAnnotation)
      .addNode('model', async ({ messages }) => ({ messages: [await model.invoke(messages)] }))
      .addNode('tools', new ToolNode([model.pay]))
      .addEdge(START, 'model')
      .addConditionalEdges('model', toolsCondition)
      .addEdge('tools', 'model')
      .compile(),
  'one node that fails after its payments'(model) {
    const failed = new Set<string>();
    return oneNode(async ({ messages: earlier }) => {
      const messages = [...earlier];
      for (;;) {
        const answer = await model.invoke([...messages]);
        messages.push(answer);
        for (const call of answer.tool_calls!)
          messages.push(await model.pay.invoke({ ...call, type: 'tool_call' }, { toolCallId: call.id } as never));
        if (answer.tool_calls!.length === 0) break;
      }
      if (failed.size < failed.add(earlier.at(-1)!.text).size) throw new Error('Overloaded');
      return { messages };
    });
  },
  'a new prompt for each round, in one node that fails and then skips the first'(model) {
    const failed = new Set<string>();
    return oneNode(async ({ messages }) => {
      const { text } = messages.at(-1)!;
      for (const round of JSON.parse(text).slice(failed.has(text) ? 1 : 0)) {
        const answer = await model.invoke([new HumanMessage(JSON.stringify([round]))]);
        for (const call of answer.tool_calls!)
          await model.pay.invoke({ ...call, type: 'tool_call' }, { toolCallId: call.id } as never);
      }
      if (failed.size < failed.add(text).size) throw new Error('Overloaded');
      return {};
    });
  },
  'a new conversation for each round'(model) {
    const inner = createAgent({ model, tools: [model.pay] });
    return oneNode(async ({ messages }) => {
      for (const round of JSON.parse(messages.at(-1)!.text))
        await inner.invoke({ messages: [new HumanMessage(JSON.stringify([round]))] });
      return {};
    });
  },
};

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage.close());

it('makes every payment once, and gives the model the result of each', async () => {
  let chats = 0;
  const turns = fc.array(fc.array(fc.integer({ min: 1, max: 2 }), { minLength: 1, maxLength: 3 }), { maxLength: 2 });
  const examples = Object.keys(GRAPHS).map((shape): [string, number[][]] => [shape, [[1, 2, 2], [1]]]);
  const property = fc.property(fc.constantFrom(...Object.keys(GRAPHS)), turns, async (shape, sizes) => {
    const name = `chat-${chats++}`;
    const model = new Cashier({});
    await stage.start(graphCapability(name, GRAPHS[shape]!(model), { ...FAST_RETRY, thread: () => name }));
    const payees = sizes.map((turn, t) => turn.map((length, r) => Array.from({ length }, (_, i) => `${t}.${r}.${i}`)));
    for (const turn of payees) {
      const messages = [{ role: 'user', content: JSON.stringify(turn) }];
      await stage.client.result(await stage.client.submit(name, { messages }));
    }
    expect(model.paid.toSorted()).toEqual(payees.flat(2));
    for (const request of model.requests) {
      const answers = request.filter(AIMessage.isInstance);
      const calls = answers.flatMap(({ tool_calls = [] }) => tool_calls);
      const results = request.filter(({ type }) => type === 'tool') as ToolMessage[];
      expect(new Map(results.map((it) => [it.tool_call_id, it.text]))).toEqual(
        new Map(calls.map(({ id, args }) => [id, args.to])),
      );
      expect(answers.flatMap(({ content }) => content as unknown[])).toMatchObject(calls.map(({ id }) => ({ id })));
    }
  });
  await fc.assert(property, { examples, numRuns: examples.length + 3, endOnFailure: true });
}, 60_000);
