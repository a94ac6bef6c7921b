// The planner of the version in a folder, for planner.full.test.ts.
const { join } = require('node:path');
const { createOpenAI } = require('@ai-sdk/openai');

const { directory, settings, baseURL } = JSON.parse(process.argv[2]);
const { agent, connect, planner } = require(join(directory, 'src/index.ts'));
const model = createOpenAI({ baseURL, apiKey: 'test' }).chat('gpt-4o');

void connect({ settings }).then(async (client) => {
  const running = await agent('planner', planner({ model })).start(client);
  process.on('disconnect', () => running.stop().then(() => process.exit()));
});
