import { generateText, type LanguageModel } from 'ai';
import { capability, workflow } from 'muster';
import { durable, type Model } from 'muster/ai';
import { z } from 'zod';

export const flexSummaries = (model: Extract<LanguageModel, Model>) =>
  workflow(capability('summarize', { input: z.string() }), async (prompt, flow) => {
    const { text } = await generateText({
      model: durable(flow).model(model, { key: 'summary' }),
      providerOptions: { openai: { serviceTier: 'flex' } },
      prompt,
    });
    return text;
  });
