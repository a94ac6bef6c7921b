// muster/ai against a real model and server (`npm run test:model`). Results are compared with what the server sent, and
// never judged by their quality.
import { generateText, Output, stepCountIs, streamText, tool } from 'ai';
import { agent, type Client, connect, type RunningAgent, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { z } from 'zod';
import { eventually } from '../../support/eventually.js';
import { describeWithModel, LONG_ANSWER, prices, REFUND, realModel, streamedText, untilText } from './real-model.js';
import { interrupt } from './scripted.js';

interface Sent {
  readonly usage?: { prompt_tokens: number; completion_tokens: number };
  readonly choices: readonly { delta?: { content?: string }; message?: { content?: string } }[];
}

/** The text and usage of a response, whether or not it was streamed. */
function parse(body = '') {
  const events = body.startsWith('{') ? [body] : body.match(/(?<=^data: )\{.*/gm)!;
  const sent = events.map((event): Sent => JSON.parse(event));
  const text = sent.map(({ choices: [first] }) => (first?.delta ?? first?.message)?.content ?? '').join('');
  const { prompt_tokens: input, completion_tokens: output } = sent.findLast(({ usage }) => usage)!.usage!;
  return { text, input, output };
}

describeWithModel('a real model', () => {
  let client: Client;
  let running: RunningAgent;
  let real: ReturnType<typeof realModel>;
  beforeEach(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    real = realModel();
  });
  afterEach(async () => {
    await running.stop();
    await client.close();
  });

  const settings = (ai: Durable) => ({ model: ai.model(real.model, { prices }), temperature: 0, maxOutputTokens: 40 });

  /** Runs the code as a workflow, and then replays it. */
  async function submit<T>(code: (ai: Durable) => PromiseLike<T>) {
    const results: T[] = [];
    const job = workflow('job', async (_, flow) => {
      if (results.push(await code(durable(flow))) === 1) interrupt(flow.context);
      await flow.step('end', () => undefined);
    });
    running = await agent('worker', job).start(client);
    const { id } = await client.submit(job, {}, { budget: { usd: 1 }, retry: { base_ms: 1 } });
    const result = async (): Promise<T> => {
      await client.result(id);
      expect(results).toEqual([results[0], results[0]]);
      return results[0]!;
    };
    return { id, result };
  }

  async function expectCharged(id: string, calls: number): Promise<void> {
    const sent = (await Promise.all(real.responses)).map(parse);
    expect(sent).toHaveLength(calls);
    const sum = (field: 'input' | 'output') => sent.reduce((total, usage) => total + usage[field], 0);
    expect((await client.task(id))?.cost).toEqual({
      tokens: sum('input') + sum('output'),
      usd: expect.closeTo((sum('input') + 2 * sum('output')) / 1e6, 9),
    });
  }

  it('streams text while it writes', async () => {
    const { id, result } = await submit((ai) => streamText({ ...settings(ai), prompt: LONG_ANSWER }).text);
    await untilText(client, id);
    expect(await Promise.race([real.responses[0], 'unfinished'])).toBe('unfinished');
    const text = await result();
    expect(text).toBe(parse(await real.responses[0]).text);
    expect((await streamedText(client, id)).join('')).toBe(text);
    await expectCharged(id, 1);
  });

  it('returns structured output', async () => {
    const output = Output.object({ schema: z.object({ color: z.enum(['red', 'blue']) }) });
    const { id, result } = await submit(
      async (ai) => (await generateText({ ...settings(ai), output, prompt: 'Name a color as JSON.' })).output,
    );
    expect(await result()).toEqual(JSON.parse(parse(await real.responses[0]).text));
    await expectCharged(id, 1);
  });

  it('stops writing when the task is cancelled, and is charged for what it wrote', async () => {
    const { id } = await submit(
      (ai) => streamText({ ...settings(ai), maxOutputTokens: 2000, prompt: LONG_ANSWER }).text,
    );
    await untilText(client, id);
    await client.cancel(id);
    expect(await client.outcome(id)).toMatchObject({ status: 'cancelled' });
    expect(await Promise.all(real.responses)).toEqual([undefined]);
    const budget = await eventually(
      () => client.budgets.get(id),
      ({ spent, reserved }) => spent.usd !== undefined && !reserved.usd,
    );
    expect(budget.spent.usd).toBeGreaterThan(0);
    expect(budget.spent.usd).toBeLessThan((2 * 2000) / 1e6);
  });

  it('fails without a retry if the prompt exceeds its context', async () => {
    const prompt = 'one two three '.repeat(100_000);
    const { id } = await submit((ai) => generateText({ ...settings(ai), prompt }));
    expect((await client.outcome(id)).error).toMatchObject({ code: 'MODEL_CALL_FAILED' });
    expect(real.responses).toHaveLength(1);
  });

  describe.each([
    ['generateText', generateText],
    ['streamText', streamText],
  ] as const)('with %s', (_, generate) => {
    const order = z.enum(['alpha-one', 'beta-two']);
    const execute = jest.fn(() => 'refunded');
    beforeEach(() => execute.mockClear());

    /** Returns the types of the parts of the first round, without text. */
    const loop = (schema: z.ZodType<string>, rounds: number, maxOutputTokens = 60) =>
      submit(async (ai) => {
        const refund = tool({ description: 'Refund an order', inputSchema: z.object({ order: schema }), execute });
        const result = await generate({
          ...settings(ai),
          tools: ai.tools({ refund }),
          prepareStep: ({ stepNumber }) => ({ toolChoice: stepNumber === 0 ? 'required' : 'none' }),
          stopWhen: stepCountIs(rounds),
          messages: REFUND,
          maxOutputTokens,
        });
        return (await result.steps)[0]!.content.map(({ type }) => type).filter((type) => type !== 'text');
      });

    it('calls a tool once', async () => {
      const { id, result } = await loop(order, 2);
      expect(await result()).toEqual(['tool-call', 'tool-result']);
      expect(execute).toHaveBeenCalledTimes(1);
      await expectCharged(id, 2);
    });

    it('is told that its input is invalid, and the tool does not run', async () => {
      const { id, result } = await loop(
        order.refine(() => false),
        2,
      );
      expect(await result()).toEqual(['tool-call', 'tool-error']);
      expect(execute).not.toHaveBeenCalled();
      await expectCharged(id, 2);
    });

    it('runs no tool for a call that the token limit cuts off', async () => {
      const { id, result } = await loop(order, 1, 22);
      expect(await result()).toEqual(['tool-call', 'tool-error']);
      expect(execute).not.toHaveBeenCalled();
      await expectCharged(id, 1);
    });
  });
});
