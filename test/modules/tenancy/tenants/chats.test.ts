// Many parallel chats of a tenant on several agents. The budget is judged by what the model's server has served.
import { createOpenAI } from '@ai-sdk/openai';
import { generateText } from 'ai';
import { type Amounts, agent, capability, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';
import { Chance } from '../../../../src/interfaces/testing/simulation/seeded-random.js';
import { modelServer } from '../../../support/model-server.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';

const MAX_OUTPUT = 200;
/** In USD per million tokens, so that a token costs a cent. */
const prices = { small: { input: 10_000, output: 10_000 } };

it.each(testSeeds(caseCount(4)))(
  'parallel chats use up the budget of their tenant, and never exceed it (seed %i)',
  async (seed) => {
    const chance = Chance.of(seed, 'chats');
    const limit = chance.from(15, 40);
    const cents: Record<string, number> = { acme: 0, bits: 0 };
    let [running, together] = [0, 0];
    const server = await modelServer(async ({ body }) => {
      const tenant = body.messages[0].content as string;
      const usage = { input: 2, output: chance.from(50, body.max_tokens ?? body.max_completion_tokens) };
      if (tenant === 'acme') together = Math.max(together, ++running);
      for (let turns = chance.from(1, 20); turns > 0; turns--) await new Promise(setImmediate);
      if (tenant === 'acme') running -= 1;
      cents[tenant]! += usage.input + usage.output;
      return { text: 'Hello', usage };
    });
    const openai = createOpenAI({ baseURL: server.url, apiKey: 'test' });
    const chat = workflow(capability('chat', { input: z.string(), breaker: false }), async (prompt, flow) => {
      const model = durable(flow).model(openai.chat('small'), { prices });
      for (let turn = 0; turn < 4; turn++) await generateText({ model, prompt, maxOutputTokens: MAX_OUTPUT });
    });
    const open = () => connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const clients = await Promise.all([open(), open(), open()]);
    const [client] = clients;
    const agents = await Promise.all(
      clients.map((each, n) => agent(`agent-${n}`, chat, { concurrency: 8 }).start(each)),
    );
    try {
      await client.tenants.create({ name: 'acme', budget: { usd: limit } });
      await client.tenants.create({ name: 'bits', budget: { usd: 1000 } });
      const treeBudget = () => chance.one<Amounts | undefined>([undefined, { usd: 3 }, { usd: 100 }, { tokens: 500 }]);
      const ofAcme = Array.from({ length: 20 }, () =>
        client.submit('chat', 'acme', { tenant: 'acme', budget: treeBudget() }),
      );
      const ofBits = Array.from({ length: 4 }, () => client.submit('chat', 'bits', { tenant: 'bits' }));
      const outcomes = await Promise.all(ofAcme.map(async (task) => client.outcome(await task)));
      for (const task of ofBits) await client.result(await task);

      expect(cents.acme).toBeLessThanOrEqual(limit * 100);
      // What is left covers no further call.
      expect(cents.acme).toBeGreaterThan(limit * 100 - 2 * MAX_OUTPUT);
      expect(together).toBeGreaterThan(3);
      expect(new Set(outcomes.flatMap(({ error }) => error?.code ?? []))).toEqual(new Set(['BUDGET_SPENT']));
      for (const { name, spent, reserved } of await client.tenants.list())
        expect({ spent: spent.usd, reserved }).toEqual({ spent: cents[name]! / 100, reserved: {} });
    } finally {
      for (const each of agents) await each.stop();
      for (const each of clients) await each.close();
      await server.stop();
    }
  },
);
