// Each question of a graph receives its own answer, and a graph that stops part-way never counts as completed.
import { entrypoint, interrupt, NodeInterrupt, Send, START, StateGraph, task } from '@langchain/langgraph';
import { graphCapability } from '../../src/langgraph/index.js';
import { FAST_RETRY, parallel, Stage, State } from './stage.js';

jest.setTimeout(60_000);

let stage: Stage;
beforeEach(async () => {
  stage = await Stage.open();
});
afterEach(() => stage.close());

type Body = () => { log: string[] };

describe.each([
  ['a node', (body: Body) => parallel({ body })],
  ['a subgraph', (body: Body) => parallel({ inner: parallel({ body }) })],
  [
    'a node started by Send',
    (body: Body) =>
      new StateGraph(State)
        .addNode('body', body)
        .addConditionalEdges(START, () => [new Send('body', {})])
        .compile(),
  ],
  ['an entrypoint', (body: Body) => entrypoint('main', async () => body())],
  ['a task of an entrypoint', (body: Body) => entrypoint('main', () => task('body', body)())],
])('in %s', (_, graphOf) => {
  // The node runs once up to each of its three questions, and once to the end.
  it.each([
    [2, 0],
    [2, 1],
    [3, 1],
    [3, 2],
    [4, 0],
    [4, 1],
    [4, 3],
  ])('asks each question once if run %i fails after %i answers', async (failingRun, answers) => {
    let runs = 0;
    let failures = 0;
    const graph = graphOf(() => {
      runs += 1;
      const log: string[] = [];
      for (const question of ['A?', 'B?', 'C?', undefined]) {
        if (runs === failingRun && log.length === answers) throw new Error(`failure ${++failures}`);
        if (question !== undefined) log.push(`${question} ${interrupt(question)}`);
      }
      return { log };
    });
    await stage.start(graphCapability('graph', graph, FAST_RETRY));
    const submitted = await stage.client.submit('graph', { log: [] });
    for (const note of ['a', 'b', 'c']) await stage.answer(submitted, `${note.toUpperCase()}?`, note);
    expect(await stage.client.result(submitted)).toEqual({ log: ['A? a', 'B? b', 'C? c'] });
    expect(failures).toBe(1);
  });
});

it.each([{ streamMode: 'updates' }, { subgraphs: true }])('waits for an answer with the config %j', async (config) => {
  await stage.start(graphCapability('graph', parallel({ body: () => ({ log: [interrupt('A?')] }) }), { config }));
  const submitted = await stage.client.submit('graph', { log: [] });
  await stage.answer(submitted, 'A?', 'a');
  expect(await stage.client.result(submitted)).toEqual({ log: ['a'] });
});

it('keeps the callbacks of the graph and of the config', async () => {
  const called = new Set<string>();
  const callbacks = (name: string) => [{ awaitHandlers: true, handleChainStart: () => void called.add(name) }];
  const graph = parallel({ body: () => ({ log: [interrupt('A?')] }) }).withConfig({ callbacks: callbacks('graph') });
  await stage.start(graphCapability('graph', graph, { config: { callbacks: callbacks('config') } }));
  const submitted = await stage.client.submit('graph', { log: [] });
  await stage.answer(submitted, 'A?', 'a');
  await stage.client.result(submitted);
  expect([...called].sort()).toEqual(['config', 'graph']);
});

describe('a stop without a question', () => {
  const pay = jest.fn(() => ({ log: ['paid'] }));
  const inner = (breakpoint: object) =>
    new StateGraph(State)
      .addNode('draft', () => ({ log: ['draft'] }))
      .addNode('pay', pay)
      .addEdge(START, 'draft')
      .addEdge('draft', 'pay')
      .compile(breakpoint);
  const before = inner({ interruptBefore: ['pay'] });
  const throwsNodeInterrupt = () => {
    throw new NodeInterrupt('Too expensive?');
  };
  const failsAfterStop = async (state: typeof State.State) => {
    await before.invoke(state).catch(() => undefined);
    throw new Error('busy');
  };

  it.each([
    ['interruptBefore in a subgraph', parallel({ before })],
    ['interruptAfter in a subgraph', parallel({ after: inner({ interruptAfter: ['draft'] }) })],
    ['a subgraph that a node invokes', parallel({ body: (state) => before.invoke(state) })],
    ['a breakpoint beside a question', parallel({ before, body: () => ({ log: [interrupt('A?')] }) })],
    ['a breakpoint and a failure', parallel({ failsAfterStop })],
    ['a breakpoint set by withConfig', inner({}).withConfig({ interruptBefore: ['pay'] } as never)],
    ['NodeInterrupt', parallel({ throwsNodeInterrupt })],
  ])('fails the task without a retry: %s', async (_, graph) => {
    await stage.start(graphCapability('graph', graph, FAST_RETRY));
    const outcome = await stage.client.outcome(await stage.client.submit('graph', { log: [] }));
    expect(outcome).toMatchObject({ status: 'dead', error: { code: 'NOT_SUPPORTED' } });
    expect((await stage.client.task(outcome.id))?.attempt).toBe(1);
    expect(pay).not.toHaveBeenCalled();
  });

  it.each([
    ['a breakpoint', parallel({ before })],
    ['NodeInterrupt', parallel({ throwsNodeInterrupt })],
  ])('fails a request: %s', async (_, graph) => {
    await stage.start(graphCapability('graph', graph));
    await expect(stage.client.request('worker-0', 'graph', { log: [] })).rejects.toThrow('Call interrupt() in');
  });
});
