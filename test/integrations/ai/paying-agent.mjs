// An agent whose call escalates, for receipts.full.test.ts. It kills itself before or after a call to the budget store.
import { createOpenAI } from '@ai-sdk/openai';
import { generateText, Output } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';

const { settings, baseURL, prices, before, after, skip = 0 } = JSON.parse(process.argv[2]);
const openai = createOpenAI({ baseURL, apiKey: 'test' });

function dieAt(store, name) {
  const real = store[name].bind(store);
  let calls = 0;
  store[name] = async (...given) => {
    if (calls++ < skip) return real(...given);
    if (after !== undefined) await real(...given);
    process.kill(process.pid, 'SIGKILL');
  };
}

const rate = workflow('rate', async (_, flow) => {
  if (before ?? after) dieAt(flow.context.client.instance.ports.budgets, before ?? after);
  const model = durable(flow).model([openai.chat('small'), openai.chat('large')], { prices });
  return (await generateText({ model, prompt: 'Rate', output: Output.json() })).output;
});

const client = await connect({ settings });
process.on('disconnect', () => process.exit());
await agent('critic', rate).start(client);
