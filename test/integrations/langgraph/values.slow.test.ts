// A value of the state is the same after a retry, and reaches the caller of the task.
import { ToolMessage } from '@langchain/core/messages';
import { Annotation, Command, entrypoint, interrupt, MemorySaver, Send, START, StateGraph } from '@langchain/langgraph';
import * as fc from 'fast-check';
import { z } from 'zod';
import { graphCapability } from '../../../src/integrations/langgraph/index.js';
import { caseCount, seedOr } from '../../support/seeds.js';
import { FAST_RETRY, Stage } from './stage.js';

let stage: Stage;
afterEach(() => stage.close());

const anyValue = fc.anything({
  key: fc.constantFrom('a', 'b', 'text'),
  values: [
    fc.string(),
    fc.integer(),
    fc.constantFrom(null, Number.NaN, Number.NEGATIVE_INFINITY),
    fc.bigInt(),
    fc.date({ noInvalidDate: true }),
  ],
  withMap: true,
  withSet: true,
  maxDepth: 3,
});

it('a retry sees the values that the failed node saw', async () => {
  const values = await fc.sample(anyValue, { numRuns: caseCount(300), seed: seedOr(1) });
  const State = Annotation.Root({ values: Annotation<unknown[]>(), message: Annotation<ToolMessage>() });
  const seen: unknown[] = [];
  const read = (state: typeof State.State) => {
    if (seen.push([state.values, state.message.artifact]) <= 2) throw new Error('unavailable');
    return {};
  };
  const graph = new StateGraph(State)
    .addNode('write', () => ({
      values,
      message: new ToolMessage({ content: '', tool_call_id: '1', artifact: values }),
    }))
    .addNode('read', read)
    .addEdge(START, 'write')
    .addConditionalEdges('write', (state) => ['read', new Send('read', state)]);
  stage = await Stage.open();
  await stage.start(graphCapability('graph', graph.compile(), FAST_RETRY));
  await stage.client.result(await stage.client.submit('graph', {}));
  expect(seen).toEqual(Array(4).fill([values, values]));
});

it.each([
  ['no schema', {}],
  ['a schema', { output: z.object({ stock: z.any(), best: z.any() }) }],
])('a result with %s keeps what JSON would drop', async (_, options) => {
  const graph = entrypoint('main', () => ({ stock: new Map([[1, new Set(['a'])]]), best: Number.POSITIVE_INFINITY }));
  stage = await Stage.open();
  await stage.start(graphCapability('graph', graph, options));
  const result = await stage.client.result(await stage.client.submit('graph', {}));
  expect(result).toEqual({ stock: [[1, ['a']]], best: 'Infinity' });
});

it("an instance of a class resumes as it does with LangGraph's own checkpointer", async () => {
  class Money {
    cents = 5;
  }
  const graph = new StateGraph(Annotation.Root({ price: Annotation<Money>(), isMoney: Annotation<boolean>() }))
    .addNode('write', () => ({ price: new Money() }))
    .addNode('read', ({ price }) => ({ isMoney: interrupt('Continue?') === 'yes' && price instanceof Money }))
    .addEdge(START, 'write')
    .addEdge('write', 'read');
  const alone = graph.compile({ checkpointer: new MemorySaver() });
  const thread = { configurable: { thread_id: '1' } };
  await alone.invoke({}, thread);
  const expected = await alone.invoke(new Command({ resume: 'yes' }), thread);
  stage = await Stage.open();
  await stage.start(graphCapability('graph', graph.compile()));
  const task = await stage.client.submit('graph', {});
  await stage.answer(task, 'Continue?', 'yes');
  expect([await stage.client.result(task), expected.isMoney]).toEqual([expected, false]);
});
