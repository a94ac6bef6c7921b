// A LangGraph.js graph with a LangChain model (docs/integrations/langgraph.md).
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, type BaseMessage } from '@langchain/core/messages';
import { Annotation, END, interrupt, Send, START, StateGraph } from '@langchain/langgraph';
import { contextOf, graphCapability } from 'muster/langgraph';
import { z } from 'zod';
import {
  callBank,
  callModel,
  callsOf,
  firstMessages,
  MAX_TOKENS,
  type Message,
  payout,
  questionFor,
  REFUSED,
  RETRY,
  type Setup,
  toolMessage,
} from './desk.js';
import { offering, type Way } from './way.js';

/** Its input is the provider's messages as JSON, and so is its output. */
class ProviderModel extends BaseChatModel {
  readonly #setup: Setup;

  constructor(setup: Setup) {
    super({});
    this.#setup = setup;
  }

  _llmType(): string {
    return 'openai';
  }

  override invocationParams(): object {
    return { model: 'gpt-4o', max_tokens: MAX_TOKENS };
  }

  async _generate([prompt]: BaseMessage[]) {
    const { message, tokens } = await callModel(this.#setup, JSON.parse(prompt!.text));
    const text = JSON.stringify(message);
    const usage_metadata = { input_tokens: 10, output_tokens: tokens - 10, total_tokens: tokens };
    const response_metadata = { model_name: 'gpt-4o' };
    return { generations: [{ text, message: new AIMessage({ content: text, usage_metadata, response_metadata }) }] };
  }
}

const State = Annotation.Root({
  request: Annotation<string>(),
  messages: Annotation<Message[]>({ reducer: (all, more) => [...all, ...more], default: () => [] }),
});

const build = (setup: Setup) =>
  new StateGraph(State)
    .addNode('model', async ({ request, messages }) => {
      const { text } = await new ProviderModel(setup).invoke(
        JSON.stringify([...firstMessages(setup, request), ...messages]),
      );
      return { messages: [JSON.parse(text)] };
    })
    .addNode('tool', async ({ id, name, input }: ReturnType<typeof callsOf>[number], runtime) => {
      const args = name === 'refund' ? payout(setup, input) : input;
      if (name === 'refund' && !interrupt(questionFor(args), { responseSchema: z.boolean() }))
        return { messages: [toolMessage(id, REFUSED)] };
      const result = await contextOf(runtime)!.once(id, (key) => callBank(setup, name, args, key));
      return { messages: [toolMessage(id, result)] };
    })
    .addEdge(START, 'model')
    .addConditionalEdges('model', ({ messages }) => {
      const calls = callsOf(messages.at(-1)!);
      return calls.length === 0 ? END : calls.map((call) => new Send('tool', call));
    })
    .addEdge('tool', 'model')
    .compile();

export const graph: Way = {
  agent: offering((setup) => [graphCapability('desk', build(setup), { retry: RETRY, config: { recursionLimit: 60 } })]),
  takesAnswers: true,
  answer: ({ messages }: typeof State.State) => messages.at(-1)!.content,
};
