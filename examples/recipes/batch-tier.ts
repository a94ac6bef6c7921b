import { capability, workflow } from 'muster';
import { z } from 'zod';

/** Implement this with your provider's SDK. */
export interface BatchApi {
  create(prompts: string[], idempotencyKey: string): Promise<string>;
  /** Resolves to undefined while the batch runs, and rejects if it has failed. */
  result(id: string): Promise<{ answers: string[]; usd: number } | undefined>;
  cancel(id: string): Promise<void>;
}

export const batchSummaries = (api: BatchApi) =>
  workflow(capability('summarize-all', { input: z.array(z.string()) }), async (prompts, flow) => {
    const batch = await flow.step('create', (key) => api.create(prompts, key), { undo: (id) => api.cancel(id) });
    for (let round = 1; ; round++) {
      await flow.sleep(`wait ${round}`, 600_000);
      const result = await flow.step(`poll ${round}`, () => api.result(batch));
      if (result === undefined) continue;
      await flow.step('charge', () => flow.context.spend({ usd: result.usd }));
      return result.answers;
    }
  });
