// The agent request as a workflow. As a process, it is an agent that offers the workflow, or the client that reads it.
const { actor } = require('../actor.cjs');
const { check, readers, readTool, scriptedModel, subtasks, toolLoop } = require('../agent-request.cjs');
const { durable } = require('../../dist/integrations/ai/index.js');
const { agent, capability, connect, workflow } = require('../../dist/index.js');

const request = workflow('request', async ({ tokenMs = 0, isLive = false }, flow) => {
  const ai = durable(flow);
  const model = ai.model(scriptedModel(tokenMs), {
    emit: true,
    joinDeltas: true,
    prices: { scripted: { input: 3, output: 15 } },
  });
  const loop = () => toolLoop(model, ai.tools({ read: readTool((line) => flow.context.log.info(line)) }));
  // With only `emit`, readers get each token, but the AI SDK gets each answer in one piece.
  const answer = await (isLive ? ai.stream(loop) : loop().text);
  await flow.all(
    'check',
    subtasks((n) => ['check', n]),
  );
  return answer;
});
const requestOffers = [request, capability('check').handle(check)];

let client;
let running;
let isLive;

if (require.main === module)
  actor({
    async open(settings, { agentId, ...options }) {
      ({ isLive } = options);
      client = await connect({ settings });
      if (agentId !== undefined) running = await agent(agentId, requestOffers, { concurrency: 1000 }).start(client);
    },
    ...readers(async function* (tokenMs) {
      const task = await client.submit('request', { tokenMs, isLive }, { budget: { usd: 5 } });
      for await (const { type, data } of client.stream(task)) if (type === 'chunk') yield data;
      await client.result(task);
    }),
    async close() {
      await running?.stop();
      await client.close();
    },
  });

module.exports = { requestOffers };
