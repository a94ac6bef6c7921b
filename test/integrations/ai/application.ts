// Never run: application.slow.test.ts compiles it against the built package, as an application with strict settings would.
import { anthropic } from '@ai-sdk/anthropic';
import { openai } from '@ai-sdk/openai';
import {
  convertToModelMessages,
  generateText,
  type InferUITools,
  type JSONValue,
  type ModelMessage,
  Output,
  stepCountIs,
  streamText,
  ToolLoopAgent,
  tool,
  type UIMessage,
} from 'ai';
import { agent, type Client, type Context, capability, type Flow, type Stored, workflow } from 'muster';
import { type DurableToolOptions, durable } from 'muster/ai';
import { z } from 'zod';

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
const same = <A, B>(isSame: Same<A, B>): boolean => isSame;

declare function pay(usd: number, key: string | undefined): Promise<{ receipt: string }>;

const tools = {
  refund: tool({
    inputSchema: z.object({ usd: z.number() }),
    execute: ({ usd }, { idempotencyKey }: DurableToolOptions) => {
      same<typeof idempotencyKey, string | undefined>(true);
      return pay(usd, idempotencyKey);
    },
  }),
};

type ChatMessage = UIMessage<{ sentAt: number }, { notice: { text: string } }, InferUITools<typeof tools>>;
declare function load(chat: string): Promise<UIMessage[]>;
declare function loadTyped(chat: string): Promise<{ messages: ChatMessage[]; updatedAt: Date }>;
declare function save(messages: readonly ModelMessage[]): Promise<void>;

const reply = capability('reply', { input: z.object({ chat: z.string() }), output: z.string() });
const turn = workflow(reply, async ({ chat }, flow) => {
  const ai = durable(flow);
  const history = await flow.step('history', () => load(chat));
  same<typeof history, UIMessage[]>(true);
  const result = streamText({
    model: ai.model([openai('gpt-5'), anthropic('claude-sonnet-4-5')]),
    tools: ai.tools(tools, { approve: ['refund'] }),
    messages: await convertToModelMessages(history),
    stopWhen: stepCountIs(5),
  });
  const { messages } = await result.response;
  await flow.step('save', () => save(messages));
  return result.text;
});

export async function typedHistory(flow: Flow): Promise<ChatMessage[]> {
  const { messages, updatedAt } = await flow.step('history', () => loadTyped('a'));
  same<typeof updatedAt, string>(true);
  const converted = await convertToModelMessages(messages, { tools });
  await generateText({ model: durable(flow).model(openai('gpt-5')), messages: converted });
  return messages;
}

export const withFallbacks = (flow: Flow) => [
  generateText({
    model: durable(flow).model([{ model: openai.chat('gpt-5') }, { model: anthropic('claude-opus-5'), limit: 'a' }]),
    prompt: 'Hi',
  }),
  generateText({
    model: durable(flow).model([openai('gpt-5'), { model: anthropic('claude-opus-5'), complexity: 'high' }]),
    prompt: 'Hi',
  }),
];

export const once = (context: Context): Promise<UIMessage[]> => context.once('history', () => load('a'));

const triage = capability('triage', { input: z.string(), output: z.number() }).handle(async (prompt, context) => {
  const ai = durable(context);
  const model = ai.model(anthropic('claude-sonnet-4-5'));
  const output = Output.object({ schema: z.object({ urgency: z.number() }) });
  const first = await generateText({ model, output, prompt });
  same<typeof first.output, { urgency: number }>(true);
  const second = await new ToolLoopAgent({ model, output, tools: ai.tools(tools) }).generate({ prompt });
  for (const result of second.staticToolResults) same<typeof result.output, { receipt: string }>(true);
  return second.output.urgency;
});

export async function main(client: Client): Promise<string> {
  await agent('support', [turn, triage]).start(client);
  return client.result(await client.submit(turn, { chat: 'a' }));
}

interface Comment {
  readonly text: string;
  readonly extra?: unknown;
  readonly replies: readonly Comment[];
}
type Nested = Date | Nested[];
declare class Account {
  private secret: string;
  id: string;
  close(): void;
}

// Plain data keeps its type.
same<Stored<Comment>, Comment>(true);
same<Stored<JSONValue>, JSONValue>(true);
same<Stored<ChatMessage[] | undefined>, ChatMessage[] | undefined>(true);
same<Stored<Map<string, Comment>>, Map<string, Comment>>(true);
// Everything else has the type of what is stored.
same<Stored<Account>, { id: string }>(true);
same<Stored<Date[]>, string[]>(true);
same<Stored<readonly Date[]>, readonly string[]>(true);
same<Stored<[Date, number]>, [string, number]>(true);
same<Stored<[Date?]>, [string?]>(true);
same<Stored<[...Date[], number]>, [...string[], number]>(true);
same<Stored<{ at?: Date; extra: unknown }>, { at?: string; extra: unknown }>(true);
export const nested: Stored<Nested> = ['2030', [['2031']]];
// @ts-expect-error a date becomes a string at any depth
export const nestedDate: Stored<Nested> = [[new Date()]];
