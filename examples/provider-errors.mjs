// A rate-limit response pauses a limit and costs no attempt. A rejected request is not retried.
import { agent, capability, connect } from 'muster';

// Stands in for fetch(): the first call meets the provider's rate limit.
let calls = 0;
const callModel = async (prompt) => {
  if (++calls === 1) return new Response(null, { status: 429, headers: { 'retry-after': '1' } });
  return prompt === '' ? new Response(null, { status: 400 }) : new Response(`an answer to ${prompt}`);
};

const ask = capability('ask', { retry: { pause_limit: 'model', never_retry: ['HTTP_400'] } });
const asking = ask.handle(async ({ prompt }) => {
  const response = await callModel(prompt);
  if (!response.ok) throw new Error('the model refused', { cause: response });
  return response.text();
});

await using client = await connect();
await agent('writer', asking).start(client);
for (const prompt of ['hello', '']) {
  const task = await client.submit(ask, { prompt }, { limits: ['model'] });
  const { output, reason } = await client.outcome(task);
  const { failed_attempts: failed, rate_limited: limited = 0 } = await client.task(task.id);
  console.log(`${output ?? reason}: ${failed} failed, ${limited} rate limited`);
}
