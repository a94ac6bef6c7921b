// Never run: `tsc` checks it with version 6 of the AI SDK, and test/integrations/ai/killed.full.test.ts with version 7.
import { openai } from '@ai-sdk/openai';
import { generateText, streamText, ToolLoopAgent, tool } from 'ai';
import { type Context, capability, type Flow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';

const count = tool({ inputSchema: z.object({ text: z.string() }), execute: ({ text }) => text.length });

export async function inferred(target: Flow | Context): Promise<number | undefined> {
  const ai = durable(target);
  const model = ai.model(openai('gpt-5'), { name: 'writer', retry: { max_attempts: 5 } });
  const tools = ai.tools({ count }, { approve: { count: { risk: 0.2 } }, capabilities: [capability('review')] });
  await streamText({ model, tools, prompt: 'Hi' }).text;
  await new ToolLoopAgent({ model, tools }).generate({ prompt: 'Hi' });
  // @ts-expect-error a model is an object
  ai.model('openai/gpt-5');
  const { staticToolResults } = await generateText({ model, tools, prompt: 'Hi' });
  return staticToolResults[0]?.output;
}
