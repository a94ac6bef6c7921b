// A small model answers first, a large one replaces an invalid answer, and a cache answers the repetition.
import { generateText, Output } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';

// Scripted stand-ins for openai('gpt-5-mini') and openai('gpt-5').
const scripted = (modelId, text) => scriptedModel(() => ({ text, usage: { input: 1000, output: 100 } }), { modelId });
const models = [scripted('small', 'Quite good.'), { model: scripted('large', '{"stars":4}'), complexity: 'high' }];
const prices = { small: { input: 0.2, output: 2 }, large: { input: 1, output: 10 } };

const rate = workflow('rate', async ({ complexity }, flow) => {
  const model = durable(flow).model(models, { key: 'rating', complexity, prices, cache: true });
  const output = Output.object({ schema: z.object({ stars: z.number() }) });
  return (await generateText({ model, output, prompt: 'Rate this review.', maxOutputTokens: 500 })).output;
});

await using client = await connect();
await agent('critic', rate).start(client);
for (const complexity of ['low', 'high']) {
  const task = await client.submit(rate, { complexity }, { budget: { usd: 0.1 } });
  console.log(complexity, await client.result(task));
  const { items } = await client.costs({ by: 'model', root: task });
  for (const { key, cost, saved } of items) console.log(`  ${key}: ${cost.usd} USD, ${saved?.usd ?? 0} saved`);
}
