/** A support chat with a scripted model. The first word of a message selects what the model does. */
import { convertToModelMessages, stepCountIs, streamText, tool } from 'ai';
import { agent, type Context, capability, workflow } from 'muster';
import { type DurableToolOptions, durable } from 'muster/ai';
import { type ChatOptions, chat } from 'muster/chat';
import { type ScriptedReply, type ScriptedRequest, scriptedModel } from 'muster/testing';
import { z } from 'zod';

export const LONG = 'one two three four five six seven eight nine ten';

export interface ShopOptions extends ChatOptions {
  readonly instructions?: string;
  /** The tool `refund` has another required field. */
  readonly needsReason?: boolean;
  readonly delayMs?: number;
  /** Called when a tool has its effect. */
  readonly onEffect?: (effect: string, idempotencyKey: string) => unknown;
  readonly onTurn?: (context: Context) => void;
}

const TOOLS: Record<string, string> = { refund: 'refund', find: 'find', billing: 'billing', locate: 'locate' };

function reply({ text, toolResults, prompt }: ScriptedRequest): ScriptedReply {
  if (/"type":"file"|x{5000}/.test(JSON.stringify(prompt)))
    return { error: Object.assign(new Error('Invalid content.'), { statusCode: 400, isRetryable: false }) };
  const [verb = '', order = ''] = text.split(' ');
  const [result] = toolResults;
  if (verb === 'twice' && toolResults.length < 2) return { toolCalls: [{ name: 'refund', input: { order } }] };
  if (result !== undefined) return `${result.name} ${result.isError ? 'failed' : 'gave'}: ${result.output}`;
  if (verb in TOOLS)
    return { reasoning: 'A secret thought.', text: 'One moment.', toolCalls: [{ name: verb, input: { order } }] };
  // Some servers give all calls one id.
  if (verb === 'refunds')
    return { toolCalls: order.split(',').map((order) => ({ id: 'call_0', name: 'refund', input: { order } })) };
  if (verb === 'fail') return { error: Object.assign(new Error('The key sk-1 is invalid.'), { statusCode: 401 }) };
  if (verb === 'hold') return { text: LONG, hold: 3 };
  return verb === 'long' ? LONG : `You said: ${text}`;
}

export function shop({ instructions = 'Help.', needsReason, delayMs, onEffect, onTurn, ...options }: ShopOptions = {}) {
  const model = scriptedModel(reply, { delayMs });
  const inputSchema = z.object({ order: z.string() });
  const acting = (name: string) =>
    tool({
      inputSchema: needsReason && name === 'refund' ? inputSchema.extend({ reason: z.string() }) : inputSchema,
      async execute({ order }, { idempotencyKey }: DurableToolOptions) {
        await onEffect?.(`${name} ${order}`, idempotencyKey!);
        return order === 'all' ? 'x'.repeat(9000) : `done ${order}`;
      },
    });
  const tools = {
    refund: acting('refund'),
    find: acting('find'),
    locate: tool({ inputSchema, outputSchema: z.string() }),
  };
  const loop = { stopWhen: stepCountIs(5), maxOutputTokens: 100, onError: () => undefined };
  const retry = { max_attempts: 20, base_ms: 1, cap_ms: 5 };
  const billing = workflow(capability('billing', { input: inputSchema, retry }), ({ order }, flow) => {
    const ai = durable(flow);
    const own = ai.tools({ refund: tools.refund }, { approve: ['refund'] });
    return streamText({ ...loop, model: ai.model(model, { emit: true }), tools: own, prompt: `refund ${order}` }).text;
  });
  const support = chat(
    'support',
    async ({ messages, ai, flow }) => {
      onTurn?.(flow.context);
      return streamText({
        ...loop,
        model: ai.model(model),
        tools: ai.tools(tools, { approve: ['refund'], capabilities: [billing] }),
        system: instructions,
        messages: await convertToModelMessages(messages),
      });
    },
    { retry, breaker: false, ...options },
  );
  return {
    model,
    offers: [support, billing],
    agent: (id = 'desk') => agent(id, [support, billing], { concurrency: 8 }),
  };
}
