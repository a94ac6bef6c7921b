// What the agents of a fleet share on real servers: the cache, the pause of a limit, and the cost report.
import { createOpenAI } from '@ai-sdk/openai';
import { generateText } from 'ai';
import { agent, capability } from 'muster';
import { durable } from 'muster/ai';
import { environmentOf, muster } from '../../interfaces/cli/terminal.js';
import { modelServer } from '../../support/model-server.js';
import { world } from '../../support/world.js';
import { PRICES } from './fleet.js';

it('one agent benefits from the answer and the rate limit that another has received', async () => {
  const [w, server] = [await world(), await modelServer()];
  const openai = createOpenAI({ baseURL: server.url, apiKey: 'test' });
  const ask = capability('ask').handle(async (prompt, context) => {
    const models = [{ model: openai.chat('small'), limit: 'small' }, openai.chat('large')];
    const model = durable(context).model(models, { prices: PRICES, cache: true });
    const { text, response } = await generateText({ model, prompt: String(prompt) });
    return `${text} at ${response.timestamp.getTime()}`;
  });
  const agents = [await agent('ann', ask).start(w.client), await agent('bob', ask).start(await w.connect('bob'))];
  const answer = async (assignedTo: string, prompt: string) =>
    w.client.result(await w.client.submit('ask', prompt, { assignedTo, budget: { usd: 1 } }));
  try {
    expect(await answer('bob', 'first')).toEqual(await answer('ann', 'first'));
    server.next({ status: 429, headers: { 'retry-after': '60' } });
    await answer('ann', 'second');
    await answer('bob', 'third');
    expect(server.calls.map(({ model }) => model)).toEqual(['small', 'small', 'large', 'large']);

    const { out } = await muster(['cost', '--by', 'model'], environmentOf(w));
    const [, ...lines] = out.trim().split('\n');
    expect(lines.map((line) => line.split(/ {2,}/))).toEqual([
      ['model', 'usd', 'tokens'],
      ['large', '0.0004', '30'],
      ['small', '0.00002', '15'],
      ['total', '0.00042', '45'],
      ['saved by the cache', '0.00002', '15'],
    ]);
  } finally {
    for (const running of agents) await running.stop();
    await server.stop();
    await w.close();
  }
});
