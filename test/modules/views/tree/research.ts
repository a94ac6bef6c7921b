// A workflow whose tree has three levels, a run, a fan-out, costs, a topic, and optionally a failure or an approval.
import { z } from 'zod';
import { capability } from '../../../../src/core/worker/capability.js';
import { workflow } from '../../../../src/core/workflows/flow/workflow.js';

const fetchPage = capability('fetch').handle((_, context) => context.spend({ usd: 0.1 }));

const summarize = capability('summarize', { input: z.object({ n: z.number(), mode: z.string() }) }).handle(
  async ({ n, mode }, context) => {
    await context.spend({ tokens: 100 });
    if (n !== 3) return;
    await context.client.publish('summary.drafted', { n });
    const run = await context.client.run({ tasks: ['a', 'b'].map((key) => ({ key, capability: 'fetch' })) });
    await context.client.runOutcome(run);
    if (mode === 'ask') await context.approval('publish');
    if (mode === 'fail') throw new Error('the source is empty');
  },
);

const research = workflow('research', async ({ mode, sources }: { mode: string; sources: number }, flow) => {
  const numbers = Array.from({ length: sources }, (_, i) => i + 1);
  const options = { retry: { max_attempts: 1 } };
  await Promise.all(numbers.map((n) => flow.task(`summarize ${n}`, 'summarize', { n, mode }, options)));
});

export const OFFERS = [research, summarize, fetchPage];
