// The cost of each customer and capability.
import { agent, capability, connect } from 'muster';

const summarize = capability('summarize').handle(async ({ page }, context) => {
  // A real handler reports the usage from the model's response.
  await context.spend({ usd: 0.02, tokens: 800 });
  return `summary of ${page}`;
});
const research = capability('research').handle(async ({ pages }, context) => {
  for (const page of pages) await context.client.result(await context.client.submit('summarize', { page }));
  await context.spend({ usd: 0.01, tokens: 300 });
});

await using client = await connect();
await agent('ann', [summarize, research]).start(client);
const acme = await client.submit('research', { pages: ['a', 'b', 'c'] }, { labels: { customer: 'Acme' } });
const globex = await client.submit('research', { pages: ['d'] }, { labels: { customer: 'Globex' } });
await Promise.all([client.result(acme), client.result(globex)]);

for (const query of [{ by: 'label:customer' }, { by: 'capability', root: acme }]) {
  const { items } = await client.costs(query);
  // The key null groups the tasks that lack the label.
  for (const { key, cost } of items) if (key !== null) console.log(`${key}: ${cost.usd} USD, ${cost.tokens} tokens`);
}
