/** An in-memory fleet whose tasks run the code of a test, with real provider packages and a scripted server. */
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import {
  agent,
  type Client,
  capability,
  connect,
  type Flow,
  type RunningAgent,
  type SubmitOptions,
  workflow,
} from 'muster';
import { type Durable, durable, type ModelRecord } from 'muster/ai';
import { z } from 'zod';
import { type ModelServer, modelServer } from '../../support/model-server.js';

type Code = (ai: Durable, flow: Flow) => Promise<unknown>;

/** In USD per million tokens. */
export const PRICES = {
  small: { input: 1, output: 2 },
  large: { input: 10, output: 20 },
};

export function useFleet(settings: Record<string, string> = {}) {
  const codes: Code[] = [];
  const input = z.object({ code: z.int() });
  const job = workflow(capability('job', { input, retry: { base_ms: 1 }, breaker: false }), ({ code }, flow) =>
    codes[code]!(durable(flow), flow),
  );
  const fleet = {
    server: undefined as never as ModelServer,
    client: undefined as never as Client,
    agent: undefined as never as RunningAgent,
    openai: () => createOpenAI({ baseURL: fleet.server.url, apiKey: 'test' }),
    anthropic: () => createAnthropic({ baseURL: fleet.server.url, apiKey: 'test' }),
    /** The models that the server was asked for, in order. */
    asked: () => fleet.server.calls.map(({ model }) => model),
    submit: (code: Code, options?: SubmitOptions) =>
      fleet.client.submit('job', { code: codes.push(code) - 1 }, options),
    async run(code: Code, options?: SubmitOptions) {
      const { id } = await fleet.submit(code, options);
      return fleet.ended(id);
    },
    async ended(id: string) {
      const { output, error } = await fleet.client.outcome(id);
      const steps = await fleet.client.workflows.steps(id);
      const records = steps.flatMap((step) =>
        step.name?.startsWith('model') ? ((step.output as unknown as ModelRecord) ?? []) : [],
      );
      const budget = await fleet.client.instance.ports.budgets.find(id);
      const reserved = Object.values(budget?.reserved ?? {}).filter((amount) => amount !== 0);
      return { id, output, error, records, spent: budget?.spent ?? {}, reserved };
    },
  };
  beforeEach(async () => {
    fleet.server = await modelServer();
    fleet.client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settings } });
    fleet.agent = await agent('worker', job, { concurrency: 8 }).start(fleet.client);
  });
  afterEach(async () => {
    await fleet.agent.stop();
    await fleet.client.close();
    await fleet.server.stop();
  });
  return fleet;
}
