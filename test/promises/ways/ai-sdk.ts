// A tool loop of the AI SDK, and a loop that delegates to another (docs/integrations/ai-sdk.md).
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { generateText, stepCountIs, tool } from 'ai';
import { capability, workflow } from 'muster';
import { type DurableToolOptions, durable } from 'muster/ai';
import { z } from 'zod';
import { callBank, instructions, MAX_TOKENS, RETRY, type Setup, TOOLS } from './desk.js';
import { offering, type Way } from './way.js';

const ticket = z.object({ request: z.string() });
const desk = capability('desk', { input: ticket, retry: RETRY });
export const specialist = capability('specialist', { input: ticket, retry: RETRY });

/** `names`: tools of the bank, and `specialist` for the sub-agent. */
export function loopOptions(ai: ReturnType<typeof durable>, setup: Setup, names: readonly string[], key?: string) {
  const provider = createOpenAICompatible({ name: 'openai', baseURL: `${setup.services}/v1`, includeUsage: true });
  const bankTool = (name: string) =>
    tool({
      inputSchema: z.object({ customer: z.string(), account: z.string().optional(), usd: z.number().optional() }),
      execute: (input, { idempotencyKey }: DurableToolOptions) => callBank(setup, name, input, idempotencyKey),
    });
  return {
    model: ai.model(provider('gpt-4o'), { key, timeoutMs: setup.modelTimeoutMs }),
    tools: ai.tools(
      Object.fromEntries(TOOLS.filter((name) => names.includes(name)).map((name) => [name, bankTool(name)])),
      {
        approve: names.filter((name) => name === 'refund'),
        capabilities: names.includes('specialist') ? [specialist] : [],
      },
    ),
    system: instructions(setup),
    maxOutputTokens: MAX_TOKENS,
    stopWhen: stepCountIs(30),
  };
}

export const loop = (offered: typeof desk, setup: Setup, tools: readonly string[]) =>
  workflow(offered, async ({ request }, flow) => {
    const { text } = await generateText({ ...loopOptions(durable(flow), setup, tools, 'ticket'), prompt: request });
    return text;
  });

export const toolLoop: Way = { agent: offering((setup) => [loop(desk, setup, TOOLS)]) };
export const subAgent: Way = {
  agent: offering((setup) => [loop(desk, setup, ['specialist']), loop(specialist, setup, TOOLS)]),
};
