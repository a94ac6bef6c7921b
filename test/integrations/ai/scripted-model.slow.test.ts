// The scripted model and ManualWorld.approval() of muster/testing, as the test of an application uses them.
import { generateText, stepCountIs, streamText, tool } from 'ai';
import type { LanguageModel as LanguageModel6 } from 'ai-6';
import { agent, type Flow, type RunningAgent, type SubmitOptions, workflow } from 'muster';
import { durable } from 'muster/ai';
import { ManualWorld, type ScriptedModel, scriptedModel } from 'muster/testing';
import { z } from 'zod';

const refund = tool({ inputSchema: z.object({ usd: z.number() }), execute: ({ usd }) => `refunded ${usd}` });
const callsRefund = { toolCalls: [{ name: 'refund', input: { usd: 25 } }] };

describe('scriptedModel()', () => {
  it('streams reasoning and text word by word', async () => {
    const model = scriptedModel([{ reasoning: 'Be kind.', text: 'Hello  there,\nAnn' }]);
    const result = streamText({ model: model satisfies LanguageModel6, prompt: 'Hi' });
    const words = [];
    for await (const word of result.textStream) words.push(word);
    expect(words).toEqual(['Hello  ', 'there,\n', 'Ann']);
    expect(await result.reasoningText).toBe('Be kind.');
  });

  it('gives a function the last question and the results since then', async () => {
    const model = scriptedModel(({ text, toolResults: [last] }) => (last ? `${text}: ${last.output}` : callsRefund));
    const settings = { model, tools: { refund }, stopWhen: stepCountIs(3) };
    const first = await generateText({ ...settings, prompt: 'one' });
    const messages = [...first.steps[0]!.response.messages, { role: 'user' as const, content: 'two' }];
    const second = await generateText({ ...settings, messages });
    expect([first.text, second.text]).toEqual(['one: refunded 25', 'two: refunded 25']);
    expect(model.requests.map(({ toolResults }) => toolResults.length)).toEqual([0, 1, 0, 1]);
    expect(second.steps[0]!.toolCalls[0]!.toolCallId).not.toBe(first.steps[0]!.toolCalls[0]!.toolCallId);
  });

  it('holds a stream after some words until it is released', async () => {
    const model = scriptedModel([{ text: 'one two three', hold: 2 }]);
    let text = '';
    const reading = (async () => {
      for await (const word of streamText({ model, prompt: 'Count' }).textStream) text += word;
    })();
    const release = await model.held();
    await new Promise(setImmediate);
    expect(text).toBe('one two ');
    release();
    await reading;
    expect(text).toBe('one two three');
  });

  it('ends a held call that is aborted', async () => {
    const model = scriptedModel([{ hold: true }]);
    const stop = new AbortController();
    const call = generateText({ model, prompt: 'Hi', abortSignal: stop.signal });
    await model.held();
    stop.abort(new Error('stopped'));
    await expect(call).rejects.toThrow('stopped');
  });

  it('fails a call, or a stream after its text', async () => {
    const error = new Error('overloaded');
    const model = scriptedModel([{ error }, { text: 'So far', error }]);
    await expect(generateText({ model, prompt: 'Hi' })).rejects.toBe(error);
    const seen: unknown[] = [];
    const result = streamText({ model, prompt: 'Hi', onError: (event) => void seen.push(event.error) });
    let text = '';
    for await (const word of result.textStream) text += word;
    expect([text, seen]).toEqual(['So far', [error]]);
  });

  it('rejects a misspelled field', async () => {
    const model = scriptedModel([{ toolcalls: [] } as never]);
    await expect(generateText({ model, prompt: 'Hi' })).rejects.toThrow('toolcalls');
  });
});

describe('in a ManualWorld', () => {
  let world: ManualWorld;
  let running: RunningAgent;
  beforeEach(async () => {
    world = await ManualWorld.open();
  });
  afterEach(async () => {
    await world.until(running.stop());
    await world.close();
  });

  async function submit(code: (flow: Flow) => Promise<unknown>, options?: SubmitOptions) {
    const parent = workflow('parent', (_, flow) => flow.task('child', 'job', {}));
    running = await agent('worker', [parent, workflow('job', (_, flow) => code(flow))]).start(world.client);
    return world.client.submit('parent', {}, options);
  }

  const support = (model: ScriptedModel) => async (flow: Flow) => {
    const ai = durable(flow);
    const tools = ai.tools({ refund }, { approve: ['refund'] });
    return (await generateText({ model: ai.model(model), tools, prompt: 'Refund', stopWhen: stepCountIs(3) })).text;
  };

  it.each(['approve', 'refuse'] as const)('can %s the tool call of a subtask', async (decide) => {
    const model = scriptedModel([callsRefund, 'Done']);
    const task = await submit(support(model));
    const approval = await world.approval(task);
    expect(approval).toMatchObject({ kind: 'tool', question: expect.stringContaining('25') });
    await approval[decide]();
    expect(await world.until(world.client.result(task))).toBe('Done');
    expect(model.requests[1]!.toolResults).toMatchObject([{ name: 'refund', isError: decide === 'refuse' }]);
  });

  it('finds the approval of the given task only, after a sleep and before it expires', async () => {
    const first = await submit(async (flow) => {
      await flow.sleep('wait', 86_400_000);
      return flow.approval('go', { expiresMs: 50 });
    });
    const gated = await world.client.submit('parent', {}, { requiresApproval: true });
    await (await world.approval(first)).approve();
    expect(await world.until(world.client.result(first))).toBe(true);
    const start = await world.approval();
    expect(start).toMatchObject({ kind: 'start', task: gated.id });
    await start.refuse();
    await expect(start.approve()).rejects.toThrow('no longer pending');
  });

  it('reports a task that ends without an approval, and a script that is too short', async () => {
    const model = scriptedModel([]);
    const task = await submit(support(model));
    await expect(world.approval(task)).rejects.toThrow(/is dead, and no approval is pending.*no reply for call 1/s);
    expect(model.requests).toHaveLength(1);
  });

  it('charges a budget', async () => {
    const model = scriptedModel([{ text: 'Hi', usage: { input: 1000, output: 200 } }]);
    const task = await submit(support(model), { budget: { usd: 1 } });
    await world.until(world.client.result(task));
    expect((await world.client.budgets.get(task))?.spent).toMatchObject({ usd: 0.002, tokens: 1200 });
  });

  it('delays words in virtual time', async () => {
    const model = scriptedModel(['one two three'], { delayMs: 10_000, clock: world.clock });
    const task = await submit(async (flow) => streamText({ model: durable(flow).model(model), prompt: 'Count' }).text);
    const start = world.clock.now();
    expect(await world.until(world.client.result(task))).toBe('one two three');
    expect(world.clock.now() - start).toBeGreaterThanOrEqual(30_000);
  });
});
