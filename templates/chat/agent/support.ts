// The support agent. Each answer is a workflow that survives crashes and deployments; AGENTS.md has the rules for it.
import { convertToModelMessages, type LanguageModel, stepCountIs, streamText, tool } from 'ai';
import { agent, capability, workflow } from 'muster';
import { type DurableToolOptions, durable } from 'muster/ai';
import { chat } from 'muster/chat';
import { z } from 'zod';
import { findOrder, payBack, trackParcel } from '../lib/shop.ts';

type Model = Extract<LanguageModel, { specificationVersion: 'v3' | 'v4' }>;

const DAY_MS = 24 * 3_600_000;

const shopTools = (user: string) => ({
  lookUpOrder: tool({
    description: "Finds one of the customer's orders.",
    inputSchema: z.object({ order: z.string() }),
    execute: ({ order }) => findOrder(user, order),
  }),
  refund: tool({
    description: 'Refunds an order. It is paid only after a person has approved it, which may take a day.',
    inputSchema: z.object({ order: z.string(), usd: z.number().positive() }),
    execute: ({ order, usd }, { idempotencyKey }: DurableToolOptions) => payBack(user, order, usd, idempotencyKey),
  }),
});

const track = tool({
  description: 'Asks the carrier about a parcel.',
  inputSchema: z.object({ parcel: z.string() }),
  execute: ({ parcel }) => trackParcel(parcel),
});

/** A sub-agent. It is a task of its own, so another process could offer it. */
const shipping = capability('shipping', {
  description: 'Asks the shipping specialist where a parcel is.',
  input: z.object({ parcel: z.string() }),
});

export function createHelpdesk(model: Model) {
  const support = chat('support', async ({ messages, ai, user }) =>
    streamText({
      model: ai.model(model),
      instructions:
        'You are the support agent of a shop. Look up an order before you act on it. Be brief, without Markdown.',
      messages: await convertToModelMessages(messages),
      tools: ai.tools(shopTools(user), { approve: { refund: { expiresMs: DAY_MS } }, capabilities: [shipping] }),
      stopWhen: stepCountIs(8),
    }),
  );

  const specialist = workflow(shipping, ({ parcel }, flow) => {
    const ai = durable(flow);
    return ai.stream(() =>
      streamText({
        model: ai.model(model, { key: 'track' }),
        instructions: 'You are a shipping specialist. Track the parcel, and report in one sentence.',
        prompt: parcel,
        tools: ai.tools({ track }),
        stopWhen: stepCountIs(4),
      }),
    );
  });

  // Each process needs its own id, since a newer one replaces an older one with the same id.
  const id = process.env.AGENT_ID || `helpdesk-${crypto.randomUUID().slice(0, 8)}`;
  return agent(id, [support, specialist], { concurrency: Number(process.env.WORKER_CONCURRENCY || 20) });
}
