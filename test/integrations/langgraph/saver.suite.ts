// The checkpointer conformance tests of LangGraph.js.
import { Annotation, START, StateGraph } from '@langchain/langgraph';
import { deltaChannelHistoryTests, validate } from '@langchain/langgraph-checkpoint-validation';
import type { Client } from '../../../src/app/client/client.js';
import { MusterSaver } from '../../../src/integrations/langgraph/index.js';

export function testSaver(open: () => Promise<{ readonly client: Client; close(): Promise<unknown> }>): void {
  // Only vitest has this function. Here its message ends the test.
  (expect as { soft?: unknown }).soft ??= expect;
  let opened: Awaited<ReturnType<typeof open>> | undefined;
  const initializer = {
    checkpointerName: 'muster',
    async createCheckpointer() {
      opened ??= await open();
      return new MusterSaver(opened.client);
    },
    async destroyCheckpointer(saver: MusterSaver) {
      const { graphs } = opened!.client.instance.ports;
      for (const thread of await graphs.threads(0, 1000)) await saver.deleteThread(thread);
    },
  };
  afterAll(() => opened?.close());
  validate(initializer);
  deltaChannelHistoryTests(initializer);

  describe('a thread', () => {
    const State = Annotation.Root({
      said: Annotation<string[]>({ reducer: (a, b) => [...a, ...b], default: () => [] }),
    });
    const open = async () =>
      new StateGraph(State)
        .addNode('echo', ({ said }) => ({ said: [`${said.at(-1)}!`] }))
        .addEdge(START, 'echo')
        .compile({ checkpointer: await initializer.createCheckpointer() });
    const talk = { configurable: { thread_id: 'talk' } };
    let graph: Awaited<ReturnType<typeof open>>;
    const say = (text: string, config: object = talk, by = graph) => by.invoke({ said: [text] }, config);
    const said = async () => (await graph.getState(talk)).values.said;
    beforeEach(async () => {
      graph = await open();
    });
    afterEach(() => graph.checkpointer instanceof MusterSaver && graph.checkpointer.deleteThread('talk'));

    it.each([0, 1])('with %i earlier turns loses no turn of two concurrent calls that succeed', async (turns) => {
      if (turns > 0) await say('first');
      const other = await open();
      const ends = await Promise.allSettled([say('a'), say('b', talk, other)]);
      const kept = await said();
      expect(ends.map((end) => (end.status === 'fulfilled' ? 'kept' : end.reason.code))).toEqual(
        ['a!', 'b!'].map((answer) => (kept.includes(answer) ? 'kept' : 'GRAPH_THREAD_CHANGED')),
      );
      expect(ends.some(({ status }) => status === 'fulfilled')).toBe(true);
    });

    it('is continued by two processes in turn', async () => {
      const other = await open();
      for (const [i, by] of [graph, other, graph].entries()) await say(String(i), talk, by);
      expect(await said()).toEqual(['0', '0!', '1', '1!', '2', '2!']);
    });

    it('branches twice at an earlier checkpoint', async () => {
      await say('a');
      const { config } = await graph.getState(talk);
      for (const text of ['b', 'c', 'd']) await say(text, text === 'b' ? talk : config);
      expect(await said()).toEqual(['a', 'a!', 'd', 'd!']);
    });

    it('is updated and copied between its turns', async () => {
      await say('a');
      await graph.updateState(talk, null, '__copy__');
      await graph.updateState(talk, { said: ['b'] }, 'echo');
      await say('c');
      expect(await said()).toEqual(['a', 'a!', 'b', 'c', 'c!']);
    });
  });
}
