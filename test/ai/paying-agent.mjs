// An agent whose call escalates, for receipts.live.test.ts. It kills itself before or after a call to the budget store.
import { createOpenAI } from '@ai-sdk/openai';
import { generateText, Output } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';

const { settings, baseURL, prices, before, after } = JSON.parse(process.argv[2]);
const openai = createOpenAI({ baseURL, apiKey: 'test' });
const rate = workflow('rate', async (_, flow) => {
  const model = durable(flow).model([openai.chat('small'), openai.chat('large')], { prices });
  return (await generateText({ model, prompt: 'Rate', output: Output.json() })).output;
});

const client = await connect({ settings });
process.on('disconnect', () => process.exit());
const { budgets } = client.instance.ports;
const name = before ?? after;
if (name !== undefined) {
  // The agent has its own instance of the store.
  const store = Object.getPrototypeOf(budgets);
  const real = store[name];
  store[name] = async function (...given) {
    if (after !== undefined) await real.apply(this, given);
    process.kill(process.pid, 'SIGKILL');
  };
}
await agent('critic', rate).start(client);
