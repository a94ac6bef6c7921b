// Each question of a graph receives its own answer, and a graph that stops part-way never counts as completed.
import { entrypoint, interrupt, NodeInterrupt, Send, START, StateGraph, task } from '@langchain/langgraph';
import { z } from 'zod';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { eventually } from '../../support/eventually.js';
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
  // The node fails in its first run that has `answers` answers after `given` of the three questions were answered.
  it.each([
    [1, 0],
    [1, 1],
    [2, 1],
    [2, 2],
    [3, 0],
    [3, 1],
    [3, 3],
  ])('asks each question once if it fails with %i given and %i received answers', async (given, answers) => {
    let answered = 0;
    let failures = 0;
    const graph = graphOf(() => {
      const log: string[] = [];
      for (const question of ['A?', 'B?', 'C?', undefined]) {
        if (failures === 0 && answered === given && log.length === answers) throw new Error(`failure ${++failures}`);
        if (question !== undefined) log.push(`${question} ${interrupt(question)}`);
      }
      return { log };
    });
    await stage.start(graphCapability('graph', graph, FAST_RETRY));
    const submitted = await stage.client.submit('graph', { log: [] });
    for (const note of ['a', 'b', 'c']) {
      await stage.asked(submitted, `${note.toUpperCase()}?`);
      answered += 1;
      await stage.answer(submitted, `${note.toUpperCase()}?`, note);
    }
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

describe('an answer', () => {
  type Given = { note?: string; data?: z.core.util.JSONType } | 'refusal';
  const amount = z.object({ amount: z.number() });
  const even = z.number().refine((value) => value % 2 === 0);
  const tree: z.ZodType = z.object({ children: z.array(z.lazy(() => tree)) });

  async function start(responseSchema: unknown) {
    const body = () => ({ log: [JSON.stringify(interrupt('Well?', { responseSchema } as never))] });
    await stage.start(graphCapability('graph', parallel({ body }), { retry: { max_attempts: 1 } }));
    return stage.client.submit('graph', { log: [] });
  }

  async function receives(_: string, schema: unknown, answers: Given[], value: unknown) {
    const submitted = await start(schema);
    for (const given of answers) {
      await stage.asked(submitted, 'Well?');
      const { client } = stage;
      const answered =
        given === 'refusal' ? client.refuse(submitted, { reason: 'no' }) : client.approve(submitted, given);
      expect(await answered).toBe(true);
    }
    expect(await stage.client.result(submitted)).toEqual({ log: [JSON.stringify(value)] });
  }

  it.each<[string, unknown, Given[], unknown]>([
    ['is the data without a schema', undefined, [{ note: 'why', data: [1, [2]] }], [1, [2]]],
    ['is the note without a schema, even if that is JSON', undefined, [{ note: '5' }], '5'],
    ['is data that fits', amount, [{ data: { amount: 5 } }], { amount: 5 }],
    ['is null', z.null(), [{ data: null }], null],
    ['fits a recursive schema', tree, [{ note: '{"children":[1]}' }, { data: { children: [] } }], { children: [] }],
    ['is a note that fits', z.string(), [{ note: '5' }], '5'],
    ['is the JSON of a note', amount, [{ note: '{"amount":5}' }], { amount: 5 }],
    ['is true for a boolean, whatever the note', z.boolean(), [{ note: 'looks good' }], true],
    ['is requested again after a typo', z.enum(['eu', 'us']), [{ note: 'EU' }, {}, { note: 'eu' }], 'eu'],
    ['is requested again after a failed refinement', even, [{ data: 1 }, { data: 3 }, { data: 4 }], 4],
    ['is checked against a JSON Schema', { type: 'integer' }, [{ note: 'many' }, { note: '3' }], 3],
  ])('%s', receives);

  it.each([
    [amount, { amount: 'five' }],
    [tree, { children: [{ children: 1 }] }],
  ])('with data that does not fit is refused immediately (%#)', async (schema, data) => {
    const submitted = await start(schema);
    await stage.asked(submitted, 'Well?');
    await expect(stage.client.approve(submitted, { data })).rejects.toMatchObject({ code: 'INVALID_INPUT' });
    await stage.asked(submitted, 'Well?');
  });

  it('that fails a refinement does not affect an answer to a parallel node', async () => {
    const asks = (text: string) => () => ({ log: [`${text} ${interrupt(text, { responseSchema: even })}`] });
    const offer = graphCapability('graph', parallel({ a: asks('A?'), b: asks('B?') }), { retry: { max_attempts: 1 } });
    const first = await stage.start(offer);
    const submitted = await stage.client.submit('graph', { log: [] });
    await stage.asked(submitted, 'B?');
    await first.stop();
    await stage.answer(submitted, 'A?', '2');
    await stage.answer(submitted, 'B?', '3');
    await stage.start(offer);
    await stage.answer(submitted, 'B?', '4');
    expect(await stage.client.result(submitted)).toEqual({ log: ['A? 2', 'B? 4'] });
  });
});

it('withdraws a question that a node no longer asks', async () => {
  let version = 1;
  const graph = parallel({
    ship: () => ({ log: [interrupt(`Ship v${version}?`)] }),
    other: () => ({ log: [interrupt('Other?')] }),
  });
  await stage.start(graphCapability('graph', graph));
  const submitted = await stage.client.submit('graph', { log: [] });
  await stage.asked(submitted, 'Ship v1?');
  version = 2;
  await stage.answer(submitted, 'Other?', 'other');
  const key = await stage.asked(submitted, 'Ship v2?');
  expect((await stage.client.approvals())[0]?.approvals).toEqual([key]);
});

it('runs a node again whose conditional edge failed, instead of ending the graph there', async () => {
  let routings = 0;
  const graph = new StateGraph(State)
    .addNode('plan', () => ({ log: ['plan'] }))
    .addNode('report', () => ({ log: ['report'] }))
    .addEdge(START, 'plan')
    .addConditionalEdges('plan', () => (++routings === 1 ? Promise.reject(new Error('busy')) : 'report'))
    .compile();
  await stage.start(graphCapability('graph', graph, FAST_RETRY));
  expect(await stage.client.result(await stage.client.submit('graph', { log: [] }))).toEqual({
    log: ['plan', 'report'],
  });
});

it('does not repeat a node that has its answer and updates nothing, while a parallel one still waits', async () => {
  const paid: string[] = [];
  const pays = (who: string) => () => void (interrupt(`Pay ${who}?`) && paid.push(who));
  await stage.start(graphCapability('graph', parallel({ ann: pays('ann'), bob: pays('bob'), cy: pays('cy') })));
  const submitted = await stage.client.submit('graph', { log: [] });
  for (const who of ['ann', 'bob', 'cy']) {
    await stage.answer(submitted, `Pay ${who}?`, 'yes');
    await eventually(() => paid.includes(who), Boolean);
  }
  await stage.client.result(submitted);
  expect(paid).toEqual(['ann', 'bob', 'cy']);
});
