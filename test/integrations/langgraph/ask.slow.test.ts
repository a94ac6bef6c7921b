// ask() within a task is a recorded step. equivalence.slow.test.ts covers its combinations with failures and restarts.
import { interrupt, MemorySaver, START, StateGraph } from '@langchain/langgraph';
import { z } from 'zod';
import { agent } from '../../../src/app/agent/define.js';
import { capability } from '../../../src/core/worker/capability.js';
import { ask, contextOf, graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
import { parallel, Stage, State } from './stage.js';

jest.setTimeout(60_000);

const RETRY_POLICY = { retryPolicy: { maxAttempts: 3, initialInterval: 1, jitter: false, logWarning: false } };

let stage: Stage;
let calls: unknown[];
const draft = capability('draft', { input: z.string(), output: z.string() });
const drafter = draft.handle((topic) => `${topic} ${calls.push(topic)}`);

async function open(settings = {}): Promise<void> {
  calls = [];
  stage = await Stage.open(settings);
}
beforeEach(() => open());
afterEach(() => stage.close());

const submit = () => stage.client.submit('graph', { log: [] });

it('names a task after the node that asks, also in a subgraph', async () => {
  const inner = parallel({ write: async (_, runtime) => ({ log: [await ask(stage.client, draft, 'a', runtime)] }) });
  const graph = new StateGraph(State)
    .addNode('plan', async (_, runtime) => ({ log: [await ask(stage.client, draft, 'b', runtime)] }))
    .addNode('inner', inner)
    .addEdge(START, 'plan')
    .addEdge('plan', 'inner')
    .compile();
  await stage.start(graphCapability('graph', graph), drafter);
  const task = await submit();
  await stage.client.result(task);
  expect((await stage.client.tasks({ parent: task.id })).map(({ step }) => step).sort()).toEqual(['plan', 'write']);
});

it('keeps a result for longer than the retention time of tasks', async () => {
  await stage.close();
  await open({ MUSTER_RETENTION_MS: 1000 });
  const graph = parallel({
    async mail(_, runtime) {
      const text = await ask(stage.client, draft, 'mail', runtime);
      return { log: [`${text} ${interrupt('Send?')}`] };
    },
  });
  await stage.start(graphCapability('graph', graph), drafter);
  const task = await submit();
  await stage.untilSuspended(task);
  const later = await stage.client.submit('draft', 'unrelated');
  await eventually(
    () => stage.client.task(later.id),
    (found) => found === undefined,
  );
  const result = stage.client.result(task);
  await stage.answer(task, 'Send?', 'sent');
  expect(await result).toEqual({ log: ['mail 1 sent'] });
});

it('returns the results that a person saw, even if the input of the calls varies', async () => {
  let runs = 0;
  const graph = parallel({
    async mail(_, runtime) {
      runs += 1;
      const texts = await Promise.all(['a', 'b'].map((topic) => ask(stage.client, draft, topic + runs, runtime)));
      const answer = interrupt('Send?');
      return { log: [...texts, answer, await ask(stage.client, draft, 'receipt', runtime)] };
    },
  });
  await stage.start(graphCapability('graph', graph), drafter);
  const task = await submit();
  await stage.untilSuspended(task);
  const result = stage.client.result(task);
  await stage.answer(task, 'Send?', 'sent');
  const log = [expect.stringMatching(/^a1 /), expect.stringMatching(/^b1 /), 'sent', 'receipt 3'];
  expect(await result).toEqual({ log });
});

it('matches results by input, not by the order of calls', async () => {
  let topics = ['a', 'b', 'a'];
  const graph = parallel({
    async node(_, runtime) {
      const log: string[] = [];
      for (const topic of topics) log.push(await ask(stage.client, draft, topic, runtime));
      interrupt('Continue?');
      return { log };
    },
  });
  await stage.start(graphCapability('graph', graph), drafter);
  const task = await submit();
  await stage.untilSuspended(task);
  topics = ['b', 'c', 'a', 'a'];
  await stage.answer(task, 'Continue?', 'yes');
  expect(await stage.client.result(task)).toEqual({ log: ['b 2', 'c 4', 'a 1', 'a 3'] });
});

describe.each([
  ['a dead task', () => Promise.reject(Object.assign(new Error('no'), { retryable: false }))],
  ['a result that does not fit the output schema', () => 7],
])('after %s, a node asks again', (_, first) => {
  async function run(options: object) {
    const graph = parallel(
      { node: async (_, runtime) => ({ log: [await ask(stage.client, draft, 'mail', runtime)] }) },
      options,
    );
    const flaky = capability('draft').handle(() => (calls.push(1) === 1 ? first() : 'fine'));
    await stage.start(graphCapability('graph', graph), flaky);
    return submit();
  }

  it('when its retryPolicy retries it', async () => {
    const task = await run({ retryPolicy: { ...RETRY_POLICY.retryPolicy, retryOn: () => true } });
    expect(await stage.client.result(task)).toEqual({ log: ['fine'] });
    expect(calls).toHaveLength(2);
  });

  it('when the dead task of the graph is replayed', async () => {
    const task = await run({});
    expect(await stage.client.outcome(task)).toMatchObject({ status: 'dead' });
    await stage.replay(task);
    expect(await stage.client.result(task)).toEqual({ log: ['fine'] });
    expect(calls).toHaveLength(2);
  });
});

it('uses the result of a dead task that was replayed before the graph', async () => {
  let child = '';
  const flaky = draft.handle((_, { id }) => {
    child = id;
    if (calls.push(1) === 1) throw Object.assign(new Error('no'), { retryable: false });
    return 'fine';
  });
  const graph = parallel({ node: async (_, runtime) => ({ log: [await ask(stage.client, draft, 'mail', runtime)] }) });
  await stage.start(graphCapability('graph', graph), flaky);
  const task = await submit();
  await stage.client.outcome(task);
  await stage.replay({ id: child });
  await stage.replay(task);
  expect(await stage.client.result(task)).toEqual({ log: ['fine'] });
  expect(calls).toHaveLength(2);
});

it('does not suspend the task while a node runs, although a task and a question are open', async () => {
  let runs = 0;
  const slow = capability('slow').handle(() => new Promise((resolve) => setTimeout(resolve, 1500, 'slow')));
  const graph = parallel({
    async first(_, runtime) {
      interrupt('First?');
      runs += 1;
      return { log: [String(await ask(stage.client, 'slow', {}, runtime))] };
    },
    second: () => ({ log: [interrupt('Second?')] }),
  });
  await stage.start(graphCapability('graph', graph), slow);
  const task = await submit();
  await stage.untilSuspended(task);
  await stage.answer(task, 'First?', 'yes');
  await eventually(
    () => runs,
    (count) => count > 0,
  );
  await stage.answer(task, 'Second?', 'second');
  expect(await stage.client.result(task)).toEqual({ log: ['slow', 'second'] });
  expect({ runs, attempt: (await stage.client.task(task.id))?.attempt }).toEqual({ runs: 1, attempt: 2 });
});

it("hides from ask() the suspension that another node's context causes", async () => {
  const caught: unknown[] = [];
  const graph = parallel({
    asking: async (_, runtime) => ({
      log: [await ask(stage.client, draft, 'mail', runtime).catch((error) => String(caught.push(error)))],
    }),
    approving: async (_, runtime) => ({ log: [`${await contextOf(runtime)!.approval('go', { question: 'Go?' })}`] }),
  });
  await stage.start(graphCapability('graph', graph));
  const task = await submit();
  await stage.untilSuspended(task);
  await stage.start(drafter);
  await stage.answer(task, 'Go?', 'yes');
  expect(await stage.client.result(task)).toEqual({ log: ['true', 'mail 1'] });
  expect(caught).toEqual([]);
});

it('finishes every graph although too many nodes of the agent are waiting', async () => {
  const graph = parallel({ node: async (_, runtime) => ({ log: [await ask(stage.client, draft, 'mail', runtime)] }) });
  const options = { concurrency: 1, waiting: 1 };
  const crowded = await agent('crowded', graphCapability('graph', graph), options).start(stage.client);
  try {
    const tasks = [await submit(), await submit(), await submit()];
    await stage.untilSuspended(tasks[1]!);
    await stage.start(drafter);
    await Promise.all(tasks.map((task) => stage.client.result(task)));
    expect(calls).toHaveLength(3);
  } finally {
    await crowded.stop();
  }
});

it('submits a task that depends on another once', async () => {
  const first = await stage.client.submit('draft', 'first');
  const graph = parallel({
    async node(_, runtime) {
      const text = await ask(stage.client, draft, 'second', runtime, { after: [first] });
      return { log: [`${text} ${interrupt('Send?')}`] };
    },
  });
  await stage.start(graphCapability('graph', graph), drafter);
  const task = await submit();
  await stage.untilSuspended(task);
  await stage.answer(task, 'Send?', 'sent');
  expect(await stage.client.result(task)).toEqual({ log: ['second 2 sent'] });
});

it('asks another graph of the same process, which has its own state and questions', async () => {
  const inner = parallel({ node: () => ({ log: [interrupt('Inner?')] }) });
  const outer = parallel({
    async node(_, runtime) {
      // Starting the agent here makes its attempts inherit the async context of this node.
      await stage.start(graphCapability('inner', inner));
      return ask(stage.client, 'inner', { log: [] }, runtime);
    },
  });
  await stage.start(graphCapability('graph', outer));
  const task = await submit();
  const [waiting] = await eventually(
    () => stage.client.approvals(),
    (all) => all.length > 0,
  );
  expect(waiting!.task).not.toBe(task.id);
  await stage.untilSuspended({ id: waiting!.task });
  await stage.answer({ id: waiting!.task }, 'Inner?', 'yes');
  expect(await stage.client.result(task)).toEqual({ log: ['yes'] });
});

describe('outside a task', () => {
  const failingOnce = (topics: string[]) =>
    new StateGraph(State)
      .addNode(
        'node',
        async (_, runtime) => {
          const text = await ask(stage.client, draft, topics.shift()!, runtime);
          if (topics.length > 0) throw new Error('unusable');
          return { log: [text] };
        },
        RETRY_POLICY,
      )
      .addEdge(START, 'node');

  it('asks again in a request', async () => {
    await stage.start(graphCapability('graph', failingOnce(['a', 'a']).compile()), drafter);
    expect(await stage.client.request('worker-0', 'graph', { log: [] })).toEqual({ log: ['a 2'] });
  });

  it.each([
    [['a', 'a'], 'a 1'],
    [['a', 'b'], 'b 2'],
  ])('reuses a task of a thread only for the same input: %j', async (topics, result) => {
    await stage.start(drafter);
    const graph = failingOnce([...topics]).compile({ checkpointer: new MemorySaver() });
    expect(await graph.invoke({ log: [] }, { configurable: { thread_id: 'thread' } })).toEqual({ log: [result] });
  });
});

it('does not give the result of a call within once() to the call after a question', async () => {
  const graph = parallel({
    async mail(_, runtime) {
      const text = await contextOf(runtime)!.once('text', () => ask(stage.client, draft, 'mail', runtime));
      interrupt('Translate?');
      return { log: [text, await ask(stage.client, draft, 'translation', runtime)] };
    },
  });
  await stage.start(graphCapability('graph', graph), drafter);
  const task = await submit();
  await stage.answer(task, 'Translate?', 'yes');
  expect(await stage.client.result(task)).toEqual({ log: ['mail 1', 'translation 2'] });
});
