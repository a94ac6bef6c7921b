// An agent for real-model.live.test.ts. It reports each request to the model and each tool call to its parent.
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { generateText, streamText } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';

const { settings, baseURL, name, prices } = JSON.parse(process.argv[2]);
const real = createOpenAICompatible({
  name: 'local',
  baseURL,
  includeUsage: true,
  fetch(url, init) {
    process.send(JSON.parse(init.body).stream ? 'story' : 'decision');
    return fetch(url, init);
  },
}).chatModel(name);
const refund = {
  description: 'Refund an order',
  inputSchema: z.object({ order: z.enum(['alpha-one', 'beta-two']) }),
  execute: () => process.send('refund'),
};

const support = workflow('support', async ({ messages, prompt }, flow) => {
  const ai = durable(flow);
  const common = { model: ai.model(real, { prices }), temperature: 0, maxOutputTokens: 80 };
  await generateText({ ...common, tools: ai.tools({ refund }), toolChoice: 'required', messages });
  return streamText({ ...common, prompt }).text;
});

process.on('disconnect', () => process.exit());
await agent('helpdesk', support).start(await connect({ settings }));
