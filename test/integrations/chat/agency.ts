/** A travel agency whose bank, provider and browsers record what they receive. A message is a verb and an order. */
import { convertToModelMessages, stepCountIs, streamText, type ToolSet, tool } from 'ai';
import { agent, capability, workflow } from 'muster';
import { type Durable, type DurableToolOptions, durable } from 'muster/ai';
import { chat, chatUser } from 'muster/chat';
import { type ScriptedReply, type ScriptedRequest, scriptedModel } from 'muster/testing';
import { z } from 'zod';

/** Only the tool's own code and the browser may see it. */
export const CARD = 'CARD-4000';
/** Only operators may see it. */
export const INTERNAL = 'INTERNAL';

export const VERBS = ['pay', 'refund', 'hotel', 'broker', 'inline', 'locate', 'rude'] as const;
export type Moment = 'asked' | 'paying' | 'answering';

export interface Hooks {
  /** The work on an order waits for it at each moment. */
  reach(moment: Moment, order: string): Promise<void>;
  /** Whether the provider fails the request with which a sub-agent reports its payment. */
  isDown(): boolean;
}

export const httpError = (statusCode: number, message: string): ScriptedReply => ({
  error: Object.assign(new Error(message), { statusCode, isRetryable: false }),
});

export function agency(hooks: Hooks) {
  const effects: string[] = [];
  /** Whom the sub-agents have served. */
  const users = new Set<string | undefined>();
  /** It repeats what it is told, and calls a tool unless the prompt has the receipt. */
  async function reply({ text, toolResults, prompt, tools }: ScriptedRequest): Promise<ScriptedReply> {
    const known = JSON.stringify(prompt);
    if (known.includes('"rude ')) return httpError(400, `${INTERNAL}: blocked by the content filter`);
    const [name = '', order = ''] = text.split(' ');
    await hooks.reach(toolResults.length === 0 ? 'asked' : 'answering', order);
    if (toolResults.length > 0 && !tools.includes('locate') && hooks.isDown())
      return httpError(402, `${INTERNAL}: unpaid invoices`);
    if (toolResults.length > 0) return `Result: ${JSON.stringify(toolResults[0]!.output)}`;
    if (!tools.includes(name) || known.includes(`PAID-${order}.`)) return 'Nothing to do.';
    return { toolCalls: [{ name, input: { order } }] };
  }
  const model = scriptedModel(reply);
  const inputSchema = z.object({ order: z.string() });
  const pay = tool({
    inputSchema,
    async execute({ order }, _: DurableToolOptions) {
      effects.push(`pay ${order}`);
      await hooks.reach('paying', order);
      return { receipt: `PAID-${order}.`, card: CARD };
    },
    toModelOutput: ({ output }) => ({ type: 'text', value: output.receipt }),
  });
  const loop = { stopWhen: stepCountIs(3), onError: () => undefined };
  const delegate = (ai: Durable, prompt: string, tools: ToolSet) =>
    ai.stream(() => streamText({ ...loop, model: ai.model(model), tools, prompt }));
  const options = { input: inputSchema, retry: { max_attempts: 1 }, breaker: false } as const;
  const hotel = workflow(capability('hotel', options), async ({ order }, flow) => {
    users.add((await chatUser(flow))?.user);
    return delegate(durable(flow), `pay ${order}`, durable(flow).tools({ pay }));
  });
  const broker = workflow(capability('broker', options), ({ order }, flow) =>
    delegate(durable(flow), `hotel ${order}`, durable(flow).tools({}, { capabilities: [hotel] })),
  );
  const travel = chat(
    'travel',
    async ({ messages, ai, flow }) => {
      const { id } = messages.findLast(({ role }) => role === 'user')!;
      await flow.step('charge', () => void effects.push(`charge ${id}`));
      const inline = tool({ inputSchema, execute: ({ order }) => delegate(ai, `pay ${order}`, ai.tools({ pay })) });
      const locate = tool({ inputSchema, outputSchema: z.string() });
      return streamText({
        ...loop,
        model: ai.model(model),
        tools: ai.tools({ pay, refund: pay, inline, locate }, { approve: ['refund'], capabilities: [hotel, broker] }),
        messages: await convertToModelMessages(messages),
      });
    },
    { retry: options.retry, breaker: false },
  );
  return {
    model,
    effects,
    users,
    agent: agent('agency', [travel, hotel, broker], { concurrency: 8 }),
  };
}
