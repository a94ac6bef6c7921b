// The conversation of a model step is rebuilt from the history that `muster/ai` has written.
import { generateText, stepCountIs } from 'ai';
import { agent, type Context, capability, connect, type Flow, workflow } from 'muster';
import { durable } from 'muster/ai';
import { z } from 'zod';
import { storeReader } from '../../../../src/app/stores.js';
import { aiStepText, parseAiStep } from '../../../../src/integrations/ai/history/model-steps.js';
import { readStepDetails } from '../../../../src/modules/views/details/step.js';
import { scripted, toolOf } from '../../../integrations/ai/scripted.js';
import { eventually } from '../../../support/eventually.js';

const ROUNDS = 60;
const echo = capability('echo', { input: z.object({ of: z.string() }) }).handle(({ of }) => `echo ${of}`);
const model = scripted(({ question, results }) => {
  if (results.length === 0)
    return [
      ['echo', { of: question }],
      ['fail', { of: question }],
    ];
  return results.length < ROUNDS ? [['count', { to: results.length }]] : `done with ${question}`;
});
const count = toolOf(({ to }) => to);
const fail = toolOf(() => {
  throw Object.assign(new Error('no access'), { code: 'DENIED', retryable: false });
});

/** Two concurrent loops, whose steps are interleaved over several pages of the history. */
function talk(_: unknown, target: Flow | Context): Promise<unknown> {
  const ai = durable(target);
  const loop = async (prompt: string): Promise<string> => {
    const tools = ai.tools({ count, fail }, { capabilities: [echo] });
    const options = { model: ai.model(model, { name: 'gpt4.1' }), tools, stopWhen: stepCountIs(99) };
    return (await generateText({ ...options, system: 'Be brief.', prompt })).text;
  };
  return Promise.all(['ann', 'bob'].map(loop));
}

it.each([
  ['workflow', workflow('talk', talk)],
  ['handler', capability('talk').handle(talk)],
])('shows each step of a %s with its own loop', async (_, talker) => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const ann = await agent('ann', [talker, echo]).start(client);
  try {
    const { id } = await client.submit('talk', {});
    await client.result(id);
    const stores = storeReader(client.instance);
    const history = (await stores.workflows.log(id, 0, 1000)).map(({ number, text }) => ({
      ...JSON.parse(text),
      number,
    }));
    const entry = (name: string) => history.find((each) => each.name === name);
    const turns = async (name: string) => (await readStepDetails(stores, id, entry(name).number))!.conversation!;

    for (const conversation of ['gpt4.1 1', 'gpt4.1 2']) {
      const [first, second, ...others] = await turns(`model ${conversation}.2`);
      const of = first!.messages[1]!.text;
      expect(first).toMatchObject({
        messages: [{ role: 'system', text: 'Be brief.' }, { role: 'user' }],
        answer: [
          { name: 'echo', input: { of }, output: `echo ${of}`, task: expect.any(String) },
          { name: 'fail', input: { of }, error: 'DENIED: no access' },
        ],
        model: 'gpt-4o',
        tokens: { input: 10, output: 5 },
      });
      expect([second, others]).toMatchObject([{ messages: [], answer: [{ name: 'count', output: 2 }] }, []]);
      expect(await turns(`tool fail ${conversation}/2`)).toEqual([first]);

      const last = await turns(`model ${conversation}.${ROUNDS}`);
      expect(last.map(({ round }) => round)).toEqual(Array.from({ length: 50 }, (_, i) => ROUNDS - 49 + i));
      expect(last.slice(0, -1)).toMatchObject(last.slice(0, -1).map(({ round }) => ({ answer: [{ output: round }] })));
      expect(last.at(-1)!.answer).toEqual([{ type: 'text', text: `done with ${of}` }]);
    }
    const text = (name: string) => aiStepText(name, entry(name).output);
    expect(text('model gpt4.1 1')).toBe('gpt-4o, 15 tokens: calls echo, fail');
    expect(text('tool count gpt4.1 1.2/1')).toBe('{"to":2} -> 2');
  } finally {
    await ann.stop();
    await client.close();
  }
});

it('shows the steps of a plain handler under their own names', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const ask = capability('ask').handle((_, context) => context.approval('refund', { question: 'Refund?' }));
  const ann = await agent('ann', [ask]).start(client);
  const { id } = await client.submit('ask', {});
  await eventually(() => client.approve(id, { note: 'fine' }), Boolean);
  await client.result(id);
  const stores = storeReader(client.instance);
  const history = await stores.workflows.log(id, 0, 10);
  const { number } = history.find(({ text }) => JSON.parse(text).kind === 'approval')!;
  const details = await readStepDetails(stores, id, number);
  await ann.stop();
  await client.close();
  expect(details).toMatchObject({ step: { name: 'refund', question: 'Refund?', decision: { comment: 'fine' } } });
});

it("does not take a user's own step for a model call", () => {
  expect(parseAiStep('model the data')).toBeUndefined();
  for (const output of [null, 'text', { model: 'linear', answer: 42 }])
    expect(aiStepText('model 1', output)).toBeUndefined();
});
