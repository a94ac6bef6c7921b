// A model plans a request, and the plan runs once it is approved.
import { agent, capability, connect, planner } from 'muster';
import { z } from 'zod';
import { scriptedPlanner } from './scripted-planner.mjs';

const input = z.object({ pr: z.int() });
const output = z.object({ passed: z.boolean() });
const check = capability('check-pr', { description: 'Runs the tests', input, output }).handle(() => ({ passed: true }));
const release = capability('release-pr', { description: 'Deploys', input }).handle(({ pr }) => `deployed ${pr}`);
// Use any model of the AI SDK instead, such as openai('gpt-5').
const planning = planner({ model: scriptedPlanner, capabilities: ['check-pr', 'release-pr'] });

await using client = await connect();
await agent('releaser', [check, release, planning]).start(client);
const task = await client.submit(planning, { request: 'test PR 42, and deploy it if the tests pass' });
// Normally an operator reads the plan and approves: muster task approve ID
while (!(await client.approve(task))) await new Promise((resolve) => setTimeout(resolve, 50));
const { steps, summary } = await client.result(task);
for (const { step, status } of steps) console.log(`${step}: ${status}`);
console.log(summary);
