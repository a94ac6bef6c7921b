// An agent with the planner, for killed.full.test.ts. It kills itself as soon as it has recorded one step.
import { createOpenAI } from '@ai-sdk/openai';
import { agent, connect, planner } from 'muster';

const { settings, baseURL } = JSON.parse(process.argv[2]);

let isDying = false;
/** Keeps the next call from starting while the process is about to be killed. */
const send = (...request) => (isDying ? new Promise(() => undefined) : fetch(...request));
const model = createOpenAI({ baseURL, apiKey: 'test', fetch: send }).chat('gpt-4o');

const client = await connect({ settings });
process.on('disconnect', () => process.exit());
const { instance } = await agent('planner', planner({ model })).start(client);
instance.emitter.on(({ event }) => {
  if (event !== 'workflow.step.completed') return;
  isDying = true;
  // The read follows the write that resets the count of lost agents, of which a task survives only five.
  void client.tasks({ limit: 1 }).finally(() => process.kill(process.pid, 'SIGKILL'));
});
