// A durable tool loop of the AI SDK, with an approval. See docs/integrations/ai-sdk.md.
import { generateText, stepCountIs, tool } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';

// A script stands in for the model.
const model = scriptedModel([
  { toolCalls: [{ name: 'lookUp', input: { order: 7 } }] },
  { toolCalls: [{ name: 'refund', input: { usd: 25 } }] },
  'Done: refunded $25',
]);
const lookUp = tool({ inputSchema: z.object({ order: z.number() }), execute: () => ({ usd: 25 }) });
const refund = tool({ inputSchema: z.object({ usd: z.number() }), execute: ({ usd }) => `refunded $${usd}` });

const support = workflow('support', async ({ prompt }, flow) => {
  const ai = durable(flow);
  const { text } = await generateText({
    model: ai.model(model, { key: 'answer' }),
    tools: ai.tools({ lookUp, refund }, { approve: ['refund'] }),
    stopWhen: stepCountIs(10),
    prompt,
  });
  return text;
});

await using client = await connect();
await agent('helpdesk', support).start(client);
const task = await client.submit(support, { prompt: 'Order 7 arrived broken. Look it up and refund it.' });
// Normally a person runs: muster task approve ID
while (!(await client.approve(task))) await new Promise((resolve) => setTimeout(resolve, 50));
console.log(await client.result(task));
for (const { name } of await client.workflows.steps(task)) console.log(`- ${name}`);
