import type { OpenAIProvider } from '@ai-sdk/openai';
import { generateText } from 'ai';
import { capability, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';

export const flexSummaries = (model: ReturnType<OpenAIProvider>) =>
  workflow(capability('summarize', { input: z.string() }), async (prompt, flow) => {
    const { text } = await generateText({
      model: durable(flow).model(model, { key: 'summary' }),
      providerOptions: { openai: { serviceTier: 'flex' } },
      prompt,
    });
    return text;
  });
