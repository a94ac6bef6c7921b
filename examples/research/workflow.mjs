import { stepCountIs, streamText } from 'ai';
import { workflow } from 'muster';
import { durable } from 'muster/ai';
import { model, prices } from './model.mjs';
import { search } from './search.mjs';

export const research = workflow('research', async ({ question }, flow) => {
  const ai = durable(flow);
  // Each model call and tool call is a step: it streams to the page, is charged to the budget, and survives a crash.
  const report = await streamText({
    model: ai.model(model, { key: 'research', prices, emit: true }),
    tools: ai.tools({ search }),
    system: "Search Muster's manual at most four times. Then answer in 150 words of plain text, and name your sources.",
    prompt: question,
    stopWhen: stepCountIs(6),
    maxOutputTokens: 4000,
  }).text;
  // The review may take days. The workflow occupies no agent while it waits.
  const approved = await flow.approval('review', { question: 'Accept this report?' });
  return { report, approved };
});
