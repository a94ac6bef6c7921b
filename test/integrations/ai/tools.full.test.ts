// Tools of `muster/ai`: approvals, capabilities, errors and recorded values.
import { generateText, stepCountIs, streamText, type ToolSet } from 'ai';
import { type Context, capability, type Offer, RateLimitedError, workflow } from 'muster';
import { type Durable, durable, type ToolsOptions } from 'muster/ai';
import { z } from 'zod';
import { DAY, HOUR, offer, outcome, result, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { interrupt, type Reply, scripted, toolOf } from './scripted.js';
import { errorText } from './version.js';

useManualWorld();

interface Setup {
  readonly tools: (context: Context) => ToolSet;
  readonly options?: ToolsOptions | (() => ToolsOptions);
  readonly calls: Reply;
  readonly rounds?: number;
  readonly others?: readonly Offer[];
  readonly submit?: object;
  /** Called with the result of each tool, also in a replay. */
  readonly onResult?: (output: unknown) => unknown;
}

describe.each([
  ['workflow', 'generateText'],
  ['workflow', 'streamText'],
  ['handler', 'generateText'],
  ['handler', 'streamText'],
])('in a %s with %s', (host, how) => {
  /** The model makes the calls, and then repeats their results. The task returns that after one more replay. */
  async function run({ tools, options, calls, rounds = 5, others = [], submit, onResult }: Setup) {
    const model = scripted(({ results }) => (results.length === 0 ? calls : results.join(' | ')));
    const seen: string[] = [];
    const code = async (ai: Durable, context: Context) => {
      const settings = {
        model: ai.model(model, { key: host === 'handler' ? 'go' : undefined }),
        tools: ai.tools(tools(context), typeof options === 'function' ? options() : options),
        stopWhen: stepCountIs(rounds),
        prompt: 'go',
        onStepFinish: ({ toolResults }: { toolResults: readonly { output: unknown }[] }) => {
          for (const { output } of toolResults) onResult?.(output);
        },
      };
      const { text, response } = how === 'streamText' ? streamText(settings) : await generateText(settings);
      const [answer, { messages }] = await Promise.all([text, response]);
      seen.push(JSON.stringify(messages));
      if (rounds > 1) await context.sleep('replay', HOUR);
      // A plain handler continues in place after a wait.
      if (rounds > 1 && host === 'handler' && seen.length === 1) interrupt(context);
      return answer;
    };
    const own =
      host === 'workflow'
        ? workflow('act', (_, flow) => code(durable(flow), flow.context))
        : capability('act').handle((_, context) => code(durable(context), context));
    await offer(own, ...others);
    return { id: await start('act', {}, submit), model, seen };
  }

  const refund = (paid: unknown[], more?: object) => () => ({
    refund: toolOf((input) => `paid ${paid.push(input)}`, more),
  });
  const REFUND: Reply = [['refund', { usd: 5 }]];

  it('suspends the task until a call is approved, and the model sees only the result', async () => {
    const paid: unknown[] = [];
    const { id, model } = await run({ tools: refund(paid), options: { approve: ['refund'] }, calls: REFUND });
    expect(await world.until(world.client.task(id))).toMatchObject({ status: 'suspended' });
    expect(await world.until(world.client.approvals())).toMatchObject([
      { questions: { 'approve refund 1/1': 'Call refund with {"usd":5}?' } },
    ]);
    expect(paid).toEqual([]);
    await world.until(world.client.approve(id));
    expect(await result(id)).toBe('paid 1');
    expect([model.calls.length, paid.length]).toEqual([2, 1]);
  });

  it('tells the model of a refusal, even if the tool no longer needs approval', async () => {
    const paid: unknown[] = [];
    let approve = ['refund'];
    const { id } = await run({ tools: refund(paid), options: () => ({ approve }), calls: REFUND });
    approve = [];
    await world.until(world.client.refuse(id, { reason: 'too much' }));
    expect(await result(id)).toBe(
      errorText(new Error('The tool was not called, because a person refused it: too much')),
    );
    expect(paid).toEqual([]);
  });

  it.each([
    [{ usd: 1, ticket: 7 }, 0, 'a person approved it only with other input: {"usd":1,"ticket":7}'],
    [{ uds: 1 }, 0, 'a person approved it only with other input: {"uds":1}'],
    [1, 0, 'a person approved it only with other input: 1'],
    [{ usd: 5 }, 1, 'paid 1'],
  ] as const)(
    'never runs a call with input that the data %j of its approver contradicts',
    async (data, payments, told) => {
      const paid: unknown[] = [];
      const { id } = await run({ tools: refund(paid), options: { approve: ['refund'] }, calls: REFUND });
      await world.until(world.client.approve(id, { data }));
      expect(await result(id)).toContain(told);
      expect(paid).toHaveLength(payments);
    },
  );

  it('tells the model that an approval has expired', async () => {
    const { id } = await run({
      tools: refund([]),
      options: { approve: { refund: { expiresMs: DAY } } },
      calls: REFUND,
    });
    expect(await result(id)).toMatch(/nobody approved it in time/);
  });

  it('asks needsApproval once for each call', async () => {
    const needsApproval = jest.fn(({ usd }) => usd > 10);
    const calls: Reply = [...REFUND, ['refund', { usd: 50 }]];
    const paid: unknown[] = [];
    const { id } = await run({ tools: refund(paid, { needsApproval }), calls });
    expect(paid).toEqual([{ usd: 5 }]);
    await world.until(world.client.approve(id));
    expect(await result(id)).toBe('paid 1 | paid 2');
    expect(needsApproval).toHaveBeenCalledTimes(2);
  });

  it('passes an error of a tool to the model, and replays it unchanged', async () => {
    const execute = jest.fn(() => Promise.reject(new RangeError('no such order')));
    const { id, seen } = await run({ tools: () => ({ refund: toolOf(execute) }), calls: REFUND });
    expect(await result(id)).toBe(errorText(new RangeError('no such order')));
    expect(execute).toHaveBeenCalledTimes(1);
    expect(seen).toEqual([seen[0], seen[0]]);
  });

  it('runs a capability as a task, and tells the model of invalid input and of failure', async () => {
    const review = capability('review', { input: z.object({ due: z.date() }) });
    const double = capability('double', { input: z.number() });
    const others = [
      review.handle(async ({ due }, context) => {
        await context.sleep('read', HOUR);
        return due.getUTCFullYear();
      }),
      double.handle((n) =>
        n > 0 ? 2 * n : Promise.reject(Object.assign(new Error('negative'), { retryable: false })),
      ),
    ];
    const calls: Reply = [
      ['review', { due: '2030-01-01T00:00:00Z' }],
      ['double', { input: 4 }],
      ['double', { input: 'four' }],
      ['double', { input: -1 }],
    ];
    const { id, model } = await run({ tools: () => ({}), options: { capabilities: [review, double] }, calls, others });
    expect(await result(id)).toMatch(/^2030 \| 8 \| .*expected number.* \| .*negative/s);
    expect(model.calls).toHaveLength(2);
  });

  it.each([5, 1])('fails the task when a tool exceeds the budget, in a loop of %i rounds', async (rounds) => {
    const tools = ({ spend }: Context) => ({ refund: toolOf(() => spend({ credits: 2 })) });
    const { id, model } = await run({ tools, calls: REFUND, rounds, submit: { budget: { credits: 1 } } });
    expect(await outcome(id)).toMatchObject({ status: 'dead', error: { code: 'BUDGET_SPENT' } });
    expect(model.calls).toHaveLength(1);
  });

  it('defers the task when a tool throws RateLimitedError, and then calls the tool again with the same key', async () => {
    const keys: string[] = [];
    const limited = toolOf((_, options) => {
      if (keys.push(Object(options).idempotencyKey) === 1) throw new RateLimitedError('slow down');
      return 'paid';
    });
    const { id, model } = await run({ tools: () => ({ refund: limited }), calls: REFUND });
    expect(await result(id)).toBe('paid');
    expect(keys).toEqual([`${id}/tool refund 1/1`, keys[0]]);
    expect(model.calls).toHaveLength(2);
    expect(await world.until(world.client.task(id))).toMatchObject({ failed_attempts: 0 });
  });

  it('aborts a running tool when the task is cancelled, and calls the model no more', async () => {
    const reasons: unknown[] = [];
    const waiting = toolOf(
      (_, options) =>
        new Promise((_, reject) => {
          const signal: AbortSignal = Object(options).abortSignal;
          signal.addEventListener('abort', () => reject(reasons[reasons.push(signal.reason) - 1]));
        }),
    );
    const { id, model } = await run({ tools: () => ({ refund: waiting }), calls: REFUND });
    await world.until(world.client.cancel(id));
    await world.advance(HOUR);
    expect([reasons.length, model.calls.length]).toEqual([1, 1]);
  });

  it('lets a tool wait', async () => {
    const tools = ({ sleep }: Context) => ({ refund: toolOf(() => sleep('bank', 60_000).then(() => 'paid')) });
    const { id, model } = await run({ tools, calls: REFUND });
    expect(await result(id)).toBe('paid');
    expect(model.calls).toHaveLength(2);
  });

  it('returns dates, URLs and binary data of a tool unchanged, and the last value of a generator', async () => {
    const value = {
      at: new Date(5),
      url: new URL('https://example.com/'),
      files: [Buffer.from('a'), Uint8Array.of(1)],
    };
    const received: unknown[] = [];
    const onResult = (output: unknown) => received.push(output);
    const generator = async function* () {
      yield 'working';
      yield value;
    };
    const { id } = await run({ tools: () => ({ refund: toolOf(generator) }), calls: REFUND, onResult });
    await result(id);
    expect(received.length).toBeGreaterThan(1);
    for (const each of received) expect(each).toEqual(value);
  });
});

it.each([
  [{ approve: ['refnud'] }, /'refnud' is neither a tool/],
  [{ approve: ['ask'] }, /'ask' is neither a tool with execute/],
  [{ approve: { refund: { expires: 5 } } }, /expiresMs/],
  [{ capabilities: [capability('refund')] }, /another tool is named 'refund'/],
])('refuses the options %j', async (options, message) => {
  const tools = { refund: toolOf(() => 'paid'), ask: { inputSchema: z.object({}) } };
  await offer(workflow('act', (_, flow) => void durable(flow).tools(tools, options as ToolsOptions)));
  expect((await outcome(await start('act'))).error).toMatchObject({ message: expect.stringMatching(message) });
});

it('runs the calls of a request without recording them', async () => {
  const model = scripted(({ results }) => (results.length === 0 ? [['look', {}]] : results.join()));
  await offer(
    capability('ask').handle((_, context) => {
      const ai = durable(context);
      const tools = ai.tools({ look: toolOf(() => 'found') });
      return streamText({ model: ai.model(model), tools, stopWhen: stepCountIs(2), prompt: 'go' }).text;
    }),
  );
  expect(await world.until(world.client.request('ask', 'ask'))).toBe('found');
});
