// Answers a ticket on local models. Usage: node local-model.mjs TICKET URL [URL of a fallback]
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { streamText } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';

const [ticket, ...urls] = process.argv.slice(2);
const name = process.env.MODEL ?? 'local';
const models = urls.map((baseURL) => createOpenAICompatible({ name: 'local', baseURL, includeUsage: true })(name));

const answer = workflow('answer', (prompt, flow) => {
  const model = durable(flow).model(models, {
    key: 'reply',
    prices: { [name]: { input: 0, output: 0 } },
    retry: { max_attempts: 30, cap_ms: 10_000 },
  });
  return streamText({ model, prompt: prompt.ticket, maxOutputTokens: 100 }).text;
});

await using client = await connect();
await agent('helpdesk', answer).start(client);
const task = await client.submit(answer, { ticket }, { budget: { tokens: 20_000 } });
const { output, error } = await client.outcome(task);
console.log(output ?? error.message);
console.log((await client.costs({ root: task })).total);
