// Views show the developer's name for a conversation, and why its answer ended.
import { generateText, stepCountIs, tool } from 'ai';
import type { Flow } from 'muster';
import type { Durable } from 'muster/ai';
import { z } from 'zod';
import { stepLines } from '../../../src/interfaces/cli/commands/workflow/step-lines.js';
import { statusOf } from '../../../src/interfaces/dashboard/execution/status.js';
import { readStepDetails } from '../../../src/modules/views/details/step.js';
import type { ExecutionNode } from '../../../src/modules/views/executions/contract.js';
import { StepLog } from '../../../src/modules/views/executions/steps.js';
import { useFleet } from './fleet.js';

const fleet = useFleet();

async function ticket(ai: Durable, flow: Flow): Promise<void> {
  const tools = ai.tools({ look: tool({ inputSchema: z.object({}), execute: () => 'found' }) });
  const ask = async (prompt: string, key?: string) => {
    const model = ai.model(fleet.openai().chat('gpt-4o'), { key });
    return (await generateText({ model, prompt, tools, maxOutputTokens: 32, stopWhen: stepCountIs(2) })).text;
  };
  await ask('Classify', 'classify');
  await ask('Answer', 'answer');
  await flow.step('summarize', () => ask('Summarize'));
}

async function run() {
  const full = { text: 'I am so', ending: 'truncated', usage: { input: 224, output: 32 } } as const;
  fleet.server.next({ text: 'Lamp', usage: null }, { toolCalls: [{ name: 'look', input: {} }] }, full, 'Short');
  const { id } = await fleet.run(ticket);
  return { id, steps: await fleet.client.workflows.steps(id) };
}

it('the table of steps has the keys, and the stored names are unchanged', async () => {
  const { id, steps } = await run();
  const table = stepLines({ workflow: { workflow_id: id, doing: [] }, steps, isLastPage: true }).join('\n');
  expect(table).toMatch(/ classify: model call 1 .*\(estimated\)/);
  expect(table).toMatch(/ answer: model call 2 .*cut off at its output limit/);
  expect(table).toContain(' summarize: model call 1 ');
  expect(steps.map(({ name }) => name)).toEqual(expect.arrayContaining(['model 1', 'model 2', 'model 2.2']));
});

it('costs by step separate the conversations, in a tree and by day', async () => {
  const { id } = await run();
  for (const scope of [{ root: id }, {}]) {
    const { items } = await fleet.client.costs({ by: 'step', ...scope });
    expect(items.map(({ key }) => key).sort()).toEqual(['answer', 'classify', 'summarize']);
  }
});

it("the dashboard's data has the keys and the endings", async () => {
  const { id, steps } = await run();
  const { ports, values } = fleet.client.instance;
  const log = new StepLog();
  for (const { text, at } of await ports.workflows.log(id, 0, 100)) log.add(JSON.parse(text), at);
  expect(log.steps.get('model 2.2')!.label).toBe('answer');
  const { number } = steps.find(({ name }) => name === 'model 2.2')!;
  const details = await readStepDetails({ workflows: ports.workflows, values }, id, number);
  expect(details!.conversation!.map(({ ending }) => ending)).toEqual(['tool-calls', 'length']);
  expect(statusOf({ kind: 'model', state: 'completed', undone: true } as ExecutionNode)[1]).toBe('discarded');
});
