// An agent with a tool loop, for killed.full.test.ts. It kills itself as soon as it has recorded one step. Its imports
// resolve from wherever the test has put this file.
import { appendFileSync } from 'node:fs';
import { createOpenAI } from '@ai-sdk/openai';
import { generateText, stepCountIs, streamText } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';

const { settings, baseURL, toolLog, how } = JSON.parse(process.argv[2]);

const logged = (name) => ({
  description: name,
  inputSchema: z.object({}),
  execute() {
    appendFileSync(toolLog, `${name}\n`);
    return `${name} done`;
  },
});

const LOOPS = {
  generateText: async (model, tools) =>
    (await generateText({ model, tools, stopWhen: stepCountIs(5), prompt: 'Go' })).text,
  streamText: (model, tools) => streamText({ model, tools, stopWhen: stepCountIs(5), prompt: 'Go' }).text,
  'ai.stream': (model, tools, ai) =>
    ai.stream(() => streamText({ model, tools, stopWhen: stepCountIs(5), prompt: 'Go' })),
  async '@openai/agents'(model, tools) {
    const { Agent, run, tool } = agents;
    const converted = Object.entries(tools).map(([name, { description, inputSchema, execute }]) =>
      tool({
        name,
        description,
        parameters: inputSchema,
        execute: (input, _, { toolCall }) => execute(input, { toolCallId: toolCall.callId }),
      }),
    );
    return (await run(new Agent({ name: 'Support', model: agents.aisdk(model), tools: converted }), 'Go')).finalOutput;
  },
};
const agents = how === '@openai/agents' && {
  ...(await import('@openai/agents')),
  ...(await import('@openai/agents-extensions/ai-sdk')),
};
if (agents) agents.setTracingDisabled(true);

const support = workflow('support', (_, flow) => {
  const { client } = flow.context;
  client.instance.emitter.on(({ event }) => {
    if (event === 'workflow.step.completed') process.kill(process.pid, 'SIGKILL');
  });
  const ai = durable(flow);
  const model = ai.model(createOpenAI({ baseURL, apiKey: 'test' }).chat('gpt-4o'), { emit: how === 'streamText' });
  const refund = { ...logged('refund'), needsApproval: true };
  return LOOPS[how](model, ai.tools({ search: logged('search'), refund }), ai);
});

const client = await connect({ settings });
process.on('disconnect', () => process.exit());
await agent('helpdesk', support).start(client);
