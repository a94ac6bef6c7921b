// Graphs of the real LangGraph as capabilities of a Python agent: results, questions, other agents, streams, budgets.
import { applyEntries } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import type { ModelCall } from '../../support/model-server.js';
import { Stage } from './stage.js';

let stage: Stage;
const bodies: (() => Promise<void>)[] = [];
let outcomes: PromiseSettledResult<void>[];
beforeAll(async () => {
  stage = await Stage.open();
  await stage.start();
  outcomes = await Promise.allSettled(bodies.map((body) => body()));
}, 100_000);
afterAll(() => stage.close());

/** These tests mostly wait for suspensions, so all of them run concurrently. */
function together(title: string, body: () => Promise<void>): void {
  const index = bodies.push(body) - 1;
  it(title, () => {
    const outcome = outcomes[index]!;
    if (outcome.status === 'rejected') throw outcome.reason;
  });
}

type Messages = { readonly messages: readonly { readonly type: string; readonly content: string }[] };
const HELLO = { messages: [{ role: 'user', content: 'Hello' }] };
const submit = (name: string, input: object = { log: [] }, options = {}) => stage.client.submit(name, input, options);
const resultOf = async <T = unknown>(task: { id: string }) => (await stage.client.result(task.id)) as T;
const errorOf = async (task: { id: string }) => (await stage.reaches(task, 'dead')).error;
const suspended = (task: { id: string }) => stage.reaches(task, 'suspended');

describe('a graph', () => {
  together('resumes at the node or edge that failed, and each has its own attempts', async () => {
    const task = await submit('flaky');
    expect(await resultOf(task)).toEqual({ log: ['a', 'b', 'c', 'last'] });
    expect(stage.did(task)).toEqual(['a', 'a', 'b', 'b', 'c', 'edge', 'c', 'edge', 'last']);
  });

  together('gets its state back with its types, and returns the part that `output` names', async () => {
    const task = await submit('typed', HELLO);
    await suspended(task);
    await stage.approve(task, 'Continue?');
    expect(await resultOf(task)).toEqual({ seen: `Order(price=Price(cents=500), sizes=(1, ${2n ** 70n})) AIMessage` });
  });

  together('stores a state that exceeds the size of a request', async () => {
    const task = await submit('large', { size: 3_000_000 });
    await stage.approve(task, 'Measure?');
    expect(await resultOf(task)).toEqual({ size: 3_000_000 });
  });

  for (const [name, input, code, done] of [
    ['endless', { log: [] }, 'GraphRecursionError', ['a', 'a', 'a']],
    ['breakpoint', { log: [] }, 'NOT_SUPPORTED', []],
    ['unstorable', { log: [] }, 'RESULT_NOT_JSON', ['a']],
    ['refusing', { log: [] }, 'NOT_RETRYABLE', ['before']],
    ['large', { size: 34_000_000 }, 'PAYLOAD_TOO_LARGE', []],
  ] as const)
    together(`${name} fails without a retry`, async () => {
      const task = await submit(name, input);
      expect(await stage.reaches(task, 'dead')).toMatchObject({ attempt: 1, error: { code } });
      expect(stage.did(task)).toEqual(done);
    });

  together('hands its task off to another graph, which has its own state', async () => {
    const task = await submit('delegating');
    await stage.approve(task, 'A?');
    await stage.approve(task, 'B?');
    expect(await resultOf(task)).toEqual({ log: [true, true, 'c'] });
  });

  together('may use a model as its state, commands, an error handler and untracked values', async () => {
    expect(await resultOf(await submit('tally', {}))).toEqual({ numbers: [...Array(30).keys()], handled: true });
  });

  together('may be an async entrypoint without a result', async () => {
    const task = await submit('silent', {});
    await stage.approve(task, '[');
    expect([await resultOf(task), stage.asked.get(task.id)!.sort()]).toEqual([null, [1, 2]]);
  });

  together('serves a request, unless it asks a question', async () => {
    expect(await stage.client.request('grapher', 'plain', { log: [] })).toEqual({ log: ['a'] });
    await expect(stage.client.request('grapher', 'hasty', { log: [] })).rejects.toThrow('a request cannot wait');
  });

  together('has separate named threads for each tenant', async () => {
    const chat = async (word: string, options = {}) => resultOf(await submit('chat', { word }, options));
    expect(await chat('none')).toEqual(['none']);
    expect(await chat('a1', { tenant: 'acme' })).toEqual(['a1']);
    expect(await chat('b1', { tenant: 'bits' })).toEqual(['b1']);
    const marked = await submit('chat', { word: 'a2', source: 'mail' }, { tenant: 'acme' });
    expect(await resultOf(marked)).toEqual(['a1', 'a2']);
    const reader = await submit('chat', { word: 'a3' }, { tenant: 'acme' });
    expect((await stage.reaches(reader, 'completed')).untrusted).toMatchObject({ source: 'mail' });
  });
});

describe('interrupt()', () => {
  for (const how of ['works', 'fails'])
    together(`gives each question its own answer in a subgraph that ${how}`, async () => {
      const task = await submit('nested', { log: [how] });
      await suspended(task);
      await stage.approve(task, 'First?', { data: { a: 1 } });
      await stage.approve(task, 'Second?', { data: false });
      await stage.approve(task, 'Third?', { note: 'fine' });
      expect((await resultOf<{ log: unknown[] }>(task)).log.slice(-3)).toEqual([{ a: 1 }, false, 'fine']);
      expect(stage.did(task).filter((what) => what === 'before')).toHaveLength(1);
    });

  together('asks the questions of parallel nodes together, and takes the answers in any order', async () => {
    const task = await submit('both');
    await suspended(task);
    await stage.question(task, 'A?');
    await stage.approve(task, 'B?');
    await eventually(
      () => stage.did(task),
      ({ length }) => length === 5,
    );
    await suspended(task);
    await stage.approve(task, 'A?', { data: 0 });
    expect(await resultOf(task)).toEqual({ log: [0, true, 'c'] });
    expect(stage.did(task).sort()).toEqual(['a', 'a', 'a', 'b', 'b', 'c']);
  });

  together('works in the functional API, whose finished tasks keep their results and chunks', async () => {
    const task = await submit('functional', { confirms: true });
    await suspended(task);
    await stage.approve(task, '{"total":12}');
    expect(await resultOf(task)).toEqual([12, true]);
    expect([stage.did(task).length, await stage.text(task)]).toEqual([4, '0 1 2 3 ']);
  });

  together('asks again until an answer fits the response_schema', async () => {
    const task = await submit('refund');
    await expect(stage.approve(task, 'How', { data: { amount: 'x' } })).rejects.toMatchObject({
      code: 'INVALID_INPUT',
    });
    await stage.approve(task, 'How', { data: { amount: 3 } });
    await stage.approve(task, 'How', { data: { amount: 4 } });
    expect(await resultOf(task)).toEqual({ log: [4] });
  });

  together('fails if its question expires', async () => {
    for (const task of [await submit('hasty'), await submit('hasty-refund')])
      expect(await errorOf(task)).toMatchObject({ code: 'QUESTION_REFUSED' });
  });
});

describe('ask()', () => {
  together('submits once, and suspends the task when no other node is working', async () => {
    const task = await submit('asking');
    await suspended(task);
    stage.release();
    expect(await resultOf(task)).toEqual({ log: ['released', 'busy'] });
    expect([stage.did(task).sort(), stage.asked.get(task.id)]).toEqual([['asks', 'busy'], [{ at: 'async' }]]);
  });

  together('returns the result that the approver has seen, although its input varies', async () => {
    const task = await submit('reviewing');
    await suspended(task);
    await stage.approve(task, '{"at"');
    expect(await resultOf(task)).toEqual({ log: [...stage.asked.get(task.id)!, true] });
  });

  together('asks again when its node is retried, by a RetryPolicy or in another attempt', async () => {
    const task = await submit('distrusting');
    expect(await resultOf(task)).toEqual({ log: [4] });
  });
});

describe('models', () => {
  const pays = ({ toolResults }: ModelCall) =>
    toolResults.length > 0 ? toolResults.join() : { toolCalls: [{ name: 'pay', input: { amount: 5 } }] };
  const edit = { type: 'edit', edited_action: { name: 'pay', args: { amount: 2 } } };

  it.each([
    ['batched', { decisions: [edit] }],
    ['per_call', edit],
  ])('HumanInTheLoopMiddleware (%s) takes an approval, a refusal and an edit', async (name, data) => {
    stage.model.reset(pays);
    const tasks = [await submit(name, HELLO), await submit(name, HELLO), await submit(name, HELLO)] as const;
    await stage.approve(tasks[0], '');
    await stage.refuse(tasks[1], '', 'Too much');
    await stage.approve(tasks[2], '', { data: { type: 'nonsense' } });
    await stage.approve(tasks[2], '', { data });
    const results = await Promise.all(tasks.map((task) => resultOf<Messages>(task)));
    expect(results.map(({ messages }) => messages.at(-1))).toMatchObject(
      ['paid 5', 'Too much', 'paid 2'].map((text) => ({ type: 'ai', content: expect.stringContaining(text) })),
    );
    expect(tasks.map((task) => stage.did(task))).toEqual([['pay 5'], [], ['pay 2']]);
    expect(stage.model.calls).toHaveLength(6);
  });

  it('stream the calls that count, under the name of their node', async () => {
    stage.model.reset('again');
    stage.model.next('silent', 'first try', 'silent', { text: 'cut off here', cutAfter: 2 }, 'final text');
    const task = await submit('narrating');
    await suspended(task);
    await stage.approve(task, 'Good?');
    expect(applyEntries(await stage.entries(task))).toMatchObject(
      ['heading ', 'final ', 'text'].map((data) => ({ data, step: 'narrates' })),
    );
  });

  it('are streamed and charged in synchronous code, even if it blocks the event loop', async () => {
    stage.model.reset('some words ');
    const task = await submit('blocking', { log: [] }, { budget: { tokens: 100_000 } });
    expect(await stage.text(task)).toBe('some words some words ');
    expect((await stage.client.costs({ by: 'step', root: task.id })).items).toMatchObject([
      { key: 'calls_model', cost: { tokens: 30 } },
    ]);
  });

  const costOf = async (name: string, input: object = { log: [] }, tokens = 100_000) =>
    (await stage.reaches(await submit(name, input, { budget: { tokens } }), 'completed')).cost;

  it('are charged for answers that cannot be parsed, but not for refusals', async () => {
    stage.model.reset('{"count": "many"}');
    expect(await costOf('parsing')).toMatchObject({ tokens: 15 });
    expect((await costOf('parsing-stream'))!.tokens).toBeGreaterThan(15);
    stage.model.reset({ text: '{"cou', ending: 'truncated' });
    expect(await costOf('parsing')).toMatchObject({ tokens: 15 });
    expect((await costOf('parsing-stream'))!.tokens).toBeGreaterThan(700);
    stage.model.reset({ status: 400 });
    expect((await costOf('parsing'))?.tokens).toBeUndefined();
  });

  it.each([
    ['detours', { detours: 45 }],
    ['cached', { cached: 15 }],
    ['other-framework', { other_framework: 15 }],
    ['stepwise', { threaded: 15, blocks: 15 }],
  ])('are charged once, however they are called (%s)', async (name, steps) => {
    stage.model.reset();
    const task = await submit(name, name === 'stepwise' ? {} : { log: [] }, { budget: { tokens: 100_000 } });
    await resultOf(task);
    const { items } = await stage.client.costs({ by: 'step', root: task.id });
    expect(Object.fromEntries(items.map(({ key, cost }) => [key, cost.tokens]))).toEqual(steps);
  });

  it('take turns in an ordinary handler whose budget has room for only a few', async () => {
    stage.model.reset();
    expect(await costOf('crowd', {}, 3000)).toMatchObject({ tokens: 600, usd: 0.4 });
  });

  it.each([
    ['forgiving', { log: [] }, ['before']],
    ['forgiving-on-loop', { log: [] }, ['before']],
    ['other-framework', { log: [] }, ['before']],
    ['forgiving-agent', HELLO, []],
    ['embeds', {}, []],
  ])('stop the task at a spent budget even if a node catches the error (%s)', async (name, input, done) => {
    stage.model.reset();
    const task = await submit(name, input, { budget: { tokens: 1 } });
    expect(await errorOf(task)).toMatchObject({ code: 'BUDGET_SPENT' });
    expect(stage.model.calls).toHaveLength(0);
    await stage.client.budgets.raise(task.id, { tokens: 100_000 }, { replay: true });
    expect((await stage.reaches(task, 'completed')).cost).toMatchObject({ tokens: 15 });
    expect(stage.did(task)).toEqual(done);
  });

  it.each(['embeds', 'stepwise'])('suspend other code whose budget asks for more (%s)', async (name) => {
    stage.model.reset();
    const task = await submit(name, {}, { budget: { tokens: 1 }, onBudgetSpent: 'ask' });
    await suspended(task);
    await stage.client.budgets.raise(task.id, { tokens: 100_000 });
    expect(await resultOf(task)).toContain('Hello');
  });

  it('are not called once the budget is spent, and continue when it is raised', async () => {
    const usage = { input: 15_000, output: 0 };
    const script = ({ index }: ModelCall) =>
      index < 3 ? { usage, toolCalls: [{ name: 'lookup', input: { number: index } }] } : 'Done';
    stage.model.reset(script);
    const stopped = await submit('quiet-agent', HELLO, { budget: { tokens: 20_000 } });
    expect(await errorOf(stopped)).toMatchObject({ code: 'BUDGET_SPENT' });
    expect(stage.model.calls).toHaveLength(2);

    stage.model.reset(script);
    const asking = await submit('quiet-agent', HELLO, { budget: { tokens: 20_000 }, onBudgetSpent: 'ask' });
    await suspended(asking);
    expect(stage.model.calls).toHaveLength(1);
    await stage.client.budgets.raise(asking.id, { tokens: 100_000 });
    expect((await stage.reaches(asking, 'completed')).cost).toMatchObject({ tokens: 45_015 });
    // The stream has only the request for more budget, and its answer.
    const texts = applyEntries(await stage.entries(asking)).filter(({ data }) => typeof data === 'string');
    expect([stage.model.calls.length, texts]).toEqual([4, []]);
  });
});
