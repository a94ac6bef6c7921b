// muster.pydantic_ai with the real library and its OpenAI model, against a model server on loopback.
import { applyEntries, type StreamEntry } from '../../../src/index.js';
import { aiStepText } from '../../../src/integrations/ai/history/model-steps.js';
import { eventually } from '../../support/eventually.js';
import { runPython } from '../support.js';
import { followPlan, plan, type Stage, stage } from './stage.js';

jest.setTimeout(60_000);

let s: Stage;
beforeAll(async () => {
  s = await stage();
});
beforeEach(() => s.server.reset(followPlan));
afterAll(() => s.close());

const search = (query: string) => ['search', { query }] as const;
const refund = (usd: number) => ['refund', { usd }] as const;
const found = (length: number): string => `{"900":9223372036854775807,"17":${length}}`;
const tools = (): unknown[] => s.effects().map(({ tool, argument }) => `${tool} ${argument}`);

/** Lets the workflow replay from its start. */
async function resume(id: string): Promise<void> {
  await s.until(id, 'suspended');
  await s.client.workflows.send(id, 'pause');
}

async function decide(id: string, key: string, reason?: string): Promise<void> {
  await eventually(() => (reason ? s.client.refuse(id, { key, reason }) : s.client.approve(id, { key })), Boolean);
}

async function chunksOf(id: string): Promise<Record<string, unknown>[]> {
  const entries: StreamEntry[] = [];
  for await (const entry of s.client.stream(id)) entries.push(entry);
  return applyEntries(entries).map(({ data }) => data as Record<string, unknown>);
}

describe('steps', () => {
  it('records and charges each call, and replays parallel tools and concurrent runs', async () => {
    const twins = ['one', 'two'].map((key) => ({ prompt: plan([search('same')]), options: { key } }));
    const id = await s.submit([{ prompt: plan([search('a'), search('bb')], [search('ccc')]) }, twins, 'pause']);
    await resume(id);
    expect(await s.result(id)).toEqual([[1, 2, 3].map(found).join(', '), [found(4), found(4)]]);
    expect(s.server.calls).toHaveLength(7);
    expect(tools().sort()).toEqual(['a', 'bb', 'ccc', 'same', 'same'].map((query) => `search ${query}`));
    expect(new Set(s.effects().map(({ key }) => key)).size).toBe(5);

    const steps = await s.client.workflows.steps(id);
    const text = (step: string) => aiStepText(step, steps.find(({ name }) => name === step)?.output);
    expect(text('model 1')).toBe('gpt-4o, 15 tokens: calls search, search');
    expect(text('tool search 1/2')).toMatch(/^\{"query":"bb"\} -> .*9223372036854775807/);
    expect(await s.steps(id)).toEqual(expect.arrayContaining(['tool search 1.2/1', 'model 1.3', 'model 3.2']));
    const { items } = await s.client.costs({ by: 'step', root: id });
    expect(items).toMatchObject([{ key: 'model', cost: { tokens: 105, usd: 0.000525 } }]);
  });

  it('supports ModelRetry, structured output, a message history, iter() and the toolsets of a run', async () => {
    s.server.next(
      ...[{ stars: 'many' }, { stars: 4 }].map((input) => ({ toolCalls: [{ name: 'final_result', input }] })),
    );
    const id = await s.submit([
      { prompt: 'Rate it', rates: true },
      { prompt: plan([['picky', { number: -1 }]], [['picky', { number: 1 }]]) },
      { prompt: 'Hi', how: 'chat' },
      { prompt: plan([search('a')]), how: 'iter' },
      { prompt: plan([['extra_picky', { number: -2 }]], [['extra_picky', { number: 2 }]]), how: 'toolset' },
      'pause',
    ]);
    await resume(id);
    const retried = expect.stringMatching(/must be positive.*fine$/s);
    expect(await s.result(id)).toEqual([
      { stars: 4 },
      retried,
      'Hi | Hi? | And then??',
      expect.arrayContaining(['CallToolsNode', 'End']),
      retried,
    ]);
    expect(s.server.calls).toHaveLength(12);
    expect(tools()).toEqual(['picky -1', 'picky 1', 'search a', 'picky -2', 'picky 2']);
  });

  it('records the listing and the calls of an MCP server', async () => {
    const id = await s.submit([{ prompt: plan([['read', { path: 'a.txt' }]]), mcp: true }, 'pause']);
    await resume(id);
    expect(await s.result(id)).toEqual(['content of a.txt']);
    expect(await s.steps(id)).toEqual(['model 1', 'tool read 1/1', 'model 1.2', 'pause']);
  });

  it('charges an agent that a tool runs, and records its calls if the tool is not durable', async () => {
    const inner = { prompt: plan([search('a')], [search('a')]) };
    const id = await s.submit([{ prompt: plan([['delegate', inner]], [['delegate_durably', inner]]) }, 'pause']);
    await resume(id);
    await s.result(id);
    expect((await s.steps(id)).join()).toBe(
      'model 1,tool delegate 1/1,model 1.2,model 2,tool search 2/1,model 2.2,tool search 2.2/1,model 2.3,model 1.3,pause',
    );
    expect(new Set(s.effects().map(({ key }) => key)).size).toBe(4);
    expect([s.server.calls.length, (await s.client.task(id))?.cost?.tokens]).toEqual([9, 9 * 15]);
  });

  it('a replay counts the usage of the agents that parallel tools have run', async () => {
    const share = (word: string): [string, object] => ['share', { prompt: plan([search(word)]) }];
    const id = await s.submit([{ prompt: plan([share('a'), share('b')]), how: 'usage' }, 'pause']);
    await resume(id);
    expect(await s.result(id)).toEqual([[6, 6 * 15, 4]]);
  });

  it('repeats only the tool that has raised, with the same key', async () => {
    const id = await s.submit([{ prompt: plan([search('a'), ['flaky', {}]]) }], { retry: { base_ms: 10 } });
    expect(await s.result(id)).toEqual([`${found(1)}, recovered`]);
    const [first, second] = s.effects().filter(({ tool }) => tool === 'flaky');
    expect([second, s.effects().length, s.server.calls.length]).toEqual([first, 3, 2]);
  });

  it('does not repeat a tool whose result cannot be stored', async () => {
    const id = await s.submit([{ prompt: plan([['opaque', {}]]) }]);
    expect((await s.until(id, 'dead')).error?.message).toContain('The tool has run');
    expect(tools()).toHaveLength(1);
  });

  it('replays a run to compensate for a later step', async () => {
    await s.until(await s.submit([{ prompt: plan([search('a')]) }, 'publish', 'fail']), 'dead');
    await eventually(s.effects, (all) => all.length === 3);
    expect(s.effects().map(({ tool }) => tool)).toEqual(['search', 'publish', 'undo']);
    expect(s.server.calls).toHaveLength(2);
  });

  it('refuses run_sync() in a synchronous handler', async () => {
    const { error } = await s.until(await s.submit([], {}, 'block'), 'dead');
    expect(error).toMatchObject({ code: 'NOT_SUPPORTED', message: expect.stringContaining('async def') });
    expect(s.server.calls).toEqual([]);
  });
});

describe.each(['assist', 'handle'])('approvals in %s', (capability) => {
  it('shows the call, runs it once approved, and tells the model about a refusal', async () => {
    const prompt = plan([search('a'), refund(25), ['transfer', { usd: 500 }]], [refund(99)]);
    const id = await s.submit([{ prompt }], {}, capability);
    await s.until(id, 'suspended');
    const { body } = await s.http.ask(`GET /api/v1/tasks/${id}/details`);
    expect(body.questions.map(({ question }: { question: string }) => question).sort()).toEqual([
      'Call refund with {"usd":25}?',
      'Call transfer with {"usd":500}?',
    ]);
    expect(tools()).toEqual(['search a']);
    await decide(id, 'approve refund 1/2');
    await decide(id, 'approve transfer 1/3');
    await decide(id, 'approve refund 1.2/1', 'too much');
    const [text] = (await s.result(id)) as string[];
    expect(text).toContain('sent 500');
    expect(text).toContain('a person refused it: too much');
    expect(tools().sort()).toEqual(['refund 25', 'search a', 'transfer 500']);
    expect(s.server.calls).toHaveLength(3);
  });
});

describe('providers', () => {
  it('waits out a rate limit without a failed attempt, and retries an outage in place', async () => {
    s.server.next({ status: 429, headers: { 'retry-after-ms': '20' } }, { status: 503 });
    const id = await s.submit([{ prompt: 'Hi' }], { retry: { max_attempts: 2 } });
    expect(await s.result(id)).toEqual(['Hi?']);
    expect(await s.client.task(id)).toMatchObject({ failed_attempts: 0, cost: { tokens: 15 } });
    expect(s.server.calls).toHaveLength(3);
  });

  it('does not retry a rejected request, and lets the code catch its error in every replay', async () => {
    s.server.reset({ status: 401 });
    await s.until(await s.submit([{ prompt: 'Hi' }]), 'dead');
    const id = await s.submit([{ prompt: 'Hi', how: 'catch' }, 'pause']);
    await resume(id);
    expect(await s.result(id)).toEqual([401]);
    expect(JSON.stringify(await s.client.instance.ports.workflows.log(id, 0, 100))).not.toContain('sesame');
    expect(s.server.calls).toHaveLength(2);
  });

  // These two precede the test of ModelFallback, which closes the client of the second model.
  it('falls back after an answer that has filled the context', async () => {
    s.server.next({ text: 'I am so', ending: 'truncated', usage: { input: 224, output: 32 } });
    const id = await s.submit([{ prompt: 'Hi', fallback: 'model' }], { budget: { usd: 1 } });
    expect(await s.result(id)).toEqual(['Hi?']);
    expect(s.server.calls.map(({ model }) => model)).toEqual(['gpt-4o', 'gpt-4o-mini']);
  });

  it('falls back if a long answer fills a context that had no room for the limit', async () => {
    s.server.next(
      { status: 400, errorType: 'the context size is 8192' },
      { text: 'I am so', ending: 'truncated', usage: { input: 100, output: 8092 } },
    );
    const id = await s.submit([{ prompt: 'Hi', fallback: 'model' }], { budget: { usd: 1 } });
    expect(await s.result(id)).toEqual(['Hi?']);
    expect(s.server.calls.map(({ model }) => model)).toEqual(['gpt-4o', 'gpt-4o', 'gpt-4o-mini']);
  });

  it.each([
    ['model', undefined],
    ['model', 'stream'],
    ['capability', undefined],
  ])('charges the model that a fallback %s selects (%s)', async (fallback, how) => {
    s.server.next({ status: 503 });
    const id = await s.submit([{ prompt: 'Hi', fallback, how }, 'pause'], { budget: { usd: 1 } });
    await resume(id);
    expect(await s.result(id)).toEqual(['Hi?']);
    expect(s.server.calls.map(({ model }) => model)).toEqual(['gpt-4o', 'gpt-4o-mini']);
    const { items } = await s.client.costs({ by: 'model', root: id });
    expect(items).toMatchObject([{ key: 'gpt-4o-mini', cost: { usd: 0.0000045 } }]);
  });

  it('sends no limit to a model whose context has no room for it', async () => {
    s.server.next({ status: 400, errorType: 'the context size is 4096' });
    const id = await s.submit([{ prompt: 'Hi' }], { budget: { usd: 1 } });
    expect(await s.result(id)).toEqual(['Hi?']);
    expect(s.server.calls.map(({ body }) => body.max_completion_tokens)).toEqual([8192, undefined]);
  });

  it('infers no full context from an estimate that misses hidden reasoning', async () => {
    s.server.next({ text: 'I am so', ending: 'truncated', usage: null });
    const id = await s.submit([{ prompt: 'Hi', model: 'gpt-5' }], { budget: { tokens: 100_000 } });
    expect((await s.until(id, 'dead')).error?.message).toContain('longer than 8192 tokens');
  });

  it('limits answers under a budget, and stops when it is spent', async () => {
    s.server.next({ status: 400, errorType: 'max_tokens is too large' }, (call) => ({
      ...followPlan(call),
      usage: { input: 19_900 },
    }));
    const id = await s.submit([{ prompt: plan([search('a')]) }], { budget: { tokens: 20_000 } });
    expect((await s.until(id, 'dead')).error?.code).toBe('BUDGET_SPENT');
    expect(s.server.calls.map(({ body }) => body.max_completion_tokens)).toEqual([8192, 4096]);
  });

  it('lets the calls of other runs finish before a budget asks for more', async () => {
    const [slow, costly] = [{ prompt: plan([['slow', {}]]) }, { prompt: plan([search('a')]) }];
    s.server.reset(async (call) => {
      if (call.toolResults.length > 0 || !call.body.messages[0].content.includes('search')) return followPlan(call);
      await eventually(tools, (all) => all.includes('slow began'));
      return { ...followPlan(call), usage: { input: 45_000 } };
    });
    const id = await s.submit([[slow, costly]], { budget: { tokens: 50_000 }, onBudgetSpent: 'ask' });
    await s.until(id, 'suspended');
    await s.client.budgets.raise(id, { tokens: 200_000 });
    await s.result(id);
    expect(tools()).toEqual(['slow began', 'search a', 'slow ended']);
    expect(s.server.calls).toHaveLength(4);
  });

  it('needs the price of a model under a budget in usd', async () => {
    const [run, options] = [{ prompt: 'Hi', model: 'mine' }, { budget: { usd: 1 } }];
    expect((await s.until(await s.submit([run], options), 'dead')).error?.code).toBe('PRICE_UNKNOWN');
    const id = await s.submit([{ ...run, options: { prices: { mine: { input: 1000, output: 0 } } } }], options);
    expect((await s.until(id, 'completed')).cost?.usd).toBe(0.01);
  });
});

describe('streams', () => {
  it('emits tokens as they arrive, and discards those of a call that repeats', async () => {
    const id = await s.submit([]);
    await s.result(id);
    let streamed = '';
    const arrived = async (index: number) => {
      if (index === 0) return;
      for await (const entry of s.client.stream(streamed)) if (JSON.stringify(entry).includes('wrong')) return;
    };
    s.server.next({ text: ['wrong', ' start', ' of it'], beforePiece: arrived, cutAfter: 2 }, 'The right answer');
    streamed = await s.submit([{ prompt: 'Hi', how: 'stream', options: { emit: true } }, 'pause']);
    await resume(streamed);
    expect(await s.result(streamed)).toEqual(['The right answer']);
    const chunks = await chunksOf(streamed);
    expect(chunks.map(({ delta }) => delta ?? '').join('')).toBe('The right answer');
    expect((await s.client.task(streamed))?.cost?.tokens).toBeGreaterThan(15);
  });

  it('emits tools and approvals once, with `emit`', async () => {
    const id = await s.submit([{ prompt: plan([refund(5)]), options: { emit: true } }]);
    await s.until(id, 'suspended');
    await decide(id, 'approve refund 1/1');
    await s.result(id);
    const chunks = await chunksOf(id);
    expect(chunks.map(({ type }) => type).join(' ')).toMatch(
      /^start-step tool-input-available finish-step (data-approval ){2}tool-output-available start-step text-start (text-delta )+text-end finish-step$/,
    );
    expect(chunks[5]).toMatchObject({ toolCallId: chunks[1]!.toolCallId, output: 'refunded 5' });
  });
});

describe('changed code', () => {
  const loop = { prompt: plan([search('a')], [refund(5)]), instructions: 'Be brief.' };
  const answer = `${found(1)}, refunded 5`;

  async function waiting(...items: unknown[]): Promise<string> {
    const id = await s.submit(items);
    await s.until(id, 'suspended');
    return id;
  }
  const deferred = (id: string) =>
    eventually(
      () => s.client.task(id),
      (task) => task?.status === 'retrying' && task.error?.code === 'PROMPT_CHANGED',
    ).finally(() => s.client.cancel(id));

  it('keeps finished calls after new instructions, and an approval that the tool no longer requires', async () => {
    const keyed = { ...loop, options: { key: 'refund' } };
    const id = await waiting(keyed);
    s.deploy({ ...keyed, instructions: 'Be kind.', model: 'gpt-4o-mini', guards_refund: false });
    await decide(id, 'approve refund 1.2/1', 'no');
    expect(await s.result(id)).toEqual([expect.stringContaining('refused it: no')]);
    expect(tools()).toEqual(['search a']);
    expect(s.server.calls.map(({ body }) => body.messages[0].content)).toEqual(['Be brief.', 'Be brief.', 'Be kind.']);
  });

  it('asks nobody about a tool that has already run', async () => {
    const id = await waiting({ ...loop, guards_refund: false }, 'pause');
    s.deploy(loop, 'pause');
    await resume(id);
    expect(await s.result(id)).toEqual([answer]);
    expect(tools()).toEqual(['search a', 'refund 5']);
  });

  it('gives reordered runs their own answers', async () => {
    const [writer, critic] = ['Write.', 'Criticize.'].map((instructions) => ({ prompt: 'Go', instructions }));
    const id = await waiting([writer, critic], 'pause');
    s.deploy([critic, writer], 'pause');
    await resume(id);
    expect(await s.result(id)).toEqual([['Criticize. | Go?', 'Write. | Go?']]);
    expect(s.server.calls).toHaveLength(2);
  });

  const done = { ...loop, guards_refund: false };
  it.each([
    ['a renamed tool', [{ ...done, search_name: 'find' }, 'pause']],
    ['a reworded prompt', [{ ...done, prompt: `${done.prompt} ` }, 'pause']],
    ['an inserted run with the same prompt', [{ ...done, instructions: 'Judge.' }, 'publish', done, 'pause']],
    ['a return with the answer to another request', [{ ...done, instructions: 'Judge.' }]],
  ])('defers the task after %s, before any effect', async (_, items) => {
    const id = await waiting(done, 'pause');
    s.deploy(...items);
    await resume(id);
    await deferred(id);
    expect(tools()).toEqual(['search a', 'refund 5']);
    expect(s.server.calls).toHaveLength(3);
  });
});

it('changes nothing outside Muster, and names the missing package', async () => {
  const outside = `
from pydantic_ai import Agent, DeferredToolRequests, Tool
from muster.pydantic_ai import MusterDurability
tools = [Tool(lambda: 1, name="one", requires_approval=True)]
agent = Agent("test", tools=tools, output_type=[str, DeferredToolRequests], capabilities=[MusterDurability(emit=True)])
print(agent.run_sync("Hi").output.approvals[0].tool_name)`;
  expect(await runPython(['-c', outside])).toBe('one\n');
  const missing = "import sys; sys.modules['pydantic_ai'] = None; import muster, muster.pydantic_ai";
  await expect(runPython(['-c', missing])).rejects.toThrow(/ImportError: muster.pydantic_ai needs .* extra/);
});
