// Prints how a task ends for each status of `toolApproval`, a setting of version 7 of the AI SDK. For killed.full.test.ts.
import { generateText, stepCountIs, streamText } from 'ai';
import { agent, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { scriptedModel } from 'muster/testing';
import { z } from 'zod';

let refunds = 0;
const refund = { inputSchema: z.object({}), execute: () => ++refunds };
const support = workflow('support', async ({ streams, status }, flow) => {
  const ai = durable(flow);
  const result = await (streams ? streamText : generateText)({
    model: ai.model(
      scriptedModel(({ toolResults }) => (toolResults[0] ? 'Done' : { toolCalls: [{ name: 'refund' }] })),
    ),
    tools: ai.tools({ refund }),
    toolApproval: { refund: status },
    stopWhen: stepCountIs(5),
    prompt: 'Go',
  });
  return result.text;
});

const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
const helpdesk = await agent('helpdesk', support).start(client);
for (const streams of [false, true])
  for (const status of ['user-approval', 'denied', 'approved']) {
    refunds = 0;
    const ended = await client.outcome(await client.submit(support, { streams, status }));
    console.log(`${status} ${ended.error?.code ?? ended.status} ${refunds}`);
  }
await helpdesk.stop();
await client.close();
